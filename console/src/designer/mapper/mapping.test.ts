import { describe, expect, test } from "vitest";
import { findReferences, writePath } from "../expressions/paths";
import {
  findField,
  updateField,
  isJsonSchema,
  shapeOfSamples,
  shapeOfSchema,
} from "../samples/shape";
import { checkRequired, expressionAt, findLinks, removeField } from "./edits";
import { readMapping, sumOf, updateMapping, withShape, writeMapping } from "./mapping";
import type { Target } from "./mapping";
import { writeStep } from "./mapStep";
import { connectAll, drawLink, suggestLinks } from "./suggest";

test("a sum reads each item as a decimal", () => {
  expect(sumOf("lines.net")).toBe("$sum([lines.net])");
  expect(sumOf("a ?? b")).toBe("$sum([a ?? b])");
});

const SOURCES = shapeOfSamples([
  {
    id: "A-1",
    total: "9.50",
    customer: { name: "Ada", mail: "ada@example.com" },
    items: [{ sku: "X", qty: "2", parts: [{ code: 7 }] }],
  },
]);

function targetLike(example: unknown, to?: unknown): Target {
  return withShape(readMapping(to), shapeOfSamples([example]));
}

function draw(root: Target, ...links: [source: string, target: string][]) {
  const split = (path: string) => path.split(".").filter(Boolean);
  return writeMapping(
    links.reduce(
      (tree, [source, target]) =>
        drawLink(SOURCES, tree, { source: split(source), target: split(target) })[0],
      root,
    ),
  );
}

function describeLinks(to: unknown): string[] {
  return findLinks(readMapping(to)).map(
    ({ source, target }) => `${source.join(".")}>${target.join(".")}`,
  );
}

test.each([
  ["plain_1", "plain_1"],
  ["first name", "`first name`"],
  ["a.b", "`a.b`"],
  ["größe", "`größe`"],
  ["1st", "`1st`"],
  ["$ref", "`$ref`"],
  ["and", "`and`"],
  ['a`b"', '$lookup($, "a`b\\"")'],
  ["", '$lookup($, "")'],
])("the name %j is quoted and read back", (name, quoted) => {
  expect(writePath(["outer", name])).toBe(`outer.${quoted}`);
  expect(findReferences(`outer.${quoted}`).map(({ path }) => path)).toEqual([["outer", name]]);
});

describe("reading a mapping", () => {
  test("finds the links of nested objects, lists and functions", () => {
    const to = {
      buyer: { mail: '$lowercase(a.mail) & " b " & $trigger.name' },
      "lines[]": 'segments[tag="PO1"].{"n": $number(e2.c1), "order": $$.id}',
      sum: "$sum(lines.$mul(pieces, price))",
      ok: "$contains(id, /^[a-z]+$/)",
    };
    expect(describeLinks(to)).toEqual([
      "a.mail>buyer.mail",
      "segments>lines",
      "segments.e2.c1>lines.n",
      "id>lines.order",
      "lines>sum",
      "lines.pieces>sum",
      "lines.price>sum",
      "id>ok",
    ]);
  });

  test.each([
    "a ? b : c.{'x': y}",
    "items{sku: qty}",
    "a.{name: b}",
    'a.{"x": 1 /* why */}',
    'a.{"x": ',
  ])("keeps %j as one expression", (expression) => {
    expect(readMapping(expression)).toMatchObject({ expression, children: [] });
  });

  test("keeps the text and order of entries that are not edited", () => {
    const to = {
      z: 1,
      list: "$list(a.{'x':y})",
      odd: "{ 'k' : v }",
      empty: null,
      b: { c: "d", e: true },
    };
    const root = targetLike({ b: { e: 0, c: 0 }, unmapped: 0 }, to);
    expect(updateMapping(to, root)).toBe(to);
    const edited = updateField(root, ["b", "c"], (field) => ({ ...field, expression: "f" }));
    expect(JSON.stringify(updateMapping(to, edited))).toBe(
      JSON.stringify({ ...to, b: { c: "f", e: true } }),
    );
    expect(Object.keys(updateMapping(to, removeField(root, ["list"])) as object)).toEqual([
      "z",
      "odd",
      "empty",
      "b",
    ]);
  });
});

describe("connecting fields", () => {
  test("converts types", () => {
    const root = connectAll(SOURCES, targetLike({ sum: 0, counts: [0] }), [
      { source: ["total"], target: ["sum"] },
      { source: ["items", "qty"], target: ["counts"] },
    ]);
    expect(writeStep({}, root)).toEqual({
      to: { sum: "total", "counts[]": "items.qty" },
      types: { sum: "number", "counts[]": "number" },
    });
  });

  test("iterates a list, and keeps the sources of fields that were connected before", () => {
    const root = targetLike({ lines: [{ order: "", article: "" }] });
    const to = draw(root, ["id", "lines.order"], ["items.sku", "lines.article"]);
    expect(to).toEqual({ "lines[]": 'items.{"order": $$.id, "article": sku}' });
    expect(expressionAt(readMapping(to), ["lines", "article"])).toBe("items.(sku)");
  });

  test("reaches an outer list's item from an inner list", () => {
    const root = targetLike({ lines: [{ bits: [{ code: 0, of: "" }] }] });
    const to = draw(root, ["items.parts.code", "lines.bits.code"], ["items.sku", "lines.bits.of"]);
    expect(to).toEqual({ "lines[]": 'items.{"bits": $list(parts.{"code": code, "of": %.sku})}' });
    expect(describeLinks(to)).toContain("items.sku>lines.bits.of");
  });

  test("adds a field that is dropped on the output", () => {
    expect(draw(readMapping(undefined), ["id", ""], ["id", ""], ["customer", ""])).toEqual({
      id: "id",
      id_2: "id",
      customer: { name: "customer.name", mail: "customer.mail" },
    });
  });

  test("does not let a name that ends in brackets become a list", () => {
    expect(draw(targetLike({ "a[]": "" }), ["id", "a[]"])).toBe('{"a[]": id}');
  });
});

test("suggestions match names and synonyms, and skip what cannot be converted", () => {
  const example = {
    ID: 0,
    total: 0,
    customerName: "",
    buyer: { email: "" },
    lines: [{ quantity: 0 }],
    sku: "",
  };
  const root = targetLike(example);
  expect(writeMapping(connectAll(SOURCES, root, suggestLinks(SOURCES, root)))).toEqual({
    total: "total",
    customerName: "customer.name",
    buyer: { email: "customer.mail" },
    "lines[]": 'items.{"quantity": qty}',
  });
});

test("a general name is matched with an object's name, or with the only date", () => {
  const root = targetLike({ reference: "", buyer: "", date: "" });
  const suggested = (more: object) => {
    const order = { number: "20260314", customer: { name: "Ada" }, placed_at: "2026-03-14" };
    const sources = shapeOfSamples([{ ...order, ...more }]);
    return suggestLinks(sources, root).map(({ source }) => source.join("."));
  };
  expect(suggested({})).toEqual(["number", "customer.name", "placed_at"]);
  expect(suggested({ paid_at: "2026-03-15" })).toEqual(["number", "customer.name"]);
  expect(suggested({ client: "C-7" })).toEqual(["number", "client", "placed_at"]);
});

test("a schema's required fields are counted, also through recursive references", () => {
  const schema = {
    $ref: "#/$defs/order",
    $defs: {
      order: {
        required: ["id", "total"],
        properties: {
          total: { type: ["integer", "null"] },
          parent: { $ref: "#/$defs/order" },
          address: { required: ["city", "zip"] },
        },
      },
    },
  };
  const shape = shapeOfSchema(schema);
  const missing = (to: unknown, kept: string[] = []) =>
    checkRequired(withShape(readMapping(to), shape), new Set(kept)).missing.map((path) =>
      path.join("."),
    );
  expect([isJsonSchema(schema), isJsonSchema({ type: "order", properties: { a: 1 } })]).toEqual([
    true,
    false,
  ]);
  expect(findField(shape, ["total"])?.type).toBe("number");
  expect(missing({})).toEqual(["total", "id"]);
  expect(missing({ total: "1", address: { city: "c" } }, ["id"])).toEqual(["address.zip"]);
});

test("a renamed field keeps its position", () => {
  const to = { id: "number", name: "customer", city: "town" };
  const root = readMapping(to);
  const renamed = (change: object) => ({
    ...root,
    children: root.children.with(1, { ...root.children[1]!, name: "buyer", ...change }),
  });
  for (const edited of [renamed({}), renamed({ expression: "company" })]) {
    expect(Object.keys(updateMapping(to, edited) as object)).toEqual(["id", "buyer", "city"]);
  }
});
