/** Map the topics of the event stream to the reads that they make stale. */

import { CALLER_KEY } from "./queries";

/** Route prefixes by topic. A prefix that ends in `$` matches only that route. */
const ROUTES: Record<string, string[]> = {
  cluster: ["/cluster", "/nodes", "/standby", "/upgrade", "/triggers", "/executions"],
  executions: [
    "/executions",
    "/activity",
    "/balances",
    "/syncs",
    "/cluster$",
    "/nodes",
    "/bulk-actions",
  ],
  failures: ["/failures", "/deadletters", "/records"],
  approvals: ["/approvals"],
  bulk_actions: ["/bulk-actions", "/failures"],
  processes: ["/processes", "/environments", "/deployments", "/cluster/held", "/network", "/syncs"],
  triggers: ["/triggers"],
  queues: ["/queues", "/site-outbox"],
  tables: ["/tables", "/partners"],
  connections: ["/connections", "/credentials"],
  alerts: ["/alerts", "/routes", "/cluster$"],
  changes: ["/cluster/changes", "/cluster/backup", "/cluster$"],
  audit: ["/audit$"],
  sites: ["/sites", "/site-", "/environments"],
  access: [
    ...CALLER_KEY,
    ...["/users", "/roles", "/grants", "/tokens", "/sessions", "/totp"],
    ...["/environments", "/promotion", "/deployments", "/drafts$"],
  ],
};

const FREQUENT = ["executions", "queues", "tables", "audit"];

/** Reads that are too costly to repeat on a timer. */
const NOT_PERIODIC = ["/audit/", "/components", "/retention", "/environments/{environment}/files"];

function matches(route: unknown, prefixes: string[]): boolean {
  return typeof route === "string" && prefixes.some((prefix) => `${route}$`.startsWith(prefix));
}

export function isAffected(route: unknown, topics: string[]): boolean {
  // The account of what needs attention has many sources, so it is not read for each execution.
  if (route === "/attention") return topics.some((topic) => !FREQUENT.includes(topic));
  return topics.some((topic) => matches(route, ROUTES[topic] ?? []));
}

export function isPeriodic(route: unknown): boolean {
  return typeof route === "string" && route.startsWith("/") && !matches(route, NOT_PERIODIC);
}
