import { expect, test } from "vitest";
import { templateFiles } from "./processes/new/templateFiles";
import { templateExamples, withoutOutdatedCases, withRestoredCases } from "./templateExamples";
import { listCases, withCase } from "./testCases";

const PATH = "processes/a.yaml";
const files = templateFiles("api-to-database", { environment: "dev", process: "a", owner: "me" });
const adapted = { ...files, [PATH]: files[PATH]!.replace("inventory.available", "stock") };
const examples = templateExamples(files, "a");
const real = { ...examples, answers: { "read-pages": [{ body: { items: [{ stock: 1 }] } }] } };

test("a template keeps its test cases while it has its own steps or its own data", () => {
  expect(withoutOutdatedCases(files, "a", real)).toBeUndefined();
  expect(withoutOutdatedCases(adapted, "a", examples)).toBeUndefined();
});

test("a template without a test case is still marked for the check of its real source", () => {
  expect(templateExamples({ [PATH]: files[PATH]! }, "a")).toEqual({ templateOrigin: "" });
});

test("an adapted template sets its test cases aside, and restoring them is final", () => {
  const left = withoutOutdatedCases(withCase(adapted, "a", { name: "mine" }), "a", real)!;
  expect(listCases(left.files).map(({ name }) => name)).toEqual(["mine"]);
  const restored = withRestoredCases(left.files, "a", left.sample_data);
  const fieldsOf = (all: typeof files) => listCases(all).map(({ fields }) => fields);
  expect(fieldsOf(restored.files)).toEqual([{ name: "mine" }, ...fieldsOf(files)]);
  expect(withoutOutdatedCases(restored.files, "a", restored.sample_data)).toBeUndefined();
});
