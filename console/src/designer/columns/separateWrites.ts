/** Find writes to one database that are committed separately, and join them in a transaction. */

import type { Fields } from "@/process/document";
import type { Process, Step } from "@/process/model";
import { replaceSteps, stepIds, uniqueId } from "@/process/stepEdits";
import { tableKey, targetTable } from "./tables";
import type { Database } from "./tables";

/** The steps that a transaction can hold between its writes. */
const COMPUTES = ["map", "split", "filter"];
/** The settings that a transaction has in place of its steps. */
const BLOCK_SETTINGS = [
  ...["on_error", "retry", "exactly_once", "effect", "effect_key", "when_empty", "verify", "undo"],
  ...["target_honours_key", "once_per", "once_for", "intents_per_commit", "if_request_differs"],
];

const isWrite = ({ type, data }: Step) =>
  // Without `children`, a replacement takes the rows of all documents at once.
  type === "sql.replace" ? Boolean(data.children) : Boolean(targetTable(data));

function isInTransaction({ list: { owner } }: Step): boolean {
  return !!owner && (owner.type === "transaction" || isInTransaction(owner));
}

/** Return each run of steps that starts and ends with a write, and has no other connection. */
export function separateWrites(process: Process): Step[][] {
  const groups: Step[][] = [];
  for (const first of process.steps) {
    if (!isWrite(first) || isInTransaction(first) || groups.flat().includes(first)) continue;
    const later = first.list.steps.slice(first.index);
    const end = later.findIndex((step) =>
      isWrite(step)
        ? step.data.connection !== first.data.connection
        : !COMPUTES.includes(step.type),
    );
    const joinable = end < 0 ? later : later.slice(0, end);
    const group = joinable.slice(0, joinable.findLastIndex(isWrite) + 1);
    if (group.length > 1) groups.push(group);
  }
  return groups;
}

export const writesOf = (group: readonly Step[]) => group.filter(isWrite);

/** Return the tables that these steps would create, which a transaction cannot do. */
export function missingTables(group: readonly Step[], database: Database): string[] {
  return writesOf(group)
    .filter(({ data }) => data.create && !database.columns[tableKey(data, targetTable(data))])
    .map(({ data }) => String(data.table));
}

/** Replace the steps with a transaction that holds them. It takes the first write's protection. */
export function withTransaction(text: string, process: Process, group: readonly Step[]): string {
  const { data: first } = group[0]!;
  const staysInStep = ([name, value]: [string, unknown]) =>
    ![...BLOCK_SETTINGS, "create", "column_types"].includes(name) &&
    !(name === "new_columns" && value === "add");
  const block: Fields = {
    id: uniqueId("save-together", stepIds(process)),
    type: "transaction",
    connection: first.connection,
    ...Object.fromEntries(Object.entries(first).filter(([name]) => BLOCK_SETTINGS.includes(name))),
    steps: group.map(({ data }) => Object.fromEntries(Object.entries(data).filter(staysInStep))),
  };
  return replaceSteps(text, group, block);
}
