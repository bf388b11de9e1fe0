import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { expect, expectAccessible, test, unique } from "./fixtures";

const PROCESS = `molecule: 2
process: copy
steps:
  - { id: list, type: http.paginate, connection: shop, path: /items, by: page }
  - { id: save, type: http.request, connection: shop, method: POST, path: /copies }
  - { id: unfinished, type: map }
`;

test("a draft reads for real, and writes only what was confirmed", async ({ page, open, api }) => {
  const written: string[] = [];
  const shop = createServer(async (request, response) => {
    if (request.method === "POST") written.push(await text(request));
    const items = request.url?.endsWith("page=1") ? [{ sku: "CUP-1" }, { sku: "JUG-2" }] : [];
    response.setHeader("content-type", "application/json").end(JSON.stringify(items));
  }).listen(0, "127.0.0.1");
  shop.unref();
  await once(shop, "listening");
  const address = `http://127.0.0.1:${(shop.address() as AddressInfo).port}`;
  const environment = unique("lab");
  const button = (name: string) => page.getByRole("button", { name, exact: true });

  await open("admin", "/environments");
  await button("New environment").click();
  await page.getByRole("dialog").getByLabel("Name").fill(environment);
  await button("Create environment").click();
  await page
    .getByRole("link", { name: new RegExp(`^${environment}`) })
    .first()
    .click();
  await expect(page.getByRole("switch", { name: "Allow writes from drafts" })).toBeChecked();
  await expectAccessible(page);

  const files = {
    "processes/copy.yaml": PROCESS,
    "connections/shop.yaml": "connection: shop\nconnector: http\n",
    [`environments/${environment}.yaml`]: JSON.stringify({
      environment,
      connections: { shop: { base_url: address } },
    }),
  };
  const { id } = await api("POST", "/drafts", { environment, process: "copy", files });
  await page.goto(`/drafts/${id}`);
  await page.locator('[data-step="list"]').click();
  await button("Run this step").click();
  await expect(page.getByRole("table", { name: "Output" })).toContainText("JUG-2");

  await page.locator('[data-step="save"]').click();
  await button("Run this step").click();
  await expect(page.getByRole("dialog")).toContainText(`POST ${address}/copies`);
  await expectAccessible(page);
  const shown = await page.getByRole("group", { name: "Content" }).textContent();
  expect(written).toEqual([]);
  await button("Send request").click();
  await expect(page.getByText("Sent 1 real request")).toBeVisible();
  expect(written).toEqual([shown]);

  await expect
    .poll(async () => Object.keys((await api("GET", `/drafts/${id}`)).sample_data.answers ?? {}))
    .toEqual(["list", "save"]);
  await page.reload();
  // The canvas moves when the Data pane appears.
  await expect(page.getByRole("heading", { name: "Data", exact: true })).toBeVisible();
  await page.locator('[data-step="unfinished"]').click();
  await button("Open data mapper").click();
  await expect(page.getByRole("treeitem", { name: /^sku/ })).toContainText("CUP-1");
  await api("DELETE", `/drafts/${id}`);
  shop.close();
});
