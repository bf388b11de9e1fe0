import { expect, test, vi } from "vitest";
import type { FieldSchema } from "./components";
import { changeKey, fromText, labelOf, modeFor, modesOf } from "./editors";
import { fieldsOf, unknownFields } from "./sections";

test.each<[FieldSchema, unknown, string]>([
  [{ type: "integer" }, 3, "number"],
  [{ type: "integer" }, "three", "number"],
  [{ "x-kind": "texts" }, "one", "list"],
  [{ "x-kind": "template" }, "a ${b}", "template"],
  [{ "x-kind": "template" }, { a: 1 }, "map"],
  [{ "x-kind": "template" }, [1], "yaml"],
  [{ anyOf: [{ enum: ["keep"] }, { type: "object", properties: {} }] }, { into: "a" }, "object"],
  [{ "x-kind": "template", enum: ["a"] }, "a", "choice"],
  [{ "x-kind": "template", enum: ["a"] }, "${b}", "template"],
  [{ "x-kind": "template", properties: {} }, { a: 1 }, "object"],
  [{}, undefined, "yaml"],
])("the schema %j shows %j in the %s editor", (schema, value, expected) => {
  expect(modeFor(modesOf(schema, value), value).editor.is).toBe(expected);
});

test("typed digits become a number only where that loses nothing", () => {
  const typed = ["201", "007", "1.50", "12345678901234567890", ""];
  expect(typed.map((text) => fromText(text, { "x-kind": "template" }))).toEqual([
    201,
    "007",
    "1.50",
    "12345678901234567890",
    undefined,
  ]);
  expect(fromText("201", { type: "string" })).toBe("201");
});

test("a map is created with its first key and removed with its last", () => {
  const onChange = vi.fn();
  changeKey(undefined, "max", onChange)([], 3);
  changeKey({ max: 3, cap: "1m" }, "cap", onChange)([], undefined);
  changeKey({ max: 3 }, "max", onChange)([], undefined);
  expect(onChange.mock.calls).toEqual([
    [[], { max: 3 }],
    [["cap"], undefined],
    [[], undefined],
  ]);
});

test("required fields come first, and unknown keys are shown", () => {
  const schema: FieldSchema = {
    properties: { delay: {}, then: { "x-kind": "steps" }, until: {} },
    required: ["until"],
  };
  const value = { delay: "1s", then: [], untl: "a" };
  expect(fieldsOf(schema).map(({ key }) => key)).toEqual(["until", "delay"]);
  expect(unknownFields(value, [schema]).map(({ key }) => key)).toEqual(["untl"]);
});

test.each([
  ["string", "42", "42"],
  ["number", "1.5", 1.5],
  ["number", "${total}", "${total}"],
  ["boolean", "false", false],
])("a template of type %s writes %s as %j", (type, text, expected) => {
  expect(fromText(text, { "x-kind": "template", type })).toBe(expected);
});

test("a label splits camel case", () => {
  expect(["customerId", "base_url", "ETag"].map(labelOf)).toEqual([
    "Customer ID",
    "Base URL",
    "ETag",
  ]);
});
