/** Cache reads, and refresh them after changes. A read's key is `[route, target]` and the site. */

import {
  hashKey,
  MutationCache,
  QueryCache,
  QueryClient,
  useMutation,
  useQuery,
} from "@tanstack/react-query";
import type { UseQueryOptions, UseQueryResult } from "@tanstack/react-query";
import { useCallback, useRef } from "react";
import { ApiError, request } from "./client";
import type { Result, Route, Target } from "./client";
import { SITE } from "./site";

export const CALLER_KEY = ["caller"];
const RETRIES = 4;

function checkSession(error: Error): void {
  if (error instanceof ApiError && error.status === 401 && queryClient.getQueryData(CALLER_KEY)) {
    void queryClient.invalidateQueries({ queryKey: CALLER_KEY });
  }
}

function isTransient(error: Error): boolean {
  if (!(error instanceof ApiError) || error.problem.code === "link_down") return false;
  return error.status === 0 || error.status >= 502;
}

export const queryClient = new QueryClient({
  queryCache: new QueryCache({ onError: checkSession }),
  mutationCache: new MutationCache({ onError: checkSession }),
  defaultOptions: {
    queries: {
      queryKeyHashFn: (key) => hashKey([SITE, ...key]),
      networkMode: "always",
      retry: (failures, error) => failures < RETRIES && isTransient(error),
      retryDelay: (failures) => 250 * 2 ** failures,
    },
    mutations: { networkMode: "always" },
  },
});

type ReadOptions<Value> = Omit<UseQueryOptions<Value>, "queryKey" | "queryFn">;

/** Read a resource, and keep it current while the component is shown. */
export function useRead<R extends Route<"get">>(
  route: R,
  target: Target<R> = {},
  options: ReadOptions<Result<"get", R>> = {},
): UseQueryResult<Result<"get", R>> {
  // Checking the generic types against every route is too complex for TypeScript.
  const read = request as (method: "get", route: string, options: object) => Promise<unknown>;
  return useQuery<unknown>({
    queryKey: [route, target],
    queryFn: ({ signal }) => read("get", route, { ...target, signal }),
    ...(options as object),
  }) as UseQueryResult<never>;
}

/** Options for a read that must not be repeated in the background, such as an audited one. */
export const READ_ONCE = { staleTime: "static", gcTime: 0, refetchInterval: false } as const;

export const POLL_MS = 5_000;

/** Options for a read whose changes no event announces, such as the reports of sites. */
export const POLLED = { refetchInterval: POLL_MS };

/** Wrap a change, so that it is not sent again while it runs, and all reads are refreshed after it. */
export function useAction<Value, Input = void>(run: (input: Input) => Promise<Value>) {
  // `isPending` reaches the button only with the next render, and a second Enter can be faster.
  const running = useRef(new Set<Input>());
  const mutation = useMutation({
    mutationFn: run,
    onSettled: (_value, _error, input) => {
      running.current.delete(input);
      void queryClient.invalidateQueries();
    },
  });
  const start = mutation.mutate;
  const mutate = useCallback<typeof start>(
    (...parameters) => {
      const input = parameters[0] as Input;
      if (running.current.has(input)) return;
      running.current.add(input);
      start(...parameters);
    },
    [start],
  );
  return { ...mutation, mutate };
}
