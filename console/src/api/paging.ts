/** Read lists that continue with a `next` cursor. */

import { useInfiniteQuery, useQuery } from "@tanstack/react-query";
import type { UseInfiniteQueryResult, UseQueryResult } from "@tanstack/react-query";
import { request } from "./client";
import type { Result, Route, Target } from "./client";
import type { READ_ONCE } from "./queries";

interface ListPage<Item> {
  items: Item[];
  next?: string | null;
}
type ItemOf<R extends string> = Result<"get", R> extends { items: (infer Item)[] } ? Item : never;
export type Pages<Item> = UseInfiniteQueryResult<Item[]>;

/** How long Back still finds all the pages of a list that the user had loaded. */
const PAGES_KEPT_MS = 30 * 60_000;

/** Read one page of a list. The empty cursor means the first page. */
export function readPage<R extends Route<"get">>(
  route: R,
  { query, ...target }: Target<R>,
  cursor: string,
  signal?: AbortSignal,
): Promise<ListPage<ItemOf<R>>> {
  const read = request as (method: "get", route: string, options: object) => Promise<unknown>;
  return read("get", route, { ...target, query: { ...query, cursor }, signal }) as Promise<never>;
}

function allItems({ pages }: { pages: ListPage<unknown>[] }): unknown[] {
  return pages.flatMap((page) => page.items);
}

/** Read a list page by page. `data` holds the items of all pages that were loaded. */
export function usePages<R extends Route<"get">>(
  route: R,
  target: Target<R> = {},
  options: { enabled?: boolean; refetchInterval?: number } | typeof READ_ONCE = {},
): Pages<ItemOf<R>> {
  // Checking the generic types against every route is too complex for TypeScript.
  const read = readPage as unknown as (...values: unknown[]) => Promise<ListPage<unknown>>;
  return useInfiniteQuery({
    queryKey: [route, target, "pages"] as unknown[],
    queryFn: ({ pageParam, signal }) => read(route, target, pageParam, signal),
    initialPageParam: "",
    getNextPageParam: (page: ListPage<unknown>) => page.next,
    gcTime: PAGES_KEPT_MS,
    select: allItems,
    ...options,
  }) as Pages<never>;
}

/** Read every page of a list that configuration keeps short, such as users or processes. */
export function useAll<R extends Route<"get">>(
  route: R,
  target: Target<R> = {},
  options: { enabled?: boolean; refetchInterval?: number } = {},
): UseQueryResult<ItemOf<R>[]> {
  const read = readPage as unknown as (...values: unknown[]) => Promise<ListPage<unknown>>;
  return useQuery({
    queryKey: [route, target, "all"] as unknown[],
    queryFn: async ({ signal }) => {
      const pages = [await read(route, target, "", signal)];
      for (let next; (next = pages.at(-1)?.next);) {
        pages.push(await read(route, target, next, signal));
      }
      return { pages };
    },
    select: allItems,
    ...options,
  }) as UseQueryResult<never>;
}
