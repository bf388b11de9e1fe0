/** Apply each kind of edit to every example process. */

import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parseYaml, valueAt } from "./document";
import { deleteValue, setValue, withValue } from "./edit";
import { parseProcess } from "./model";
import type { Step } from "./model";
import { duplicateStep, insertStep, moveStep, removeStep, unwrapStep, wrapStep } from "./stepEdits";

const NEW_STEP = { id: "added", type: "log", message: "a: ${b}" };

const examples = ["docs", "molecule/demo"].flatMap((folder) => {
  const root = fileURLToPath(new URL(`../../../${folder}/`, import.meta.url));
  return readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((name) => /(^|\/)processes\/[^/]+\.yaml$/.test(name))
    .map((name) => ({ name, text: readFileSync(root + name, "utf8") }));
});

/** Check the data, and that all lines before and after a step's own are byte-identical. */
function expectEdit(text: string, edited: string, step: Step, data: unknown): void {
  expect(parseYaml(edited).data).toEqual(data);
  const before = text.slice(0, text.lastIndexOf("\n", step.range[0]) + 1);
  const after = text.slice(text.indexOf("\n", step.range[1] - 1) + 1);
  const head = before.replace(/( *#.*\r?\n)+$/, "");
  expect(edited.slice(0, head.length)).toBe(head);
  expect(edited.slice(edited.length - after.length)).toBe(after);
  expect(/[^\r]\n/.test(edited)).toBe(/[^\r]\n/.test(text));
}

function checkEdits(text: string, step: Step): void {
  const { data, root } = parseProcess(text);
  const { list, index, keyPath } = step;
  const siblings = valueAt(data, list.keyPath) as unknown[];
  const withSiblings = (steps: unknown[]) => withValue(data, list.keyPath, steps);

  const labelPath = [...keyPath, "label"];
  const labelled = setValue(text, labelPath, "a: #b");
  expectEdit(text, labelled, step, withValue(data, labelPath, "a: #b"));
  if (!step.data.label) expect(deleteValue(labelled, labelPath)).toBe(text);

  const field = [...keyPath, Object.keys(step.data).at(-1)!];
  expectEdit(text, setValue(text, field, "1\n2"), step, withValue(data, field, "1\n2"));
  expectEdit(text, deleteValue(text, field), step, withValue(data, field, undefined));

  const inserted = insertStep(text, { list, index: index + 1 }, NEW_STEP);
  expectEdit(text, inserted, step, withSiblings(siblings.toSpliced(index + 1, 0, NEW_STEP)));
  const added = parseProcess(inserted).steps.find(({ id }) => id === NEW_STEP.id)!;
  expect(removeStep(inserted, added)).toBe(text);

  const copies = parseProcess(duplicateStep(text, step)).steps;
  expect(new Set(copies.map(({ id }) => id)).size).toBe(copies.length);
  expect(copies.find(({ id }) => id === `${step.id}-2`)?.type).toBe(step.type);

  const block = { id: "wrapper", type: "foreach" };
  const wrapped = wrapStep(text, step, block, ["steps"]);
  expectEdit(
    text,
    wrapped,
    step,
    withSiblings(siblings.with(index, { ...block, steps: [step.data] })),
  );
  const unwrapped = unwrapStep(
    wrapped,
    parseProcess(wrapped).steps.find(({ id }) => id === block.id)!,
  );
  expectEdit(text, unwrapped, step, data);

  if (siblings.length < 2) return;
  const rest = withSiblings(siblings.toSpliced(index, 1));
  expectEdit(text, removeStep(text, step), step, rest);
  const moved = moveStep(text, step, { list: root, index: 0 });
  const steps = [step.data, ...(valueAt(rest, ["steps"]) as unknown[])];
  expect(parseYaml(moved).data).toEqual({ ...data, steps });
  const sortedLines = (each: string) => each.split("\n").sort();
  if (list === root) expect(sortedLines(moved)).toEqual(sortedLines(text));
}

test("finds the examples", () => expect(examples.length).toBeGreaterThan(60));

test.each(examples)(
  "edits $name",
  ({ text }) => {
    const { steps } = parseProcess(text);
    expect(steps.length).toBeGreaterThan(0);
    const depth = Math.max(...steps.map(({ keyPath }) => keyPath.length));
    const deepest = steps.findLastIndex(({ keyPath }) => keyPath.length === depth);
    const windows = `\ufeff${text.replaceAll("\n", "\r\n")}`;
    // Every step takes too long for each commit: set EVERY_STEP after changing the edits.
    for (const [index, step] of steps.entries()) {
      if (process.env.EVERY_STEP) checkEdits(text, step);
      if (index === deepest) checkEdits(windows, parseProcess(windows).steps[index]!);
    }
  },
  60_000,
);
