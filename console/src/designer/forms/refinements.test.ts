import { expect, test } from "vitest";
import type { Component, FieldSchema, ImportedOperations } from "./components";
import { modesOf } from "./editors";
import { pagedList, pagingFields } from "./paging";
import { refine } from "./refinements";
import { fieldsOf } from "./sections";
import { matchByName, newColumns } from "./sql/columns";

function formOf(properties: Record<string, FieldSchema>, value: Record<string, unknown>) {
  return fieldsOf(refine({ type: "t", fields: { properties } } as Component, value).fields);
}

test("a field that does not apply is hidden unless it is set", () => {
  const properties = {
    auth: { default: "token" },
    user: { description: "For `auth: basic`: the user." },
  };
  const names = (value: object) => formOf(properties, { ...value }).map(({ name }) => name);
  expect([{}, { auth: "basic" }, { user: "a" }].map(names)).toEqual([
    ["auth"],
    ["auth", "user"],
    ["auth", "user"],
  ]);
  expect(formOf(properties, { auth: "basic" })[1]!.schema.description).toBe("The user.");
});

test.each([
  ["csv", "object"],
  ["x12", "yaml"],
  ["text", undefined],
])("the layout of %s has the editor %s", (format, editor) => {
  const layout = formOf({ format: {}, layout: { "x-kind": "layout" } }, { format })[1];
  expect(layout && modesOf(layout.schema, undefined)[0]!.editor.is).toBe(editor);
});

const LIST = { type: "array", items: { properties: { id: {} } } };

test.each([
  [{ page: {} }, { items: LIST }, { paginate: "page", paginate_items: "items" }],
  [{ page: { minimum: 0 } }, { items: LIST }, { paginate: "page", paginate_first: 0 }],
  [{ cursor: {} }, { data: LIST, next_cursor: {} }, { paginate_next: "next_cursor" }],
  [{ id: {} }, { lines: LIST }, { paginate: "link" }],
])("the inputs %j and the output %j are paged by %j", (inputs, properties, expected) => {
  const operation = {
    ...{ type: "a.list", effect: "pure", inputs, output: { properties } },
    fields: { properties: { paginate: {} } },
  } as unknown as ImportedOperations["items"][number];
  expect(pagingFields(pagedList(operation, {})!)).toMatchObject(expected);
});

test("headers become columns", () => {
  const headers = ["ID", "First Name", "first_name", "Größe (cm)", "2nd"];
  expect(matchByName(["id", "first_name", "age"], headers)).toEqual({
    id: "ID",
    first_name: "first_name",
  });
  expect(Object.keys(newColumns(headers))).toEqual([
    "ID",
    "first_name_2",
    "first_name",
    "grosse_cm",
    "_2nd",
  ]);
});
