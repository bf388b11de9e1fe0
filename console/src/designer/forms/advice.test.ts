import { expect, test } from "vitest";
import { inFormWords, proposalsIn } from "./advice";

test.each([
  ["add `on_error: dead_letter`", "add “If the step fails” = `dead_letter`"],
  ["`once_per` is empty", "“Send only once for each” is empty"],
  ["set `options.max_failed: 5`", "set “Failed documents to tolerate” = `5`"],
  ["no field `from` or `order_id`", "no field `from` or `order_id`"],
])("%s is worded as in the form", (advice, expected) => {
  expect(inFormWords(advice)).toBe(expected);
});

test("only a complete instruction for the step's own setting becomes a button", () => {
  const fix =
    "add `effect: idempotent`, or a key as in `once_per: {a: id}`; remove `retry: 3`, " +
    "set `retry: 1` on the trigger, set `when: CONDITION`, or set `dedup: none`";
  expect(proposalsIn(fix, "http.request", ["effect", "once_per", "retry", "when"])).toEqual([
    { name: "effect", value: "idempotent", label: expect.stringContaining("Safety of repeating") },
  ]);
});

test("each value that the advice offers becomes a button", () => {
  const fix = "set `rows: all` to always get a list, `rows: one` for a row, or `rows: one_or_null`";
  const values = proposalsIn(fix, "sql.query", ["rows"]).map(({ value }) => value);
  expect(values).toEqual(["all", "one", "one_or_null"]);
});
