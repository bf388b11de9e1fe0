import { expect, test } from "vitest";
import { keySettingOf, withKey, withoutKey } from "./repeats";

const FINDING = { severity: "error", file: "p.yaml", line: 1, column: 1, message: "" } as const;

test.each([
  ["trigger", "as in `dedup: id`", { dedup: "no" }],
  ["pay", "as in `once_per: {payment: invoice_no}`", { once_per: { "_2nd.pay": "no" } }],
  ["pay", "as in `effect_key: 'x'`", { effect_key: '"2nd/pay " & (no)' }],
  [
    "pay",
    "set `exactly_once: true` and a key, as in `effect_key: 'x'`",
    { exactly_once: true, effect_key: '"2nd/pay " & (no)' },
  ],
  ["pay", "as in `mode: merge, key: [id]`", { mode: "merge", key: ["no"] }],
])("the answer at %s sets what the error names: %s", (path, fix, fields) => {
  const setting = keySettingOf({ ...FINDING, code: "missing_once_per", path, fix });
  expect(withKey(setting!, "no", "2nd/pay")).toEqual(fields);
});

test("a dispatch, which needs another step, and other findings raise no question", () => {
  const finding = { ...FINDING, path: "start", fix: "put a `dedup` step before it" };
  expect(keySettingOf({ ...finding, code: "missing_once_per" })).toBeUndefined();
  expect(keySettingOf({ ...finding, path: "trigger" })).toBeUndefined();
});

test("declining keeps the warnings that a step has accepted", () => {
  expect(withoutKey("dedup", {})).toEqual({ dedup: "none" });
  expect(withoutKey("once_per", { accept_warnings: "a" })).toEqual({
    accept_warnings: ["a", "missing_once_per"],
  });
});
