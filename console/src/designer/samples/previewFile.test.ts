import { expect, test } from "vitest";
import { fileProblems } from "../editor/problems";
import { processIn, readingOf, sourceSettings } from "./previewFile";

const draft = (trigger: string) => ({ "processes/a.yaml": `trigger: {${trigger}}` });

test("a sample is read with the schema and the layout of a file trigger", () => {
  const files = draft("type: file.watch, schema: price, format: csv, layout: {decimal: ','}");
  expect(sourceSettings("dev", files)).toEqual({
    environment: "dev",
    files,
    schema_name: "price",
    format: "csv",
    layout: { decimal: "," },
  });
});

test.each(["type: file.watch", "type: http.listen, schema: price"])(
  "the settings of a JSON file are detected for %s",
  (trigger) => {
    expect(sourceSettings("dev", draft(trigger), "a.json")).toBeUndefined();
  },
);

test("a sample is read with the column types, and is outdated once they convert other values", () => {
  const typed = (kind: string) => draft(`type: file.watch, layout: {kinds: {limit: ${kind}}}`);
  const settings = sourceSettings("dev", typed("decimal"), "a.csv")!;
  const problems = (kind: string, reading: string) =>
    fileProblems(processIn(typed(kind)), { reading }).map(({ severity }) => severity);

  expect(settings).toMatchObject({ format: "csv", layout: { kinds: { limit: "decimal" } } });
  expect(problems("decimal", readingOf(settings))).toEqual([]);
  expect(problems("decimal", readingOf({}))).toEqual(["warning"]);
  expect(problems("text", readingOf({}))).toEqual([]);
});

test.each([
  ["schedule", "price"],
  ["http.listen", undefined],
])("after %s, a read step gives the sample the schema %s", (trigger, schema) => {
  const text = `trigger: {type: ${trigger}}\nsteps: [{id: a, type: sftp.read, schema: price}]`;
  expect(sourceSettings("dev", { "processes/a.yaml": text })?.schema_name).toBe(schema);
});
