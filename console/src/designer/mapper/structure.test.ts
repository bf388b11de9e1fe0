import { describe, expect, test } from "vitest";
import { pathKey } from "../expressions/paths";
import { findField, shapeOfSamples } from "../samples/shape";
import type { Shape } from "../samples/shape";
import type { ShapeView } from "../schemas/shapeView";
import { addNamedFields, findLinks } from "./edits";
import { keyOf } from "./mapping";
import type { Target } from "./mapping";
import { readStep, writeStep } from "./mapStep";
import { restoreMapping } from "./savedMapping";
import { treeOf } from "./schemaTrees";
import { asSeen, findCollision, groupRows, pairAgain, withKeys } from "./structure";
import { connectAll, suggestLinks } from "./suggest";
import { findUnparsed, withRepeats } from "./xml";

function suggested(sources: Shape, names: string): Target {
  const [root] = addNamedFields(readStep({}), names);
  return connectAll(sources, root, suggestLinks(sources, root));
}

describe("XML without a schema", () => {
  const text = { _: "1" };
  const xml = (order: object, answers = {}) => withRepeats(shapeOfSamples([order]), answers);

  test("an element's text is its value, and may not become a list", () => {
    const sources = xml({
      Customer: { _id: "7", Address: { City: text, Note: {} } },
      Lines: { Line: { Price: { _currency: "EUR", ...text } } },
    });
    const root = suggested(sources, "customer.id, city, note, lines[].price, lines[].currency");
    expect(writeStep({}, root)).toMatchObject({
      to: {
        customer: { id: "Customer._id" },
        city: "Customer.Address.City._",
        note: "Customer.Address.Note._",
        "lines[]": 'Lines.Line.{"price": Price._, "currency": Price._currency}',
      },
      types: { "customer.id": "scalar", city: "scalar", "lines.price": "scalar" },
    });
  });

  test("a list follows the likeliest element, until the user names another", () => {
    const order = { Head: { Buyer: text }, Body: { Pos: { Ware: { Sku: text }, Qty: text } } };
    const root = suggested(xml(order), "rows[].buyer, rows[].sku, rows[].qty");
    expect(writeStep({}, root).to).toEqual({
      "rows[]": 'Body.Pos.{"buyer": $$.Head.Buyer._, "sku": Ware.Sku._, "qty": Qty._}',
    });
    const answered = xml(order, { [pathKey(["Body", "Pos", "Ware"])]: true });
    expect(writeStep({}, pairAgain(answered, root)).to).toEqual({
      "rows[]": 'Body.Pos.Ware.{"buyer": $$.Head.Buyer._, "sku": Sku._, "qty": %.Qty._}',
    });
  });

  test("a string of XML is recognised by its root element", () => {
    const find = (value: unknown) => findUnparsed(shapeOfSamples([value]));
    expect(find('<?xml version="1.0"?><!-- <a> --><o:Order/>')?.record).toBe("Order");
    expect(find({ html: "<p>Hello</p>" })).toBeUndefined();
  });
});

const ROW = { id: 1, name: "Ada", order_id: 10, sku: "A", qty: 2 };

test.each([[ROW], [[ROW]]])("joined rows like %j are grouped at two levels", (sample) => {
  const sources = shapeOfSamples([sample]);
  const names = "id, name, orders[].id, orders[].lines[].sku, orders[].lines[].quantity";
  const root = withKeys(sources, groupRows(sources, suggested(sources, names)));
  const step = writeStep({}, root);
  expect(keyOf(root)).toBe("id");
  expect(step).toEqual({
    nest: true,
    group_by: { orders: "order_id" },
    to: {
      id: "id",
      name: "name",
      "orders[]": { id: "order_id", "lines[]": { sku: "sku", quantity: "qty" } },
    },
  });
  expect(writeStep(step, readStep(step))).toEqual(step);
});

describe("nested lists", () => {
  const sources = shapeOfSamples([{ name: "Ada", orders: [{ id: 1, lines: [{ sku: "A" }] }] }]);

  test("are reported in a single value, until they are flattened", () => {
    const root = suggested(sources, "name, order_id, sku");
    const flatten = findCollision(sources, root, findLinks(root))?.list;
    expect(flatten).toEqual(["orders", "lines"]);
    expect(writeStep({}, root).types).toEqual({ order_id: "scalar", sku: "scalar" });
    expect(findCollision(asSeen(sources, { flatten }), root, findLinks(root))).toBeUndefined();
  });

  test("keep their empty lists only while they are flattened", () => {
    const step = { flatten: ["orders"], keep_empty: true, to: { id: "orders.id" } };
    expect(writeStep(step, readStep(step))).toMatchObject(step);
    expect(writeStep(step, { ...readStep(step), flatten: undefined }).keep_empty).toBeUndefined();
  });

  test("fill one target list with their innermost items", () => {
    const link = { source: ["orders", "lines", "sku"], target: ["rows", "x"] };
    const root = connectAll(sources, suggested(sources, "rows[].id, rows[].x"), [link]);
    expect(writeStep({}, root).to).toEqual({ "rows[]": 'orders.lines.{"id": %.id, "x": sku}' });
  });
});

test("types of fields that the tree does not show are kept", () => {
  const step = { to: { a: "a" }, merge: true, types: { other: "date", a: "number" } };
  expect(JSON.stringify(writeStep(step, readStep(step), true))).toBe(JSON.stringify(step));
});

test("unapplied changes that were saved in the first stored format still open", () => {
  const field = {
    name: "a",
    type: "number",
    isList: false,
    expression: "$number(b)",
    children: [],
  };
  const root = { name: "", type: "object", isList: false, expression: "", children: [field] };
  const saved = { m: { root, unapplied: { over: '[{"a":"a"},false]', merge: false } } };
  const step = { id: "m", to: { a: "a" } };
  expect(writeStep(step, restoreMapping(step, saved).root)).toEqual({ to: { a: "$number(b)" } });
});

test("a recursive type is expanded on request", () => {
  const part = { name: "", kind: "object", object: 0 };
  const view = {
    root: part,
    objects: [[{ name: "parts", kind: "list", items: part }]],
  } as ShapeView;
  expect(findField(treeOf(view, new Set()), ["parts"])).toMatchObject({
    isCut: true,
    isList: true,
  });
  expect(findField(treeOf(view, new Set([pathKey(["parts"])])), ["parts", "parts"])?.isCut).toBe(
    true,
  );
});

test("a currency is suggested for the attribute of an amount", () => {
  const root = suggested(shapeOfSamples([{ amount: "1", currency: "EUR" }]), "Amount, Amount_Ccy");
  expect(writeStep({}, root).to).toEqual({ Amount: "amount", Amount_Ccy: "currency" });
});
