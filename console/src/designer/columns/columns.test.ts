import { expect, test } from "vitest";
import { parseProcess } from "@/process/model";
import { connect } from "../mapper/edits";
import { newTarget, withShape } from "../mapper/mapping";
import { suggestLinks } from "../mapper/suggest";
import { writtenShape } from "../samples/columnShapes";
import { shapeOfSamples, shapeOfSchema } from "../samples/shape";
import { columnProblems, withSourceColumns } from "./columnProblems";
import { refusedRows } from "./refusedRows";
import { tableKey } from "./tables";

const TYPES = { sku: "varchar(4)", cost: "numeric(5, 2)", qty: "integer", day: "date" };
const COLUMNS = Object.entries(TYPES).map(([name, type]) => ({
  name,
  type,
  nullable: false,
  key: false,
}));
const DATABASE = {
  tables: ["items"],
  columns: { [tableKey({ connection: "db" }, "items")]: COLUMNS },
};
const SAVE = "id: save, type: sql.upsert, connection: db, table: items";
const MAP = "id: m, type: map, to: {SKU: a, name: b}";

function flagged(text: string) {
  return columnProblems(parseProcess(text), DATABASE, {}).map(({ keyPath }) => keyPath.join("."));
}

test("a field without a column is reported where it is mapped", () => {
  expect(flagged(`steps: [{${MAP}}, {${SAVE}}]`)).toEqual(["steps.0.to.name"]);
  expect(flagged(`steps: [{${MAP}}, {${SAVE}, values: {n: a}}]`)).toEqual(["steps.1.values.n"]);
  expect(flagged(`steps: [{${MAP}}, {${SAVE}, new_columns: add}]`)).toEqual([]);
});

test("a required column without a value is named, from the settings and from a run", () => {
  const columns = COLUMNS.map((column) => ({ ...column, required: column.name === "qty" }));
  const database = { tables: [], columns: { [tableKey({ connection: "db" }, "items")]: columns } };
  const problems = (steps: string) =>
    columnProblems(parseProcess(`steps: [${steps}]`), database, {}).map(({ message }) => message);
  const named = [expect.stringContaining("items requires a value in `qty`, so step save would")];
  expect(problems(`{${SAVE}, values: {sku: a}}`)).toEqual(named);
  expect(problems(`{id: m, type: map, to: {sku: a}}, {${SAVE}}`)).toEqual(named);
  expect(problems(`{id: m, type: map, merge: true, to: {sku: a}}, {${SAVE}}`)).toEqual([]);
  expect(problems(`{${SAVE}, values: {sku: a, QTY: b}}`)).toEqual([]);
  const effects = [{ step: "save", sent: [{ sku: "A" }, { sku: "B", qty: 1 }] }];
  expect(refusedRows(parseProcess(`steps: [{${SAVE}}]`), database, effects)).toEqual(named);
});

test.each([
  ["items.cots", 1],
  ["itmes.cost", 1],
  ["public.items.COST", 0],
  ["co*", 0],
])("the hash pattern %s has %i problems", (pattern, count) => {
  const text = `trigger: {type: sql.replicate, connection: db, tables: ["*"], hash: ["${pattern}"]}`;
  expect(flagged(text)).toHaveLength(count);
});

test.each([
  ["select sku, qty from items", { sku: [], qty: [] }],
  ["select * from items join more using (sku)", undefined],
  ["select sku, count(*) from items", undefined],
])("the columns of %s stand in for a sample only if all are known", (statement, value) => {
  const read = `id: r, type: sql.query, connection: db, statement: "${statement}"`;
  const inputs = withSourceColumns(parseProcess(`steps: [{${read}}, {${MAP}}]`), DATABASE, {});
  expect(inputs.m?.[0]?.value).toEqual(value);
});

test.each([
  [{ sku: "ABCD", cost: "999.990", qty: 0, day: "2028-02-29" }, undefined],
  [{ sku: "ABCDE" }, "too long"],
  [{ sku: null }, "not allowed"],
  [{ cost: "n/a" }, "not a number"],
  [{ cost: "1.111,11" }, "(1 row). In the data mapper, select the field and choose Number."],
  [{ cost: "" }, "choose Default, and enter the value"],
  [{ sku: { id: 1, name: "New" } }, "is an object (1 row). In the data mapper"],
  [{ qty: [1] }, "is a list"],
  [{ cost: 1.234 }, "too many decimals"],
  [{ cost: 1000 }, "too large"],
  [{ qty: "1.5" }, "not a whole number"],
  [{ day: "2027-02-31" }, "not a date"],
  [{ day: "31.02.2027" }, "YYYY-MM-DD"],
  [{ day: "2027-01-05T09:30:00Z" }, "would lose its time"],
  [{ day: "2027-01-05 00:00:00.5" }, "would lose its time"],
  [{ day: "2027-01-05T00:00:00+01:00" }, undefined],
  [{ name: "x" }, "no column"],
])("a draft run's row %j is %s", (sent, problem) => {
  const problems = refusedRows(parseProcess(`steps: [{${SAVE}}]`), DATABASE, [
    { step: "save", sent },
  ]);
  expect(problems).toEqual(problem ? [expect.stringContaining(problem)] : []);
});

test.each([
  ["integer", "", undefined],
  ["date", "", undefined],
  ["boolean", "", undefined],
  ["timestamp(0)", "2027-01-05T09:30:00", undefined],
  ["integer", "x", "choose Number"],
  ["jsonb", { a: 1 }, undefined],
  ["text[]", ["a"], undefined],
])("the advice for a nullable %s column with %j is: %s", (type, value, advice) => {
  const columns = [{ name: "a", type, nullable: true, key: false }];
  const database = { tables: [], columns: { [tableKey({ connection: "db" }, "items")]: columns } };
  const effects = [{ step: "save", sent: { a: value } }];
  const problems = refusedRows(parseProcess(`steps: [{${SAVE}}]`), database, effects);
  expect(problems).toEqual(advice ? [expect.stringContaining(advice)] : []);
});

test("the mapper suggests nothing for a field that the table lacks", () => {
  const leftover = { ...newTarget(""), children: [newTarget("name")] };
  const root = withShape(leftover, writtenShape({}, COLUMNS)!);
  const links = suggestLinks(shapeOfSamples([{ sku: "A", name: "B" }]), root);
  expect(links).toEqual([{ source: ["sku"], target: ["sku"], isChosen: true }]);
});

test("the mapper suggests a generated column only if the step matches on it", () => {
  const columns = COLUMNS.map((column) => ({ ...column, generated: column.name !== "qty" }));
  const root = withShape(newTarget(""), writtenShape({ match: "sku" }, columns)!);
  const links = suggestLinks(shapeOfSamples([{ sku: "A", cost: 1, qty: 2 }]), root);
  expect(links.map(({ target }) => target)).toEqual([["sku"], ["qty"]]);
});

test("the mapper converts to an integer where the schema has one", () => {
  const root = withShape(
    newTarget(""),
    shapeOfSchema({ properties: { qty: { type: "integer" } } }),
  );
  const mapped = connect(shapeOfSamples([{ n: "1" }]), root, { source: ["n"], target: ["qty"] });
  expect(mapped.children[0]?.enforced).toBe("integer");
});
