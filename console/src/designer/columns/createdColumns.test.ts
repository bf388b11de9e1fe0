import { expect, test } from "vitest";
import { parseProcess } from "@/process/model";
import { createdColumns, portableType } from "./createdColumns";

const stepWith = (settings: string) =>
  parseProcess(`steps: [{id: save, type: sql.upsert, match: id, ${settings}}]`).steps[0]!;
const typesOf = (...inputs: Parameters<typeof createdColumns>) =>
  Object.fromEntries(createdColumns(...inputs).map(({ name, type }) => [name, type]));

test("a declared type decides a column's type, and otherwise its values do", () => {
  const sent = [
    { id: 1, zip: "01067", born: "1990-01-31", text: "1990-01-31", rate: 1, note: null },
    { id: 2, zip: "10115", born: null, text: "", rate: 1.5, note: null },
  ];
  const columns = createdColumns(stepWith("create: true"), [], [{ sent, types: { born: "date" } }]);
  expect(columns.map(({ name, type, isKey }) => [name, type, isKey])).toEqual([
    ["id", "bigint", true],
    ["zip", "text", false],
    ["born", "date", false],
    ["text", "text", false],
    ["rate", "numeric", false],
    ["note", undefined, false],
  ]);
});

test("the table that the author has decides before the values, and the step before both", () => {
  const table = [
    { name: "id", type: "integer", nullable: false, key: true, required: true },
    { name: "price", type: "numeric(10, 2)", nullable: true, key: false },
    { name: "serial", type: "bigint", nullable: false, key: false },
  ];
  const effects = [{ sent: { id: 1, Price: "9.90" } }];
  const expected = { id: "integer", price: "numeric(10,2)" };
  expect(typesOf(stepWith("create: true"), table, effects)).toEqual(expected);
  expect(typesOf(stepWith("create: true"), table, [])).toEqual(expected);
  expect(typesOf(stepWith("column_types: {id: text}"), table, effects).id).toBe("text");
});

test("a column that the step no longer writes is dropped", () => {
  const step = stepWith("values: {id: id}, column_types: {id: text, old: date}");
  expect(typesOf(step, [], [])).toEqual({ id: "text" });
});

test.each([
  ["timestamp with time zone", "timestamptz"],
  ["datetime(6)", "timestamp"],
  ["tinyint(1)", "boolean"],
  ["integer(11)", "bigint"],
  ["interval", "interval"],
  ["decimal(65, 30)", "numeric"],
  ["varchar(20) collate utf8mb4_bin", "varchar(20)"],
  ["text[]", "text[]"],
  ["mood", undefined],
])("the type %s is stored as %s", (type, portable) => expect(portableType(type)).toBe(portable));
