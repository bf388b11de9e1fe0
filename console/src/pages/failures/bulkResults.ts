/** Put into words what has become of the items of a bulk action. */

import type { Schema } from "@/api/client";
import type { Tone } from "@/ui";
import { formatCount } from "@/ui/format";

type Bulk = Pick<Schema<"BulkShape">, "state" | "items" | "done" | "refused" | "results">;

/** The results of a repair, in the order in which they are shown. */
export const RESULTS: Record<string, { label: string; tone: Tone }> = {
  failed_again: { label: "failed again", tone: "danger" },
  error_caught: { label: "had a caught error", tone: "warning" },
  waiting: { label: "waiting", tone: "warning" },
  running: { label: "running", tone: "info" },
  unchecked: { label: "not checked yet", tone: "info" },
  arrived: { label: "arrived", tone: "success" },
  closed: { label: "closed", tone: "neutral" },
  purged: { label: "no longer in the history", tone: "neutral" },
};

export function describeBulkState(bulk: Bulk): { label: string; tone: Tone } {
  const { state, items, refused, results = {} } = bulk;
  if (state === "running" || results.running) return { label: "Running", tone: "info" };
  if (results.failed_again) {
    const label = results.failed_again === items ? "Failed again" : "Partly failed again";
    return { label, tone: "danger" };
  }
  if (state === "stopped") return { label: "Stopped", tone: "neutral" };
  if (results.waiting) return { label: "Waiting", tone: "warning" };
  if (results.unchecked) return { label: "Started", tone: "info" };
  if (refused === items) return { label: "Rejected", tone: "danger" };
  if (refused || results.error_caught) return { label: "Partly done", tone: "warning" };
  return { label: "Done", tone: results.purged ? "neutral" : "success" };
}

export function describeProgress({ items, done = 0, refused, results }: Bulk): string {
  const outcomes = Object.entries(RESULTS)
    .map(([name, { label }]) => [results?.[name] ?? 0, label] as const)
    .filter(([count]) => count);
  const [[count, label] = [done, "done"], ...others] = outcomes;
  return [
    `${formatCount(count)} of ${formatCount(items)} ${label}`,
    ...others.map(([count, label]) => `${formatCount(count)} ${label}`),
    ...(refused ? [`${formatCount(refused)} rejected`] : []),
  ].join(", ");
}
