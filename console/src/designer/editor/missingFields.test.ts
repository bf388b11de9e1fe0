import { expect, test } from "vitest";
import { parseProcess } from "@/process/model";
import type { Catalog } from "../forms/components";
import { missingFields } from "./missingFields";

const properties = { to: { "x-kind": "mapping" }, path: { "x-kind": "template" } };
const CATALOG = { items: [{ kind: "step", type: "t", fields: { properties } }] };
const INPUT = [
  { value: { id: 1, lines: [{ sku: "a" }], tags: [] } },
  { value: { note: null, lines: null } },
];

test.each([
  [{ to: { a: "id", b: "note", c: "tags.name", d: 'lines.{"s": sku}' } }, []],
  [{ to: { a: "$exists(gift)", b: "$sort(lines).{'s': sku}", c: "lines^(sku)" } }, []],
  [{ to: { a: { b: "$trim(name)" }, c: 'lines.{"s": code}' } }, ["name", "lines.code"]],
  [{ to: { a: "note.author.name", b: "nte.author", c: "id.name" } }, ["nte.author", "id.name"]],
  [{ to: { a: "$trigger.path.id", b: "$trigger.query.id" } }, ["$trigger.query.id"]],
  [{ path: "/orders/${number}/${id}", when: 'state = "new"' }, ["number", "state"]],
])("%j lacks %j", (settings, names) => {
  const process = parseProcess(JSON.stringify({ steps: [{ id: "s", type: "t", ...settings }] }));
  const problems = missingFields(
    process,
    CATALOG as unknown as Catalog,
    { s: INPUT },
    { path: { id: 1 } },
  );
  expect(problems.map(({ message }) => message.split("`")[1])).toEqual(names);
});
