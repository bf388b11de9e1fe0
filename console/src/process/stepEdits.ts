/** Insert, remove, move, copy, wrap and unwrap steps. Each function returns the new text. */

import { isSeq } from "yaml";
import { isFields, nodeAt, parseYaml, valueAt } from "./document";
import type { Fields, KeyPath } from "./document";
import { setValue, withValue } from "./edit";
import { parseProcess, startsWith } from "./model";
import type { Process, Slot, Step } from "./model";
import { itemSources, printItem } from "./print";
import { Source } from "./source";
import { EditError, editableData, splice } from "./splice";
import type { SpliceOptions } from "./splice";

/** The server rejects an empty list, so these lists go when their last step does. */
const OPTIONAL_LISTS = new Set(["else", "default", "finally", "rejected", "source", "undo"]);
const ID_LENGTH_MAX = 58;

/** Return `wanted` as a valid ID, with a number added if it is taken. */
export function uniqueId(wanted: string, taken: ReadonlySet<string>): string {
  const id =
    wanted
      .toLowerCase()
      .replace(/[^a-z0-9_-]+/g, "-")
      .replace(/^[-_]+/, "") || "step";
  if (!taken.has(id)) return id;
  const stem = id.replace(/-\d+$/, "").slice(0, ID_LENGTH_MAX);
  let count = 2;
  while (taken.has(`${stem}-${count}`)) count++;
  return `${stem}-${count}`;
}

export function stepIds(process: Process): Set<string> {
  return new Set(process.steps.map(({ id }) => id));
}

/** Return a step as an item of a YAML list, with its comments. */
export function stepText(text: string, step: Step): string {
  const list = nodeAt(parseYaml(text).root, step.list.keyPath);
  if (!isSeq(list)) throw new EditError("The step is no longer in the process.");
  return new Source(text).itemText(list, step.index);
}

/** Return a step's data, marked so that it is printed as it was written. */
function verbatim(text: string, step: Step): Fields {
  const data = { ...step.data };
  itemSources.set(data, stepText(text, step));
  return data;
}

function spliceSteps(
  text: string,
  keyPath: KeyPath,
  removed: number,
  added: Fields[],
  options?: SpliceOptions,
): string {
  const data = editableData(text);
  const listPath = keyPath.slice(0, -1);
  const old = valueAt(data, listPath);
  const steps = (Array.isArray(old) ? old : []).toSpliced(
    Number(keyPath.at(-1)),
    removed,
    ...added,
  );
  const isOptional = OPTIONAL_LISTS.has(String(listPath.at(-1))) && listPath.at(-2) !== "paths";
  const list = steps.length || !isOptional ? steps : undefined;
  return splice(text, withValue(data, listPath, list) as Fields, options);
}

export function slotKeyPath({ list, index }: Slot): KeyPath {
  return [...list.keyPath, index];
}

export function insertStep(text: string, slot: Slot, step: Fields): string {
  return spliceSteps(text, slotKeyPath(slot), 0, [step]);
}

/** Replace consecutive steps of one list with a single step. */
export function replaceSteps(text: string, steps: readonly Step[], step: Fields): string {
  return spliceSteps(text, steps[0]!.keyPath, steps.length, [step]);
}

export function removeStep(text: string, step: Step): string {
  return spliceSteps(text, step.keyPath, 1, []);
}

/** Return whether a move to the slot is possible and changes the order. */
export function canMove(step: Step, slot: Slot): boolean {
  const isBeside = slot.list === step.list && [0, 1].includes(slot.index - step.index);
  return !isBeside && !startsWith(slot.list.keyPath, step.keyPath);
}

export function moveStep(text: string, step: Step, slot: Slot): string {
  if (!canMove(step, slot)) return text;
  const copied = spliceSteps(text, slotKeyPath(slot), 0, [verbatim(text, step)]);
  const original = shifted(step.keyPath, slotKeyPath(slot), 1);
  return spliceSteps(copied, original, 1, [], { removesComments: true });
}

/** Return where a step is after `moveStep`. */
export function movedKeyPath(step: Step, slot: Slot): KeyPath {
  return shifted(slotKeyPath(slot), shifted(step.keyPath, slotKeyPath(slot), 1), -1);
}

/** Adjust a key path for a step that was inserted (1) or removed (-1) at `change`. */
function shifted(keyPath: KeyPath, change: KeyPath, by: number): KeyPath {
  const depth = change.length - 1;
  const isAfter = startsWith(keyPath, change.slice(0, -1)) && keyPath[depth]! >= change[depth]!;
  return isAfter ? keyPath.with(depth, Number(keyPath[depth]) + by) : keyPath;
}

/** Insert steps from YAML text, which holds a list of steps or one step. Taken IDs are numbered. */
export function pasteSteps(text: string, slot: Slot, pasted: string): string {
  const lines = `${pasted.replaceAll("\r\n", "\n").trimEnd()}\n`;
  const { data } = parseYaml(lines);
  const items: unknown[] = Array.isArray(data) ? data : [data];
  if (!items.length || !items.every((item) => isFields(item) && typeof item.type === "string")) {
    throw new EditError("The clipboard holds no steps. Copy a step, or its YAML, first.");
  }
  const isBlockList = /^ *- /m.test(lines) && Array.isArray(data);
  let file = `steps:\n${isBlockList ? lines : items.map(printItem).join("")}`;
  const taken = stepIds(parseProcess(text));
  let renamed: unknown = editableData(file);
  for (const step of parseProcess(file).steps) {
    const id = uniqueId(step.id || step.type, taken);
    taken.add(id);
    renamed = withValue(renamed, [...step.keyPath, "id"], id);
  }
  file = setValue(file, [], renamed);
  const steps = parseProcess(file).root.steps.map((step) => verbatim(file, step));
  return spliceSteps(text, slotKeyPath(slot), 0, steps);
}

export function duplicateStep(text: string, step: Step): string {
  return pasteSteps(text, { list: step.list, index: step.index + 1 }, stepText(text, step));
}

/** Replace a step with a block that holds it in the list at `listPath`. */
export function wrapStep(text: string, step: Step, block: Fields, listPath: KeyPath): string {
  const wrapper = withValue(block, listPath, [verbatim(text, step)]) as Fields;
  itemSources.set(wrapper, printItem(wrapper));
  return spliceSteps(text, step.keyPath, 1, [wrapper], { removesComments: true });
}

/** Replace a step, keeping its ID and label. Its nested steps move to `lists`, in order. */
export function replaceStep(text: string, step: Step, fields: Fields, lists: KeyPath[]): string {
  let next: Fields = { ...fields, id: step.id };
  if (step.data.label) next.label = step.data.label;
  for (const [index, { steps }] of step.lists.entries()) {
    const moved = steps.map((each) => verbatim(text, each));
    next = withValue(next, lists[index]!, moved) as Fields;
  }
  itemSources.set(next, printItem(next));
  return spliceSteps(text, step.keyPath, 1, [next], { removesComments: true });
}

/** Replace a block with the steps of all its lists, in order. */
export function unwrapStep(text: string, block: Step): string {
  const steps = block.lists.flatMap((list) => list.steps).map((step) => verbatim(text, step));
  return spliceSteps(text, block.keyPath, 1, steps);
}
