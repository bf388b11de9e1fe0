import { expect, test } from "vitest";
import cases from "./cases.json";
import {
  describeCondition,
  fieldOfName,
  likelyOperator,
  OPERATOR_NAMES,
  readCondition,
  writeCondition,
} from "./conditions";
import type { Condition, Rule } from "./conditions";

// A Python test evaluates the expressions of `cases.json` with the runtime's engine.
test.each(cases)("$operator $value is written and recognised", ({ operator, value, source }) => {
  const condition: Condition = { joiner: "and", rules: [{ field: "x", operator, value } as Rule] };
  expect(writeCondition(condition)).toBe(source);
  expect(readCondition(source)).toEqual(condition);
});

test.each(cases.filter(({ alias }) => alias))("$alias is recognised too", ({ source, alias }) => {
  expect(readCondition(alias!)).toEqual(readCondition(source));
});

test("every operator has a case", () => {
  expect(new Set(cases.map(({ operator }) => operator))).toEqual(new Set(OPERATOR_NAMES));
});

test.each(["and", "or"] as const)("rules joined by %s are recognised", (joiner) => {
  const rules: Rule[] = [
    { field: "order.`net total`", operator: "is at least", value: "-1.5" },
    { field: "$error.code", operator: "is", value: 'a "b" and \\ or' },
    { field: "`and`", operator: "is empty", value: "" },
  ];
  expect(readCondition(writeCondition({ joiner, rules }))).toEqual({ joiner, rules });
});

test.each([
  "qty > 0",
  "active = true",
  'id = "42"',
  'a = "x" and b = "y" or c = "z"',
  'a = "x" /* why */',
  'lines[0].sku = "x"',
  '$string(a) in ["x, y"]',
])("%s stays an expression, because rules would change it", (source) => {
  expect(readCondition(source)).toBeUndefined();
});

test.each(["9,5", "1 or true", ""])("the value %j is kept as an unfinished rule", (value) => {
  const rules: Rule[] = [
    { field: "a", operator: "is", value: "x" },
    { field: "b", operator: "equals", value },
  ];
  const source = writeCondition({ joiner: "and", rules });
  expect(source).toBe(`a = "x" and $unfinished_rule("b", "equals", "${value}")`);
  expect(readCondition(source)).toEqual({ joiner: "and", rules });
});

test("typed names become paths", () => {
  expect(["First name", "a.b", "$trigger.name", "a."].map(fieldOfName)).toEqual([
    "`First name`",
    "a.b",
    "$trigger.name",
    "a",
  ]);
});

test("the sample suggests the operator", () => {
  const samples = [["TRUE", "false", ""], ["42", "9.50"], ["01234"], ["2026-01-31"], [[]], []];
  expect(samples.map(likelyOperator)).toEqual([
    "is true",
    "equals",
    "is",
    "is after",
    "has items",
    "is",
  ]);
});

test("the canvas shows a rule in the words of the form, and any other condition as written", () => {
  const rules: Rule[] = [
    { field: "total_count", operator: "equals", value: "0" },
    { field: "`ship to`", operator: "is not empty", value: "" },
  ];
  expect(describeCondition(writeCondition({ joiner: "or", rules }))).toBe(
    "total_count equals 0 or ship to is not empty",
  );
  expect(describeCondition("$count(lines) > 2 * limit")).toBe("$count(lines) > 2 * limit");
});
