import { readdirSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ImportedOperations } from "@/designer/forms/components";
import { TEMPLATES } from "@/templates/catalog";
import { listConnections } from "../../draft/connections";
import { fieldsAt } from "../../files";
import { listOperations, withOperation } from "./listOperations";
import { withLocalZone } from "./localZone";
import { businessKeys, keyOfField, templateFiles, withBusinessKey } from "./templateFiles";

const subject = { environment: "test", process: "2024", owner: "ada" };

test("the catalog lists every template folder", () => {
  const entries = readdirSync("src/templates", { withFileTypes: true });
  const folders = entries.filter((each) => each.isDirectory()).map(({ name }) => name);
  expect(TEMPLATES.map(({ id }) => id).sort()).toEqual(folders.sort());
});

test.each(TEMPLATES)("$id takes the new process's name and environment", ({ id }) => {
  const files = templateFiles(id, subject);
  expect(JSON.stringify(files)).not.toContain(id);
  expect(fieldsAt(files["processes/2024.yaml"])).toMatchObject({ process: "2024", owner: "ada" });
  const connections = listConnections(files, "test");
  expect(connections).not.toEqual([]);
  for (const { name, address, settings } of connections) {
    expect(files["processes/2024.yaml"]).toContain(`: ${name}\n`);
    expect(address).not.toEqual({});
    expect(settings.description).toBeTruthy();
  }
});

test("a template's schedule and its dates get the user's time zone", () => {
  vi.stubEnv("TZ", "America/Los_Angeles");
  onTestFinished(() => void vi.unstubAllEnvs());
  const files = withLocalZone(templateFiles("database-to-sftp", subject), "2024");
  expect(fieldsAt(files["processes/2024.yaml"])).toMatchObject({
    trigger: { cron: "0 6 * * *", zone: "America/Los_Angeles" },
    options: { track: { day: '$local_date($now(), "America/Los_Angeles")' } },
  });
  expect(fieldsAt(files["tests/2024.yaml"], ["cases", 0]).at).toBe("2026-01-01T20:00:00.000Z");
});

test("a business key is a single value, and replacing it keeps the other options", () => {
  const offered = businessKeys("order-webhook").map(({ expression }) => expression);
  expect(offered[0]).toBe("order.number");
  expect(offered).toContain("order.customer.name");
  expect(offered).not.toContain("order.items.sku");
  const key = keyOfField(["order", "po number"]);
  const files = withBusinessKey(templateFiles("database-copy", subject), "2024", key);
  expect(fieldsAt(files["processes/2024.yaml"], ["options"])).toEqual({
    overlap: "skip",
    track: { order_po_number: "order.`po number`" },
  });
});

const text = { type: "string" };
const list = {
  items: { properties: { id: text, tags: { items: text }, at: { properties: { city: text } } } },
};

function operation(inputs: object, output: object) {
  const fields = { properties: { paginate: {} } };
  const items = [{ type: "shop.list", summary: "", fields, inputs, output }];
  return listOperations({ items, schemas: {} } as unknown as ImportedOperations)[0];
}

test.each([
  [{ cursor: text }, { next_cursor: text }, { by: "cursor", next: ["next_cursor"] }],
  [{ page: { minimum: 0 } }, { next_page: text }, { by: "page", parameter: "page", first: 0 }],
  [{ skip: {} }, {}, { by: "offset", parameter: "skip" }],
  [{}, { links: { properties: { next: text } } }, { by: "next", next: ["links", "next"] }],
  [{ cursor: text }, {}, { by: "link" }],
])("paging is derived from the inputs %j and the fields %j", (inputs, fields, paging) => {
  expect(operation(inputs, { properties: { data: list, ...fields } })).toMatchObject({
    items: ["data"],
    paging,
  });
});

test("each field of an operation's items becomes a column", () => {
  expect(operation({}, { properties: { id: text } })).toBeUndefined();
  const choice = { operation: operation({}, list)!, inputs: {} };
  const files = withOperation(templateFiles("api-to-excel", subject), "2024", "shop", choice);
  expect(fieldsAt(files["processes/2024.yaml"], ["steps", 1, "to"])).toEqual({
    id: "id",
    tags: "$string(tags)",
    at_city: "at.city",
  });
});
