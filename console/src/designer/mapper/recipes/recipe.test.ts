import { expect, test } from "vitest";
import {
  AS_WRITTEN,
  detectDateFormats,
  OUTPUT_FORMATS,
  proposeDate,
  SOURCE_FORMATS,
} from "./dates";
import { detectNotations, NOTATIONS } from "./numbers";
import { firstFallback, readRecipe, writeRecipe } from "./recipe";
import type { Conversion, Recipe } from "./recipe";

const NOTATION_NAMES = Object.keys(NOTATIONS);
const CONVERSIONS: Conversion[] = [
  ...SOURCE_FORMATS.map((from) => ({ from, to: "[D01].[M01].[Y0001]", zone: "Europe/Berlin" })),
  ...OUTPUT_FORMATS.map((to) => ({ from: "iso", to, zone: "UTC" })),
  { from: "iso", to: "[H01]:[m01]", zone: AS_WRITTEN },
]
  .map((each): Conversion => ({ kind: "date", ...each }))
  .concat(
    NOTATION_NAMES.flatMap((from) =>
      ["number", ...NOTATION_NAMES].map(
        (to) => ({ kind: "number", from, to, decimals: 2 }) as const,
      ),
    ),
    { kind: "number", from: "1234.56", to: "number" },
    { kind: "lookup", table: "countries", column: 'the "name"' },
    { kind: "lookup", table: "countries", column: "name", missing: '"?"' },
  );

test("every form recognises the expression that it wrote", () => {
  const rules = [
    { when: 'kind = "a" or qty > 1', then: '"x ? y : z"' },
    { when: "paid", then: "total" },
  ];
  for (const conversion of CONVERSIONS) {
    const plain: Recipe = { rules: [], value: "order.`placed at`", conversion };
    for (const recipe of [
      plain,
      { ...plain, fallback: "" },
      { ...plain, rules, fallback: "null" },
    ]) {
      expect(readRecipe(writeRecipe(recipe))).toEqual(recipe);
    }
  }
});

test.each([
  ["1.234,56", '$parse_decimal(n, "#,##0.#", {"decimal": ",", "grouping": ".", "strict": true})'],
  ["1234,56", '$parse_decimal(n, "0.#", {"decimal": ","})'],
])("a number in the format %s is parsed", (from, parsed) => {
  const conversion = { kind: "number", from, to: "number" } as const;
  expect(writeRecipe({ rules: [], value: "n", conversion })).toBe(`$number(${parsed})`);
});

test.each([
  ["1.234,56", '$number($replace($replace(n, /\\.(\\d{3})\\b/, "$1"), ",", "."))'],
  ["1,234.56", '$number($replace(n, /,(\\d{3})\\b/, "$1"))'],
  ["1234,56", '$number($replace(n, ",", "."))'],
])("an expression that replaces the separators of %s opens unchanged", (from, expression) => {
  const recipe = readRecipe(expression);
  expect(recipe).toMatchObject({ value: "n", conversion: { from, isUnchecked: true } });
  expect(writeRecipe(recipe)).toBe(expression);
});

test("a default that does not cover a blank number opens unchanged", () => {
  const expression = 'n != null and n != "" ? $number(n) : null';
  const recipe = readRecipe(expression);
  expect(recipe).toMatchObject({ value: "n", conversion: { kind: "number" }, fallback: "null" });
  expect(writeRecipe(recipe)).toBe(expression);
});

test("a default applies before the conversion, which would fail without a value", () => {
  const conversion = proposeDate(["31.12.2026"]);
  expect(writeRecipe({ rules: [], value: "day", conversion, fallback: "null" })).toBe(
    'day != null and $trim($string(day)) != "" ? $format_time($instant(day, "UTC", "[D01].[M01].[Y0001]"), "[Y0001]-[M01]-[D01]", "UTC") : null',
  );
});

test("a number starts with null for empty values, even if the sample has none", () => {
  const conversion = { kind: "number", from: "1234.56", to: "number" } as const;
  const fallback = firstFallback(conversion, false);
  expect(writeRecipe({ rules: [], value: "n", conversion, fallback })).toBe(
    'n != null and $trim($string(n)) != "" ? $number(n) : null',
  );
});

test.each([
  '$format_time($instant(day, "UTC"), "[Y0001]", "Asia/Tokyo")',
  "$number(a) + $number(b)",
  "$number(a /* net */)",
  "$table(name, key, column)",
  "a ? b ? c : d : e",
  "$number(",
])("the forms leave %s whole", (expression) => {
  expect(readRecipe(expression)).toEqual({ rules: [], value: expression });
});

test.each([
  [["2026-03-01", "2026-03-01T10:30:00+02:00"], ["iso"]],
  [["1.3.2026", "not a date"], ["[D01].[M01].[Y0001]"]],
  [["01/02/2026"], ["[D01]/[M01]/[Y0001]", "[M01]/[D01]/[Y0001]"]],
  [["01/02/2026", "01/13/2026"], ["[M01]/[D01]/[Y0001]"]],
  [["20260301"], ["[Y0001][M01][D01]"]],
  [["Mar 1, 2026"], ["[MNn] [D], [Y0001]"]],
  [["1772323200"], ["seconds"]],
  [["01.03.26"], []],
])("the dates %j have the formats %j", (examples, formats) => {
  expect(detectDateFormats(examples)).toEqual(formats);
  expect(proposeDate(examples).from).toBe(formats.length === 1 ? formats[0] : "");
});

test.each([
  [["12", "9.50"], ["1234.56"]],
  [["1.234,5"], ["1.234,56"]],
  [["1\u00a0234,5"], ["1 234,56"]],
  [["1,234"], ["1,234.56", "1.234,56"]],
  [["1.234"], ["1234.56", "1.234,56"]],
  [["1.234", "0.5"], ["1234.56"]],
])("the numbers %j have the notations %j", (examples, notations) => {
  expect(detectNotations(examples)).toEqual(notations);
});

test.each([
  ["$fromMillis(n * 1000)", "n"],
  ["$fromMillis((n ?? m) * 1000)", "n ?? m"],
  ["$fromMillis($number(n) * 1000)", "n"],
  ["$fromMillis($number(n))", "n"],
  ['$formatNumber($round_half_up(n, 2), "#,##0.00")', "n"],
  ['$formatNumber($number($round_half_up(n, 2)), "#,##0.00")', "n"],
])("%s is read as a conversion, and written unchanged", (expression, value) => {
  const recipe = readRecipe(expression);
  expect([recipe.value, !!recipe.conversion]).toEqual([value, true]);
  expect(writeRecipe(recipe)).toBe(expression);
});
