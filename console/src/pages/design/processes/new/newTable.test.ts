import { expect, test } from "vitest";
import { readRecipe } from "@/designer/mapper/recipes/recipe";
import { describeDoubt, expressionFor, proposeColumns } from "./newTable";
import { whyNotCreatable, withType } from "./newTable";

function columnOf(values: unknown[], key = "") {
  return proposeColumns({ fields: ["a"], records: values.map((a) => ({ a })), key })[0]!;
}

test.each([
  [["12", "", "-3", "0"], "integer", "1234.56"],
  [["12", " ", "\t"], "integer", "1234.56"],
  [["01.02.2026", "  "], "date", "[D01].[M01].[Y0001]"],
  [["12", "0042"], "text", ""],
  [["10115", "80331", "1010"], "text", ""],
  [["110", "4930123456"], "text", ""],
  [["10115", "7"], "integer", "1234.56"],
  [["1234567890123456"], "text", ""],
  [["+4930123"], "text", ""],
  [["12", "n/a"], "text", ""],
  [["", ""], "text", ""],
  [["0,99", "1.234,50", "7"], "decimal", "1.234,56"],
  [["0.99", "12"], "decimal", "1234.56"],
  [["01.5", "02.5"], "text", ""],
  [["1.234", "5"], "decimal", ""],
  [["01.02.2026", ""], "date", "[D01].[M01].[Y0001]"],
  [["01/02/2026", "13/02/2026"], "date", "[D01]/[M01]/[Y0001]"],
  [["01/02/2026"], "date", ""],
  [["13/02/2026", "02/13/2026"], "text", ""],
  [["2026-02-01"], "date", "iso"],
  [["2026-02-01", "2026-02-01 10:30"], "timestamp", "iso"],
  [["2026-02-01T10:30:00+01:00"], "timestamptz", "iso"],
  [["TRUE", "false"], "boolean", ""],
  [[1.5, "x"], "source", ""],
])("the values %j get the type %s and the format %j", (values, type, format) => {
  expect(columnOf(values)).toMatchObject({ type, format });
});

test("a late value decides the type too", () => {
  const values = [...Array.from({ length: 5000 }, (_, at) => `${at}`), "007"];
  expect(columnOf(values).type).toBe("text");
});

test("a key with decimals stays text", () => {
  expect(columnOf(["1.1", "1.10"], "a").type).toBe("text");
});

test("all columns are named in one style", () => {
  const fields = ["SKU", "Unit Price", "orderDate", "Größe", "sku"];
  const names = proposeColumns({ fields, records: [], key: "" }).map(({ name }) => name);
  expect(names).toEqual(["sku_2", "unit_price", "order_date", "grosse", "sku"]);
});

test("whole numbers are read in the notation of the file's other numbers", () => {
  const records = [{ count: "5", price: "0,99" }];
  const [count] = proposeColumns({ fields: ["count", "price"], records, key: "" });
  expect(readRecipe(expressionFor(count!))).toMatchObject({
    value: "count",
    conversion: { kind: "number", from: "1.234,56", to: "number" },
    fallback: "null",
  });
});

test.each([
  [["0.99"], '$trim($string(a)) = "" ? null : a'],
  [["2026-02-01"], '$trim($string(a)) = "" ? null : a'],
  [[1.5], '$trim($string(a)) = "" ? null : a'],
  [["0,99"], expect.stringMatching(/^a != null and \$trim\(\$string\(a\)\) != "" \? .* : null$/)],
  [["wren"], "a"],
])("a blank cell among %j becomes null, unless the column is text", (values, expression) => {
  expect(expressionFor(columnOf(values))).toEqual(expression);
});

test("an ambiguous format must be chosen", () => {
  const column = columnOf(["01/02/2026"]);
  expect(describeDoubt(column)).toContain("“01/02/2026” can be read in more than one way");
  expect(whyNotCreatable([column])).toBe("Choose the format of a.");
  expect(whyNotCreatable([withType(column, "text")])).toBeUndefined();
});

test("a chosen type names what it would reject or lose", () => {
  expect(describeDoubt(withType(columnOf(["1", "n/a"]), "integer"))).toContain(
    "“n/a” does not fit",
  );
  expect(describeDoubt(withType(columnOf(["007"]), "integer"))).toContain(
    "loses its leading zeros",
  );
});

test("column names must be valid and distinct", () => {
  const column = columnOf(["x"]);
  expect(whyNotCreatable([{ ...column, name: "a b" }])).toContain("Name the column for a");
  expect(whyNotCreatable([column, { ...column, name: "A" }])).toBe("Two columns are named a.");
});
