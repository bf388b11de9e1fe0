import { expect, test } from "vitest";
import { isSelected, treatmentOf, withTable, withTreatment } from "./replicationPatterns";

test("patterns select tables as the trigger does", () => {
  const selected = (...patterns: string[]) =>
    ["Orders", "lines", "sales.orders"].filter((table) => isSelected(patterns, table, "public"));
  expect(selected("*")).toEqual(["Orders", "lines"]);
  expect(selected("*.*", "!order?")).toEqual(["lines"]);
  expect(selected("public.[!o]*", "sales.*")).toEqual(["lines", "sales.orders"]);
});

test("choosing a table keeps the other patterns", () => {
  expect(withTable(["*"], "a[1]", "public", false)).toEqual(["*", "!a[[]1]"]);
  expect(withTable(["*", "!Lines"], "lines", "public", true)).toEqual(["*"]);
  expect(withTable(["*", "!l*"], "lines", "public", true)).toBeUndefined();
});

test("choosing for one column never removes a pattern that protects others", () => {
  const name = { schema: "public", table: "customers", column: "email" };
  const protection = { exclude: [], hash: ["*.email"] };
  expect(treatmentOf(protection, name)).toBe("hash");
  expect(withTreatment(protection, name, "copy")).toBeUndefined();
  expect(withTreatment(protection, name, "exclude")).toEqual({
    exclude: ["customers.email"],
    hash: ["*.email"],
  });
});
