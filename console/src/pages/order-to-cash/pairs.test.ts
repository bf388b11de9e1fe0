import { expect, test } from "vitest";
import { entriesOf, firstDuplicate, isConfirmed, NO_EDITS, pairsOf, rowsOf } from "./pairs";
import { withRow } from "./pairs";

const SHOP = entriesOf([
  { value: "DE 19%", percent: "19.0000" },
  { value: "DE 19%", percent: 19 },
  { value: "DE 7%", percent: 7 },
  { value: "FREE 0%", percent: 0 },
  { value: "bacs", percent: null },
]);
const ERP = entriesOf([
  { value: "Full", percent: 19 },
  { value: "Food", percent: 7 },
  { value: "Books", percent: 7 },
  { value: "Deposit", percent: null },
]);

test("only the one tax with an equal percentage is proposed", () => {
  expect(rowsOf(NO_EDITS, SHOP, ERP)).toEqual([
    { shop: "DE 19%", erp: "Full", isProposed: true },
    { shop: "DE 7%", erp: "", isProposed: false },
    { shop: "FREE 0%", erp: "", isProposed: false },
    { shop: "bacs", erp: "", isProposed: false },
  ]);
});

test("choices replace proposals, and outlast a list that cannot be read", () => {
  const [full, reduced] = rowsOf(NO_EDITS, SHOP, ERP);
  const edits = withRow(withRow(NO_EDITS, full!, ["DE 19%", ""]), reduced!, ["DE 7%", "Books"]);
  expect(pairsOf(rowsOf(edits, SHOP, ERP))).toEqual([["DE 7%", "Books"]]);
  expect(pairsOf(rowsOf(edits, [], []))).toEqual([["DE 7%", "Books"]]);
});

test("a typed row replaces the proposal for its value, and may not repeat a pair", () => {
  const edits = { chosen: [], typed: [["DE 19% ", "Own"] as const, ["half", ""] as const] };
  expect(pairsOf(rowsOf(edits, SHOP, ERP))).toEqual([["DE 19%", "Own"]]);
  const twice = rowsOf({ ...edits, chosen: [["DE 19%", "Full"]] }, SHOP, ERP);
  expect(firstDuplicate(pairsOf(twice))).toBe("DE 19%");
});

test("a confirmation does not cover a later proposal", () => {
  const edits = { ...NO_EDITS, confirmed: pairsOf(rowsOf(NO_EDITS, SHOP, [])) };
  expect(isConfirmed(edits, [])).toBe(true);
  expect(isConfirmed(edits, pairsOf(rowsOf(edits, SHOP, ERP)))).toBe(false);
});
