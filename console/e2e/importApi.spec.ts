import { expect, showcase, test, unique } from "./fixtures";

const DESCRIPTION = `openapi: 3.0.3
info: {title: Shipping, version: "1"}
servers: [{url: "${showcase.targets}/shipping"}]
security: [{token: []}]
components: {securitySchemes: {token: {type: http, scheme: bearer}}}
paths:
  /shipments/{shipmentId}:
    put:
      operationId: book
      parameters: [{name: shipmentId, in: path, required: true, schema: {type: string}}]
      requestBody:
        content: {application/json: {schema: {properties: {number: {type: string}}}}}
      responses:
        "200":
          description: Booked
          content: {application/json: {schema: {properties: {booked: {type: string}}}}}
`;

test("an OpenAPI file becomes a deployed, mapped call", async ({ page, open, api }) => {
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const field = (name: string) => page.getByRole("textbox", { name, exact: true });
  const [name, environment] = [unique("carrier"), "sandbox"];
  const text = `molecule: 2\nprocess: ${name}\nsteps:\n  - {id: request, type: map}\n`;
  const sample = { origin: "order.json", documents: [{ value: { order: "A-1" } }] };
  const files = { [`processes/${name}.yaml`]: text };
  const draft = await api("POST", "/drafts", {
    environment,
    process: name,
    files,
    sample_data: { sample },
  });
  await open("admin", `/drafts/${draft.id}`);

  await button("Import API").click();
  await field("Name").fill(name);
  const file = { name: "api.yaml", mimeType: "text/yaml", buffer: Buffer.from(DESCRIPTION) };
  await page.getByRole("dialog").locator("input[type=file]").setInputFiles(file);
  await button("Done").click();

  await button("Add step").click();
  await field("Search").fill(`${name}.book`);
  await page.getByRole("menuitem", { name: `${name}: Book` }).click();
  await expect(field("Shipment ID")).toHaveText("${shipmentId}");
  await field("Shipment ID").press("ControlOrMeta+a");
  await page.keyboard.press("Delete");
  await page.keyboard.type("7");
  await page.locator('[data-step="request"]').click();
  await button("Open data mapper").click();
  await page.getByRole("treeitem", { name: /^order/ }).click();
  await page.getByRole("treeitem", { name: /^number/ }).click();
  await button("Apply mapping").click();

  await button("Deploy").click();
  await button("Set value").click();
  await page.getByLabel("Value", { exact: true }).fill("secret");
  await button("Save").click();
  await expect(button("Set value")).toBeHidden();
  await button("Deploy").click();

  await page.getByRole("link", { name: "View deployed" }).click();
  await expect(page.getByRole("heading", { name: "Active version" })).toBeVisible();
  await button("Run").click();
  await field("Input").fill('{"order": "A-2"}');
  await button("Run").click();
  await expect(page.locator(".page-heading")).toContainText("Completed");
  await page.getByRole("tab", { name: "Input and result" }).click();
  await page
    .getByRole("button", { name: /^Reveal/ })
    .last()
    .click();
  await expect(page.getByRole("main")).toContainText('"booked": "A-2"');

  await page.close();
  await api("DELETE", `/processes/${name}?environment=${environment}`);
  await api("DELETE", `/drafts/${draft.id}`);
});

test("a proposal names the steps that it changes, and applies once confirmed", async ({
  page,
  open,
  api,
}) => {
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const name = unique("carrier");
  const step = `{id: read, type: ${name}.listShipments, connection: ${name}}`;
  const files = { [`processes/${name}.yaml`]: `molecule: 2\nprocess: ${name}\nsteps: [${step}]\n` };
  const draft = await api("POST", "/drafts", { environment: "sandbox", process: name, files });
  const list = `  /shipments:
    get:
      operationId: listShipments
      parameters: [{name: page, in: query, schema: {type: integer}}]
      responses: {"200": {content: {application/json: {schema: {type: array}}}}}
`;
  const connector = async () =>
    (await api("GET", `/drafts/${draft.id}`)).files[`connectors/${name}.yaml`] ?? "";
  await open("admin", `/drafts/${draft.id}`);

  await button("Import API").click();
  await page.getByRole("textbox", { name: "Name", exact: true }).fill(name);
  const file = { name: "api.yaml", mimeType: "text/yaml", buffer: Buffer.from(DESCRIPTION + list) };
  await page.getByRole("dialog").locator("input[type=file]").setInputFiles(file);
  await expect(page.getByRole("dialog")).toContainText("step read outputs the items of all pages");
  await expect.poll(connector).toContain("listShipments");
  expect(await connector()).not.toContain("paging");
  await page.getByRole("checkbox", { name: /^listShipments: paging/ }).check();
  await button("Confirm selected").click();

  await expect(page.getByRole("dialog")).toContainText("Confirmed listShipments");
  await expect.poll(connector).toContain("paging: {by: page, parameter: page}");
  await page.close();
  await api("DELETE", `/drafts/${draft.id}`);
});
