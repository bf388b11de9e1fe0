/** Group the states of a sync's records, and put their answers into words. */

import type { Schema } from "@/api/client";
import type { Tone } from "@/ui";
import type { SideName, Systems } from "./systems";

export type SyncRecord = Schema<"SyncRecordShape">;
export type RecordType = Schema<"SyncTypeShape">;
export type RecordName = { record: string; side: SideName; id: string };
export type Answer = SyncRecord["answers"][number];

interface Group {
  label: string;
  states: string[];
  tone?: Tone;
  needsPerson?: boolean;
  /** Whether the group is shown only while it has records. */
  isRare?: boolean;
}

const DECISION = { tone: "warning", needsPerson: true } as const;
export const GROUPS: readonly Group[] = [
  { label: "Agree", states: ["agreed"], tone: "success" },
  { label: "Waiting", states: ["waiting", "changed", "missing", "writing"] },
  { label: "In conflict", states: ["conflict"], ...DECISION },
  { label: "Ambiguous", states: ["ambiguous", "in_doubt"], ...DECISION },
  { label: "Refused", states: ["refused"], tone: "danger", needsPerson: true },
  { label: "Need approval", states: ["held_update", "held_delete"], ...DECISION, isRare: true },
  { label: "Agree, value replaced", states: ["overwritten"], isRare: true },
  { label: "Deleted on one side", states: ["deleted"], isRare: true },
  { label: "Left out", states: ["ignored"], isRare: true },
];

export function countOf(types: readonly RecordType[], states: readonly string[]): number {
  const counts = types.flatMap(({ counts }) => states.map((state) => counts[state] ?? 0));
  return counts.reduce((sum, count) => sum + count, 0);
}

export function describeAction(action: string): string {
  const group = GROUPS.find(({ states }) => states.includes(action));
  return group?.label ?? (action === "mark" ? "To mark as deleted" : `To ${action}`);
}

/** Return the words for a state that follow a number. */
export function describeState(state: string): string {
  const words: Record<string, string> = {
    conflict: "in conflict",
    held_update: "held overwrites",
    held_delete: "held deletions",
    overwritten: "with a replaced value",
    ignored: "left out",
  };
  return words[state] ?? state.replace("_", " ");
}

export function nameOf({ record, source_id, target_id }: SyncRecord): RecordName {
  return {
    record,
    side: source_id == null ? "target" : "source",
    id: source_id ?? target_id ?? "",
  };
}

/** Return the answers that a record can share with others. */
export function answersOf({ state, answers, candidates }: SyncRecord): Answer[] {
  if (state === "agreed") return [];
  return answers.filter((answer) => answer !== "link" || candidates.length === 1);
}

/** Return the label of an answer for these records and, if it must be confirmed, its consequence. */
export function describeAnswer(
  answer: Answer,
  systems: Systems,
  records: SyncRecord | SyncRecord[],
): [string, string?] {
  const it = Array.isArray(records) ? "them" : "it";
  const [record] = [records].flat();
  const one = record?.source ? [systems.source, systems.target] : [systems.target, systems.source];
  // An answer for a whole state also covers records that the page does not show.
  const [kept, other] = it === "it" ? one : ["the remaining system", "the other system"];
  const held = it === "it" ? "every record that this restore holds" : "these records";
  const words: Record<Answer, [string, string?]> = {
    source: [`Keep the values of ${systems.source}`],
    target: [`Keep the values of ${systems.target}`],
    accept: ["Treat the values as equal"],
    link: [it === "it" ? "This is the same record" : "Link each to its only candidate"],
    unlink: ["These are different records", "Each is then matched again, or copied as a new one."],
    create: [`Create ${it} in ${other}`, `This adds a new record to ${other}.`],
    delete: [`Delete ${it} in ${kept}`, "An undo can create a record again, but with a new ID."],
    approve: [it === "it" ? "Approve this change" : "Approve these changes"],
    retry: [
      record?.state === "ignored" && !record.is_unmatched
        ? `Include ${it} again`
        : "Check again now",
    ],
    ignore: [`Leave ${it} out`],
    dismiss: ["Dismiss"],
    accept_all: [
      "Accept the restore",
      `The restored system wins for ${held}. Newer values and records are removed from the other system.`,
    ],
    rewrite_all: [
      "Write the newer values again",
      `The sync writes the other system’s values to the restored system, for ${held}.`,
    ],
  };
  return words[answer];
}
