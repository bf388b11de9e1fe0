import { expect, test } from "vitest";
import { createdColumns } from "./createdColumns";

test("a declared type decides a column's type, and otherwise its values do", () => {
  const rows = [
    { id: 1, zip: "01067", born: "1990-01-31", text: "1990-01-31", rate: 1, note: null },
    { id: 2, zip: "10115", born: null, text: "", rate: 1.5, note: null },
  ];
  const columns = createdColumns({ match: "id" }, rows, { born: "date" });
  expect(columns.map(({ name, type, isKey }) => [name, type, isKey])).toEqual([
    ["id", "Whole number", true],
    ["zip", "Text", false],
    ["born", "Date", false],
    ["text", "Text", false],
    ["rate", "Decimal number", false],
    ["note", "Decided by its first value", false],
  ]);
});
