/** A webhook receives an XML order, which is posted as nested JSON with OAuth2, or else filed. */

import { expect, expectAccessible } from "../fixtures";
import { test as base } from "./newUser";
import { startOAuthApi } from "./oauthApi";
import { errorLines } from "./systems";

const test = base.extend<{ erp: Awaited<ReturnType<typeof startOAuthApi>> }>({
  // eslint-disable-next-line no-empty-pattern -- Playwright requires the pattern.
  erp: async ({}, use) => {
    const erp = await startOAuthApi();
    await use(erp);
    erp.stop();
  },
});

type Line = [sku: string, quantity: number, price: string];

function order(number: string, ...lines: Line[]): string {
  const items = lines.map(
    ([sku, quantity, price]) =>
      `<Line><Sku>${sku}</Sku><Quantity>${quantity}</Quantity><Price currency="EUR">${price}</Price></Line>`,
  );
  return `<?xml version="1.0" encoding="UTF-8"?>
<Order xmlns="urn:example:orders" number="${number}">
  <Customer id="0042"><Name>Müller &amp; Co</Name>
    <Address><City>Dresden</City><PostalCode>01067</PostalCode></Address></Customer>
  <Lines>${items.join("")}</Lines>
</Order>`;
}

const TARGET_FIELDS =
  "number, customer.id, customer.name, customer.address.city, customer.address.postalCode, " +
  "lines[].sku, lines[].quantity, lines[].price, lines[].currency";
const XML = { "content-type": "application/xml" };

test("a new user posts XML orders as JSON, from a sample with one line", async ({
  page,
  context,
  user,
  cluster,
  request,
  erp,
}) => {
  test.slow();
  await context.grantPermissions(["clipboard-write"]);
  const field = (name: string) => page.getByLabel(name, { exact: true }).last();
  async function add(words: string, title: string) {
    await user.press("Add step");
    await user.type(field("Search"), words);
    await expect(page.getByRole("menuitem").first()).toHaveAccessibleName(title);
    await page.keyboard.press("Enter");
  }
  async function copy(name: string) {
    await user.press(`Copy ${name}`);
    return page.getByRole("dialog").getByRole("group", { name, exact: true }).innerText();
  }
  async function saveConnection() {
    await user.press("Save connection");
    await expect(page.getByRole("dialog")).toHaveCount(0);
  }

  await user.click(page.getByRole("link", { name: "Start with a blank process" }));
  await user.type(field("Name"), "orders");
  await page.keyboard.press("Enter");
  await add("webhook", "Webhook");
  await user.press("Listen for a test call");
  const sample = { headers: XML, data: order("PO-0", ["A-0", 1, "1.50"]) };
  await expect(await request.post(await copy("test URL"), sample)).toBeOK();
  await expect(page.getByRole("dialog")).toHaveCount(0);

  await add("map", "Map fields");
  await user.press("Parse XML");
  await user.press("Open data mapper");
  await expect(page.getByRole("checkbox", { name: "Lines/Line" })).toBeChecked();
  await user.type(field("New target fields"), TARGET_FIELDS);
  await page.keyboard.press("Enter");
  await user.press("Suggest mappings");
  await user.press("Accept 9 suggestions");
  for (const name of [/^quantity/, /^price/]) {
    await user.click(field("Target fields").getByRole("treeitem", { name }));
    await user.choose(field("Type"), "number");
  }
  await expect(field("Mapped document")).toContainText('"price": 1.5');
  await expectAccessible(page);
  await user.press("Apply mapping");

  await add("http", "HTTP request");
  await user.press("New connection");
  await user.type(field("Base URL"), erp.url);
  await user.choose(field("Sign-in method"), "OAuth2: client credentials");
  await user.type(field("Token URL"), `${erp.url}/token`);
  await user.type(field("Client ID"), erp.client);
  await user.type(field("Client secret"), erp.secret);
  await saveConnection();
  await user.choose(field("Method"), "POST");
  await user.type(page.getByRole("textbox", { name: "Path", exact: true }), "/orders");
  await user.press("Write failed documents to a file");
  await user.press("New connection");
  await user.type(field("Folder"), cluster.folder);
  await saveConnection();

  await user.click(page.locator("[data-trigger]"));
  await user.press("Requests have no such field");

  await user.press("Deploy");
  await user.click(page.getByRole("dialog").getByRole("button", { name: "Deploy", exact: true }));
  const deployed = page.getByRole("dialog", { name: /is deployed/ });
  await user.click(deployed.getByRole("button", { name: "Create a token" }));
  const headers = { ...XML, authorization: `Bearer ${await copy("token")}` };
  const url = await copy("URL");
  for (const data of [
    order("PO-1", ["A-2", 1, "120.00"]),
    order("PO-2", ["A-1", 2, "9.90"], ["00417", 10, "0.35"]),
    order("PO-3", ["A-1", 0, "9.90"]),
  ])
    await expect(await request.post(url, { headers, data })).toBeOK();

  const address = { city: "Dresden", postalCode: "01067" };
  const customer = { id: "0042", name: "Müller & Co", address };
  const currency = "EUR";
  expect(erp.orders).toEqual([
    { number: "PO-1", customer, lines: [{ sku: "A-2", quantity: 1, price: 120, currency }] },
    {
      number: "PO-2",
      customer,
      lines: [
        { sku: "A-1", quantity: 2, price: 9.9, currency },
        { sku: "00417", quantity: 10, price: 0.35, currency },
      ],
    },
  ]);
  const reports = errorLines(cluster.folder);
  expect(reports).toEqual([expect.stringContaining("PO-3")]);
  expect(reports[0]).toContain("must be positive");
  expect(user.clicks).toBeLessThanOrEqual(42);
});
