import type { Catalog } from "../src/designer/forms/components";
import { holdsSteps, modesOf } from "../src/designer/forms/editors";
import { componentSections } from "../src/designer/forms/sections";
import { findLinks } from "../src/designer/mapper/edits";
import { readMapping, withShape, writeMapping } from "../src/designer/mapper/mapping";
import type { Target } from "../src/designer/mapper/mapping";
import { writeStep } from "../src/designer/mapper/mapStep";
import { drawLink } from "../src/designer/mapper/suggest";
import { shapeOfSamples } from "../src/designer/samples/shape";
import { expect, expectAccessible, test, unique } from "./fixtures";
import { checkSuggestions } from "./suggestions";

const STEPS = `steps:
  - id: order
    type: map
    to:
      number: id # from the shop
  - id: check
    type: validate
    schema:
      required: [number, total, lines]
      properties:
        total: {type: number}
        lines: {items: {required: [article], properties: {quantity: {type: number}}}}
  - {id: send, type: http.request, connection: crm, path: /orders, method: POST}
`;
const ORDER = {
  id: "A-1",
  "grand total": "59.97",
  items: [{ code: "X-1", qty: "3" }],
  shop: "Berlin",
};

const draftTest = test.extend<{ draft: void }>({
  draft: [
    async ({ api, open, page }, use) => {
      const process = unique("map");
      const files = { [`processes/${process}.yaml`]: `molecule: 2\nprocess: ${process}\n${STEPS}` };
      const { id } = await api("POST", "/drafts", { environment: "dev", process, files });
      await open("designer", `/drafts/${id}`);
      await use();
      await page.close();
      await api("DELETE", `/drafts/${id}`);
    },
    { auto: true },
  ],
});

draftTest(
  "maps a sample by suggestion, drag, click and keyboard, and edits a form",
  async ({ page }) => {
    const button = (name: string) => page.getByRole("button", { name, exact: true });
    const tree = (side: string) => page.getByRole("tree", { name: `${side} fields` });
    const field = (side: string, name: string) =>
      tree(side).getByRole("treeitem", { name: new RegExp(`^${name}\\b`) });
    const press = async (...keys: string[]) => {
      for (const key of keys) await page.keyboard.press(key);
    };
    const yaml = page.getByRole("textbox", { name: "Process YAML" });

    await button("YAML").click();
    await page.locator('[data-step="order"]').click();
    await button("Open data mapper").click();
    const mapper = page.getByRole("dialog", { name: "Map data" });
    await mapper.getByRole("button", { name: "Sample data" }).click();
    await page
      .getByRole("dialog", { name: "Sample data" })
      .locator("input[type=file]")
      .setInputFiles({
        name: "order.json",
        mimeType: "application/json",
        buffer: Buffer.from(JSON.stringify(ORDER)),
      });
    await expect(field("Target", "number")).toContainText('"A-1"');
    await expect(button("2 of 3 required fields unmapped")).toBeVisible();

    await button("Suggest mappings").click();
    await expect(button("Accept 0 suggestions")).toBeDisabled();
    await checkSuggestions(page);
    await button("Accept 1 suggestion").click();
    await field("Source", "code").dragTo(field("Target", "article"));
    await field("Source", "grand total").click();
    await field("Target", "total").click();
    await button("Add field").click();
    await page.keyboard.type("origin");
    await tree("Source").focus();
    await press("End", "Enter", "End", "Enter");
    await expect(mapper).toContainText("3 of 3 required fields mapped");
    await expect(page.getByLabel("Mapped document")).toContainText('"origin": "Berlin"');
    expect(JSON.parse(await page.getByLabel("Mapped document").innerText())).toEqual({
      number: "A-1",
      total: 59.97,
      lines: [{ article: "X-1", quantity: 3 }],
      origin: "Berlin",
    });
    await expectAccessible(page);
    await button("Apply mapping").click();
    await expect(yaml).toContainText("number: id # from the shop");
    await expect(yaml).toContainText("lines.quantity: number");
    await expect(yaml).toContainText('items.{"quantity": qty, "article": code}');

    await page.locator('[data-step="send"]').click();
    const settings = page.getByRole("region", { name: "Settings" });
    // `clear` selects through the DOM, which CodeMirror may undo when it gets the focus.
    await settings.getByRole("textbox", { name: "Path", exact: true }).press("ControlOrMeta+a");
    await page.keyboard.type("/orders/${$lowercase('A-2')}");
    await expect(settings).toContainText('"/orders/a-2"');
    await expect(yaml).toContainText(`path: "/orders/\${$lowercase('A-2')}", method: POST}`);
    await expectAccessible(page);
  },
);

test("every component yields a form, with YAML only for free-form fields", async ({ api }) => {
  const catalog: Catalog = await api("GET", "/components");
  expect(catalog.items.length).toBeGreaterThan(50);
  for (const component of catalog.items) {
    const fields = componentSections(catalog, component, {}, []).flatMap((each) => each.fields);
    const shown = fields.map(({ name }) => name);
    const missing = Object.entries(component.fields.properties ?? {})
      .filter(([name, schema]) => !shown.includes(name) && !holdsSteps(schema))
      .map(([name]) => name);
    const asYaml = fields
      .filter(({ schema }) => modesOf(schema, undefined)[0]?.editor.is === "yaml")
      .filter(({ schema }) => !["any", "layout", "schema"].includes(schema["x-kind"] ?? ""));
    expect({ missing: missing.sort(), asYaml }, component.type).toEqual({
      missing: component.addresses.toSorted(),
      asYaml: [],
    });
  }
});

test("the runtime evaluates what the mapper writes for odd names and nested lists", async ({
  api,
}) => {
  const odd = { "first name": 1, "a.b": 2, "x`y": 3, größe: 4, and: 5, 'q"\\': 6, $ref: 7, "": 8 };
  const document = {
    ...odd,
    "the lines": [{ ...odd, "a b": [{ "c`d": [1] }] }],
    one: { "n[]": 9 },
  };
  const sources = shapeOfSamples([document]);
  const evaluate = async (root: Target) =>
    (await api("POST", "/expressions/evaluate", { document, map: writeStep({}, root) })).map;

  const [copy] = drawLink(sources, readMapping(undefined), { source: [], target: [] });
  expect(await evaluate(copy)).toMatchObject({ error: null, value: document });
  expect(findLinks(readMapping(writeMapping(copy)))).toEqual(findLinks(copy));

  const links = [
    { source: ["the lines", "a b", "c`d"], target: ["rows", "cells", "inner"] },
    { source: ["the lines", "a.b"], target: ["rows", "cells", "middle"] },
    { source: ["x`y"], target: ["rows", "cells", "outer"] },
  ];
  const example = { rows: [{ cells: [{ inner: [""], middle: 0, outer: "" }] }] };
  const root = links.reduce(
    (tree, link) => drawLink(sources, tree, link)[0],
    withShape(readMapping(undefined), shapeOfSamples([example])),
  );
  expect(await evaluate(root)).toEqual({
    outcome: "value",
    error: null,
    value: { rows: [{ cells: [{ inner: ["1"], middle: 2, outer: "3" }] }] },
  });
});

test("a target list reads the outer items of an input that is a list", async ({ api }) => {
  const document = [
    { id: 1, lines: [{ sku: "A" }, { sku: "B" }] },
    { id: 2, lines: [{ sku: "C" }] },
  ];
  const value = {
    rows: [
      { id: 1, sku: "A" },
      { id: 1, sku: "B" },
      { id: 2, sku: "C" },
    ],
  };
  const root = [["id"], ["lines", "sku"]].reduce(
    (tree, source) =>
      drawLink(shapeOfSamples([document]), tree, { source, target: ["rows", source.at(-1)!] })[0],
    withShape(readMapping(undefined), shapeOfSamples([value])),
  );
  const { map } = await api("POST", "/expressions/evaluate", {
    document,
    map: writeStep({}, root),
  });
  expect(map).toMatchObject({ error: null, value });
});

test("groups rows into a schema's lists, and flattens them again", async ({ api, open, page }) => {
  const process = unique("nest");
  const rows = [
    { id: 1, order_id: 10, sku: "A", price: "9.90" },
    { id: 2, order_id: null, sku: null, price: null },
    { id: 1, order_id: 10, sku: "B", price: "1" },
    { id: 1, order_id: 11, sku: null, price: null },
  ];
  const files = {
    [`processes/${process}.yaml`]: `molecule: 2\nprocess: ${process}\nsteps:
  - {id: nest, type: map}
  - {id: flat, type: map}`,
    "schemas/buyer.yaml": `fields: {id: integer, orders: {items: Order}}
types: {Order: {fields: {id: integer, lines: {items: {fields: {sku: text, price: decimal}}}}}}`,
  };
  const sample_data = { sample: { origin: "Rows", documents: rows.map((value) => ({ value })) } };
  const { id } = await api("POST", "/drafts", { environment: "dev", process, files, sample_data });
  const press = async (...names: string[]) => {
    for (const name of names) await page.getByRole("button", { name, exact: true }).click();
  };
  const result = expect.poll(async () =>
    JSON.parse(await page.getByLabel("Mapped document").innerText()),
  );

  await open("admin", `/drafts/${id}?step=nest`);
  await press("Open data mapper", "Import fields");
  await page.getByRole("combobox", { name: "Output schema" }).last().fill("buyer");
  await page.keyboard.press("Tab");
  await press("Done");
  await expect(page.getByRole("tree", { name: "Target fields" })).toContainText("price");
  await press("Suggest mappings", "Accept 4 suggestions", "Group rows");
  const lines = [
    { sku: "A", price: 9.9 },
    { sku: "B", price: 1 },
  ];
  await result.toEqual({
    id: 1,
    orders: [
      { id: 10, lines },
      { id: 11, lines: [] },
    ],
  });
  await press("Apply mapping");

  await page.locator('[data-step="flat"]').click();
  await press("Open data mapper");
  await expect(page.getByRole("tree", { name: "Source fields" })).toContainText("9.9");
  await expect(page.getByRole("tree", { name: "Source fields" })).not.toContainText("order_id");
  await page.getByLabel("New target fields").fill("order_id, sku");
  await page.keyboard.press("Enter");
  await press("Suggest mappings", "Accept 2 suggestions");
  await expect(page.getByRole("dialog")).toContainText("expected a single value, got a list");
  await press("Flatten lines");
  await result.toEqual([
    { order_id: 10, sku: "A" },
    { order_id: 10, sku: "B" },
  ]);
  await page.close();
  await api("DELETE", `/drafts/${id}`);
});
