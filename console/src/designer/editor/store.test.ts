import { expect, test } from "vitest";
import { removeStep } from "@/process/stepEdits";
import { EditorStore } from "./store";

const FILE =
  "steps:\r\n  - id: a\r\n    message: old # kept\r\n    type: log\r\n  - {id: b, type: stop}\r\n";

function open() {
  const store = new EditorStore(FILE, "a");
  const files: string[] = [];
  store.connect({ onChange: (file) => files.push(file) });
  return { store, files };
}

test("a retyped field keeps its place, comment and style", () => {
  const { store, files } = open();
  for (const value of [undefined, "1", "1 ", "1 new"])
    store.setField(["steps", 0, "message"], value);
  expect(files.at(-1)).toBe(FILE.replace("old", "1 new"));
});

test("undo restores a deleted step and selects it", () => {
  const { store, files } = open();
  store.edit((text) => removeStep(text, store.read().process.steps[0]!), ["steps", 0]);
  expect(store.read().selected).toBe("b");
  store.undo();
  expect([files.at(-1), store.read().selected]).toEqual([FILE, "a"]);
});

test("a late echo from the owner does not revert newer edits", () => {
  const { store, files } = open();
  for (const id of ["x", "xy"]) store.setField(["steps", 0, "id"], id);
  store.receive(files[0]!);
  expect(store.read().selected).toBe("xy");
  store.receive(FILE);
  expect(store.read().process.steps[0]?.id).toBe("a");
});
