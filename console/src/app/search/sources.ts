/** Find pages, processes and executions. The server filters by text and by permission. */

import { request } from "@/api/client";
import { labelOf } from "@/pages/executions/execution";
import type { Execution } from "@/pages/executions/execution";
import { executionHref, processHref } from "@/pages/executions/links";
import { STATES } from "@/ui";
import { placeName, siteList } from "@/ui/siteNames";
import { useListedPages } from "../sections";
import { useCan } from "../session";

const LIMIT = 6;

export interface Match {
  href: string;
  title: string;
  detail: string;
}

interface Source {
  name: string;
  permission?: string;
  find: (text: string, signal: AbortSignal) => Promise<Match[]>;
}

async function findProcesses(text: string, signal: AbortSignal): Promise<Match[]> {
  const list = (filter: Record<string, string>) =>
    request("get", "/processes", { query: { ...filter, limit: LIMIT }, signal });
  const name = text.toLowerCase().replace(/\s+/g, "-");
  const { items, next } = await list({ search: name });
  // The process of exactly this name may be on a later page.
  const exact = next
    ? (await list({ process: name })).items
    : items.filter(({ process }) => process === name);
  const matches = [...exact, ...items.filter(({ process }) => process !== name)]
    .slice(0, LIMIT)
    .map((each) => ({
      href: processHref(each),
      title: each.process,
      detail: `Process in ${each.environment}`,
    }));
  return next ? [...matches, fullSearch("processes", name)] : matches;
}

async function findExecutions(text: string, signal: AbortSignal): Promise<Match[]> {
  const { items, sites_not_answered: missing = [] } = await request("get", "/executions", {
    query: { q: text, limit: LIMIT },
    signal,
  });
  const matches = (items as Execution[]).map((each) => ({
    href: executionHref(each.id),
    title: labelOf(each) || each.id,
    detail: `Execution of ${each.process} in ${placeName(each)} · ${STATES[each.state].label}`,
  }));
  const all = fullSearch("executions", text);
  return [
    ...matches,
    missing.length ? { ...all, detail: `Not searched: ${siteList(missing)}` } : all,
  ];
}

function fullSearch(list: "processes" | "executions", text: string): Match {
  return {
    href: `/${list}?q=${encodeURIComponent(text)}`,
    title: `Search all ${list}`,
    detail: `for “${text}”`,
  };
}

/** Return a function that builds one query for each source that the user may search. */
export function useSearchQueries() {
  const can = useCan();
  const pages = useListedPages();
  const findPages = async (text: string) =>
    pages
      .filter(({ label }) => label.toLowerCase().startsWith(text.toLowerCase()))
      .map(({ path, label, section }) => ({
        href: path,
        title: label,
        detail: `Page in ${section}`,
      }));
  const sources: Source[] = [
    { name: "processes", permission: "process.list", find: findProcesses },
    { name: "pages", find: findPages },
    { name: "executions", permission: "execution.list", find: findExecutions },
  ];
  return (text: string) =>
    sources
      .filter(({ permission }) => text && (!permission || can({ permission, anywhere: true })))
      .map(({ name, find }) => ({
        queryKey: ["search", name, text],
        queryFn: ({ signal }: { signal: AbortSignal }) => find(text, signal),
        staleTime: 5_000,
        retry: false,
      }));
}
