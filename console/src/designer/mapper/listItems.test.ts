import { expect, test } from "vitest";
import { shapeOfSamples } from "../samples/shape";
import { findLinks } from "./edits";
import { countDropped, itemChoices, sharedKey, takeItem } from "./listItems";
import { readMapping, writeMapping } from "./mapping";
import { readStep } from "./mapStep";
import { findCollision } from "./structure";

const issue = (id: number, name = "ERP number") => ({
  id,
  custom_fields: [
    { id: 1, name: "Region", value: "north" },
    { id: 2, name, value: `E-${id}` },
  ],
});
const ISSUES = [issue(1), issue(2), { id: 3, custom_fields: [] }];

function pick(samples: unknown[], expression: string) {
  const [sources, root] = [shapeOfSamples(samples), readMapping({ erp_number: expression })];
  const link = findCollision(sources, root, findLinks(root))!;
  const choices = itemChoices(sources, root, link, samples);
  const picked = choices[0] ? takeItem(sources, root, link.target, choices[0]) : root;
  const remaining = findCollision(sources, picked, findLinks(picked));
  return { values: choices.map(({ value }) => value), to: writeMapping(picked), remaining };
}

test("the item whose name resembles the target is offered first", () => {
  expect(pick(ISSUES, "custom_fields.value")).toEqual({
    values: ["ERP number", "Region", 1, 2],
    to: { erp_number: 'custom_fields[name="ERP number"].value' },
    remaining: undefined,
  });
});

test("the item's name is escaped, and the rest of the expression stays", () => {
  expect(pick([issue(1, 'ERP "no" \\')], "$trim(custom_fields.value) & id").to).toEqual({
    erp_number: '$trim(custom_fields[name="ERP \\"no\\" \\\\"].value) & id',
  });
});

test("a field that repeats in a list, or never recurs, identifies no item", () => {
  const order = (id: number) => ({
    lines: [id, id + 1].map((n) => ({ id: n, unit: "kg", qty: 1 })),
  });
  expect(pick([order(1), order(3)], "lines.qty").values).toEqual([]);
});

test.each([
  [{ type: "sql.upsert", match: ["id"] }, ["id"]],
  [{ type: "sql.upsert", match: ["id", "FIELD"] }, undefined],
  [{ type: "sql.upsert", match: "no", values: { no: "id" } }, ["id"]],
  [{ type: "sql.upsert", match: "id", values: { id: "id & field" } }, undefined],
  [{ type: "http.request", method: "PUT", path: "/issues/${id}" }, ["id"]],
  [{ type: "redmine.issues.update", record_id: "${id}", values: { a: "${field}" } }, ["id"]],
  [{ type: "redmine.issues.update", record_id: "${field}", parent: "${id}" }, undefined],
  [{ type: "erp.lines.update", record_id: { order: "${id}", line: 1 } }, ["id"]],
  [{ type: "erp.lines.update", record_id: { order: "${id}", line: "${field}" } }, undefined],
  [{ type: "redmine.issues.create", parent: "${id}" }, undefined],
  [{ type: "odata.update", key: "${id}" }, ["id"]],
  [{ type: "sql.insert" }, undefined],
])("flattened items that go to %j share the key %j", (consumer, key) => {
  const to = { id: "id", field: "custom_fields.name" };
  expect(sharedKey(readStep({ to, flatten: "custom_fields" }), consumer)).toEqual(key);
  expect(sharedKey(readStep({ to }), consumer)).toBeUndefined();
});

test("documents with an empty or missing list are counted as dropped", () => {
  expect(countDropped([...ISSUES, { id: 4 }], ["custom_fields"])).toBe(2);
});
