/** Send the rows that validation or a write rejects to one report file. */

import { setValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import type { Step } from "@/process/model";
import { insertStep, moveStep, stepIds, uniqueId, wrapStep } from "@/process/stepEdits";

export interface Report {
  connection?: string;
  /** CSV cannot hold nested fields. */
  isTable: boolean;
  /** The path of the source file, if a step reads it. */
  file?: string;
}

/** The steps that handle each row alone, and have no effect. */
const ROW_STEPS = ["validate", "map", "lookup", "set", "filter", "log"];

export function writesRows({ type }: Step): boolean {
  return ["sql.insert", "sql.upsert"].includes(type);
}

export function sendsRequests({ type }: Step): boolean {
  return type === "http.request";
}

export function emptyCatch({ lists }: Step) {
  return lists.find(({ field, steps }) => field === "catch" && !steps.length);
}

export function hasReport({ lists }: Step): boolean {
  return lists.some(({ field, steps }) => field === "catch" && steps[0]?.type === "error.describe");
}

/** Return the consecutive steps around `step` that check, map and write the same rows. */
export function coveredSteps(step: Step): Step[] {
  if (step.type === "try" || sendsRequests(step)) return [step];
  const { steps } = step.list;
  const isBoundary = ({ type }: Step) => !ROW_STEPS.includes(type);
  const before = steps.slice(0, step.index).findLast(isBoundary);
  const after = steps.slice(step.index).find(isBoundary);
  const joinsEarlier = !!before && hasReport(before);
  const start = before ? before.index + (joinsEarlier ? 0 : 1) : 0;
  const last = after && (writesRows(after) || (!joinsEarlier && hasReport(after))) ? after : step;
  return steps.slice(start, last.index + 1);
}

function find(text: string, id: string): Step {
  return parseProcess(text).steps.find((step) => step.id === id)!;
}

/** Return the text with the covered steps in one `try` block, and that block's ID. */
function enclose(text: string, step: Step): [string, string] {
  const covered = coveredSteps(step);
  const existing = covered.find(({ type }) => type === "try");
  const id = existing?.id ?? uniqueId("bad-rows", stepIds(parseProcess(text)));
  const wrapper = { id, type: "try", each: true, body: [], catch: [{ steps: [] }] };
  const anchor = existing ?? step;
  let edited = existing
    ? setValue(text, [...existing.keyPath, "each"], true)
    : wrapStep(text, step, wrapper, ["body"]);
  for (const [at, each] of covered.entries()) {
    if (each === anchor) continue;
    const list = find(edited, id).lists[0]!;
    const index = each.index < anchor.index ? at : list.steps.length;
    edited = moveStep(edited, find(edited, each.id), { list, index });
  }
  return [edited, id];
}

/** Cover a step with the report of a block next to it, or else with a new one. */
export function addReport(text: string, step: Step, report: Report): string {
  const { connection, isTable, file } = report;
  const [enclosed, id] = enclose(text, step);
  const block = find(enclosed, id);
  const list = emptyCatch(block);
  if (!list) return enclosed;
  let edited = enclosed;
  const errors = sendsRequests(step) ? ["data", "permanent"] : ["data"];
  // An unreachable target must fail the execution, and not list every row as bad.
  if ((step.type !== "try" || block.lists[0]!.steps.some(writesRows)) && !list.settings.errors)
    edited = setValue(edited, [...list.keyPath.slice(0, -1), "errors"], errors);
  const steps = [
    {
      id: "describe-errors",
      type: "error.describe",
      ...(file && { file }),
    },
    { id: "combine-errors", type: "combine", format: isTable ? "csv" : "json_lines" },
    {
      id: "write-errors",
      type: "file.write",
      ...(connection && { connection }),
      path: `errors/\${$execution.id}-${id}.${isTable ? "csv" : "jsonl"}`,
      format: "bytes",
    },
    // The file would otherwise continue to the steps after the block, with the good documents.
    { id: "end-errors", type: "stop" },
  ];
  const taken = stepIds(parseProcess(edited));
  for (const [index, each] of steps.entries())
    edited = insertStep(edited, { list, index }, { ...each, id: uniqueId(each.id, taken) });
  return edited;
}
