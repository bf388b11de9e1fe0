/** Read the fields that a hub adds to a response from its sites. */

import { useSyncExternalStore } from "react";
import { ApiError } from "./client";
import type { Schema } from "./client";
import { queryClient } from "./queries";

export type SiteError = Schema<"SiteError">;

/** The sites of an environment that a response about the hub alone leaves out. */
export type UncoveredSites = Schema<"UncoveredSites">;

interface HubFields {
  site?: string;
  sites_not_answered?: SiteError[];
  site_results?: Schema<"SiteResult">[];
  also_runs_at?: string[];
  choices?: string[];
  withheld?: string[];
  sites_not_covered?: UncoveredSites[];
  site_warnings?: string[];
  /** In an error, the offline sites that will get the order, if nothing else has failed. */
  waiting_sites?: string[];
  order_notes?: string[];
}

/** Return the hub's fields of any response or error. */
export function hubFields(value: unknown): HubFields {
  return (value instanceof ApiError ? value.problem : value) ?? {};
}

/** Return the sites that a response leaves out, if the environment is attached to any. */
export function uncoveredIn(cached: unknown, environment: string): UncoveredSites | undefined {
  return responsesIn(cached)
    .flatMap((each) => each.sites_not_covered ?? [])
    .find((each) => each.environment === environment);
}

function responsesIn(cached: unknown): HubFields[] {
  const pages = (cached as { pages?: unknown } | undefined)?.pages;
  return (Array.isArray(pages) ? pages : [cached]).map(hubFields);
}

export function isFromSites(cached: unknown): boolean {
  return responsesIn(cached).some((each) => each.site || each.sites_not_answered);
}

/** Return each site that is missing from one of these responses or their pages. */
export function unansweredIn(cached: unknown[]): SiteError[] {
  const errors = cached.flatMap(responsesIn).flatMap((each) => each.sites_not_answered ?? []);
  return [...new Map(errors.map((error) => [error.site, error])).values()];
}

const cache = queryClient.getQueryCache();

/** Return the sites that are missing from the page's reads, or from those of one route. */
export function useUnansweredSites(route?: string): SiteError[] {
  // A string is a snapshot that stays equal until the sites change.
  const json = useSyncExternalStore(cache.subscribe, () => {
    const reads = cache.findAll({ type: "active", queryKey: route ? [route] : undefined });
    return JSON.stringify(unansweredIn(reads.map(({ state }) => state.data)));
  });
  return JSON.parse(json) as SiteError[];
}

/** Return whether the page's read of a route combines a hub with its sites. */
export function useIsFromSites(route: string): boolean {
  return useSyncExternalStore(cache.subscribe, () =>
    cache
      .findAll({ type: "active", queryKey: [route] })
      .some(({ state }) => isFromSites(state.data)),
  );
}
