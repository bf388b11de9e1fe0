import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withTrigger } from "@/designer/forms/files/watchedSource";
import { setValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import { fieldsAt } from "./files";
import { withSourceMovedInTests } from "./movedSource";

const template = (folder: string) =>
  readFileSync(`src/templates/csv-to-database/${folder}/csv-to-database.yaml`, "utf8");
const NIGHTLY = setValue(template("processes"), ["steps", 0, "charset"], "windows-1252");
const WATCH = { type: "file.watch", pattern: "*.csv" };
const TESTS = "tests/csv-to-database.yaml";

test("a watched folder takes over the read, and its error files name the file that arrived", () => {
  const text = withTrigger(NIGHTLY, WATCH);

  const { trigger, root } = parseProcess(text);
  const read = { connection: "csv-to-database-folder", format: "csv", charset: "windows-1252" };
  expect(trigger).toEqual({ ...WATCH, ...read });
  expect(root.steps.map(({ id }) => id)).toEqual(["each-row", "require-saved-rows"]);
  expect(text).not.toMatch(/customers[.-]/);
  expect(text).toContain("errors/${$replace($trigger.file");
});

test.each([
  ["another connector", NIGHTLY, { type: "sftp.watch" }],
  ["another format", NIGHTLY, { ...WATCH, format: "xml" }],
  ["a read into a field", setValue(NIGHTLY, ["steps", 0, "output"], { into: "rates" }), WATCH],
  ["a webhook's read", setValue(NIGHTLY, ["trigger"], { type: "http.listen" }), WATCH],
])("the read stays for %s", (_, text, trigger) => {
  expect(withTrigger(text, trigger)).toBe(setValue(text, ["trigger"], trigger));
});

test("test cases give their rows to the trigger, and to the step again after Undo", () => {
  const [reading, watching] = [parseProcess(NIGHTLY), parseProcess(withTrigger(NIGHTLY, WATCH))];
  const files = { [TESTS]: template("tests") };

  const moved = withSourceMovedInTests(reading, watching, files);

  expect(moved[TESTS]).not.toContain("read-file");
  expect(fieldsAt(moved[TESTS]).cases).toMatchObject([
    { input: { length: 6 }, trigger: { file: "customers.csv" } },
    { input: [{ id: "3" }] },
    { input: [{ id: "1" }], answers: { "save-row": {} } },
  ]);
  const undone = withSourceMovedInTests(watching, reading, moved);
  expect(fieldsAt(undone[TESTS])).toEqual(fieldsAt(files[TESTS]));
});
