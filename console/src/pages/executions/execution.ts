/** Facts about executions that several pages need. */

import type { Schema, Target } from "@/api/client";
import { usePages } from "@/api/paging";
import type { Pages } from "@/api/paging";
import type { Need } from "@/api/permissions";
import { capitalize, plural } from "@/ui/format";

export type Execution = Schema<"Execution">;
export type Deployed = Pick<Execution, "environment" | "process">;
type State = Execution["state"];

export const PARKED: readonly State[] = ["IN_DOUBT", "QUARANTINED", "HELD", "COMPENSATION_FAILED"];
export const UNFINISHED: readonly State[] = ["PENDING", "ASSIGNED", "WAITING", ...PARKED];

/** Search executions. Each item is a whole execution, although its model lists fewer fields. */
export function useExecutions(query: Target<string>["query"]): Pages<Execution> {
  return usePages("/executions", { query }) as Pages<Execution>;
}

export function needs(permission: string, { environment, process }: Deployed): Need {
  return { permission, environment, process };
}

/** Return the time from acceptance to the end, or to `nowMs` if the execution is unfinished. */
export function durationMs(execution: Execution, nowMs: number): number {
  const endMs = UNFINISHED.includes(execution.state) ? nowMs : execution.changed_at_ms;
  return Math.max(0, endMs - execution.accepted_at_ms);
}

export function businessKeys({ track }: Pick<Execution, "track">): string {
  return Object.entries(track)
    .map(([name, value]) => `${name}: ${value}`)
    .join(", ");
}

/** Name an execution by its file, or else by its business keys, which only its first record has. */
export function labelOf(execution: Pick<Execution, "track" | "file">): string {
  return execution.file || businessKeys(execution);
}

/** Count the caught errors, dead letters and warnings in words; empty if there are none. */
export function problemCounts({
  caught_errors: caught,
  dead_letters: letters,
  source_warnings: lost,
}: Execution): string {
  return [
    caught && plural(caught, "caught error"),
    letters && plural(letters, "dead letter"),
    lost?.length && plural(lost.length, "warning"),
  ]
    .filter(Boolean)
    .join(" and ");
}

/** Turn a lower-case message of the server into a sentence. */
export function sentence(text: string): string {
  const capitalized = text.replace(/^[a-z]+(?=[ ,:;]|$)/, capitalize);
  return /[.!?]$/.test(text) ? capitalized : `${capitalized}.`;
}
