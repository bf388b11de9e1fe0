import { expect, test } from "vitest";
import { parseProcess } from "@/process/model";
import { matchNestedList } from "../forms/sql/nestedRows";
import { shapeOfSamples } from "../samples/shape";
import { separateWrites, withTransaction } from "./separateWrites";

const ORDER = `steps:
  - {id: head, type: sql.insert, connection: db, table: orders, once_per: {order: number}}
  - {id: each, type: split, path: lines}
  - {id: line, type: sql.insert, connection: db, table: lines, exactly_once: true}
  - {id: done, type: log, message: Saved}
`;
const groupsIn = (text: string) =>
  separateWrites(parseProcess(text)).map((group) => group.map(({ id }) => id));

test("two writes to one database are joined in a transaction that has their protection", () => {
  const process = parseProcess(ORDER);
  const joined = withTransaction(ORDER, process, separateWrites(process)[0]!);
  expect(parseProcess(joined).data.steps).toEqual([
    {
      ...{ id: "save-together", type: "transaction", connection: "db" },
      once_per: { order: "number" },
      steps: [
        { id: "head", type: "sql.insert", connection: "db", table: "orders" },
        { id: "each", type: "split", path: "lines" },
        { id: "line", type: "sql.insert", connection: "db", table: "lines" },
      ],
    },
    { id: "done", type: "log", message: "Saved" },
  ]);
  expect(groupsIn(joined)).toEqual([]);
});

test("writes to two databases, or with a request between them, cannot be joined", () => {
  expect(groupsIn(ORDER.replace("db, table: lines", "other, table: lines"))).toEqual([]);
  expect(groupsIn(ORDER.replace("type: split", "type: http.request"))).toEqual([]);
});

test("a line takes only its required columns from its order", () => {
  const order = shapeOfSamples([{ id: 7, Number: "A", total: 9, lines: [{ SKU: "x", qty: 1 }] }]);
  const columnsOf = (...names: string[]) =>
    names.map((name) => ({
      name,
      type: "",
      nullable: true,
      key: false,
      required: name === "number",
    }));
  expect(
    matchNestedList(
      { type: "sql.insert" },
      order,
      columnsOf("id", "number", "sku", "qty", "total"),
    ),
  ).toMatchObject({
    path: "lines",
    values: { number: "$parent.Number", sku: "SKU", qty: "qty" },
  });
  expect(matchNestedList({ type: "sql.insert" }, order, columnsOf("id", "sku"))?.values).toEqual({
    sku: "SKU",
  });
  expect(
    matchNestedList({ type: "sql.insert" }, order, columnsOf("id", "number", "total")),
  ).toBeUndefined();
});
