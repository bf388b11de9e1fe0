/** Set up the order-to-cash template, and check what is deployed. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, expectAccessible } from "../fixtures";
import { capture } from "./fleet";
import { test } from "./newUser";
import { field } from "./systems";

const SECRET = "a-test-only-key";
const SHOP = "/wp-json/wc/v3";
const rate = (id: number, country: string, name: string, percent: string) => ({
  ...{ id, country, name, rate: percent },
  ...{ state: "", priority: 1, class: "standard" },
});
const tax = (id: number, name: string, amount: number) => ({
  ...{ id, name, amount },
  amount_type: "percent",
});
const LISTS: Record<string, object[]> = {
  [`${SHOP}/taxes`]: [
    rate(1, "DE", "MwSt", "19.0000"),
    rate(2, "DE", "Ermäßigt", "7.0000"),
    rate(3, "CH", "", "8.1000"),
  ],
  [`${SHOP}/payment_gateways`]: [
    { id: "bacs", title: "Bank transfer", enabled: true },
    { id: "cheque", title: "Check", enabled: false },
  ],
  "/json/2/account.tax/search_read": [
    tax(1, "VAT 19%", 19),
    tax(2, "Food, 7%", 7),
    tax(3, "Books 7%", 7),
  ],
  "/json/2/account.journal/search_read": [
    { id: 1, code: "BNK1", name: "Bank" },
    { id: 2, code: "CSH1", name: "Cash" },
  ],
};

/** Start one mock for WooCommerce and Odoo. Each list has one page, and any other list is empty. */
async function startApplications() {
  const logins = [`Bearer ${SECRET}`, `Basic ${btoa(`ck_1:${SECRET}`)}`];
  const requests: URL[] = [];
  const server = createServer(async (request, response) => {
    const url = new URL(request.url!, "http://127.0.0.1");
    const body = JSON.parse(Buffer.concat(await request.toArray()).toString() || "{}");
    const isLater =
      Number(body.offset ?? url.searchParams.get("offset")) > 0 ||
      body.domain?.some(([name]: string[]) => name === "id");
    const list = isLater ? [] : (LISTS[url.pathname] ?? []);
    requests.push(url);
    response
      .writeHead(logins.includes(request.headers.authorization!) ? 200 : 401, {
        "content-type": "application/json",
      })
      .end(JSON.stringify(url.pathname.endsWith("_get") ? {} : list));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requests };
}

test.describe.configure({ timeout: 400_000 });

test("a new user connects a shop with an ERP", async ({ page, user, admin: { api, apply } }) => {
  const { url, requests } = await startApplications();
  const dialog = page.getByRole("dialog");
  const review = page.getByRole("button", { name: "Review and deploy" });
  const row = (name: string) => page.getByRole("row").filter({ hasText: name });
  const exported = async () => (await api("/environments/dev/files")).files;
  apply({
    "processes/other.yaml":
      "molecule: 2\nprocess: other\nowner: a\nsteps: [{id: a, type: log, message: a}]\n",
    "environments/dev.yaml": "environment: dev\nvalues: {region: north}\n",
  });

  await page.goto("/processes");
  await user.press("New process");
  await user.click(dialog.getByText("Shop and ERP"));
  await capture(page, "o2c-template");
  await user.press("Next");
  await user.choose(field(page, "Shop"), "WooCommerce");
  await user.choose(field(page, "ERP"), "Odoo");
  await capture(page, "o2c-choices");

  await user.press("Sign in to WooCommerce");
  await user.type(field(dialog, "Address"), url);
  await user.type(field(dialog, "Consumer key"), "ck_1");
  await user.type(field(dialog, "Consumer secret"), SECRET);
  await page.keyboard.press("Escape");
  await user.press("Keep editing");
  await capture(page, "o2c-sign-in");
  await user.press("Test and save");
  await expect(dialog).toHaveCount(0);
  await user.press("Sign in to Odoo");
  await user.type(field(dialog, "Address"), url);
  await user.type(field(dialog, "Database"), "erp");
  await user.type(field(dialog, "API key"), SECRET);
  await user.press("Test and save");

  await expect(row("DE-MWST-1 19%")).toContainText("Proposed", { timeout: 60_000 });
  await expect(row("DE-ERMäßIGT-1 7%")).toContainText("2 have this percentage");
  await expect(row("bacs")).toContainText("Not paired");
  await expect(row("cheque")).toHaveCount(0);
  await expect(review).toBeDisabled();
  await user.choose(field(page, "CH-TAX-1 8.1% in Odoo"), "VAT 19% (19%)");
  await expect(row("CH-TAX-1 8.1%")).toContainText("The percentages differ");
  await capture(page, "o2c-pairs");
  await user.choose(field(page, "CH-TAX-1 8.1% in Odoo"), "Choose…");
  await user.choose(field(page, "DE-ERMäßIGT-1 7% in Odoo"), "Food, 7% (7%)");
  await user.click(field(page, "I have checked the taxes"));
  await user.choose(field(page, "bacs in Odoo"), "BNK1 (Bank)");
  await user.press("Add a payment method");
  await user.type(field(page, "WooCommerce payment method in added row 1"), "cod");
  await user.choose(field(page, "cod in Odoo"), "CSH1 (Cash)");
  await field(page, "First day").fill("2026-03-01");

  await page.reload();
  await page.getByRole("link", { name: "Overview" }).click();
  await page.goBack();
  await expect(field(page, "I have checked the taxes")).toBeChecked({ timeout: 60_000 });
  await user.click(field(page, "I have checked the payment methods"));
  expect(await page.evaluate(() => JSON.stringify(localStorage))).not.toContain(SECRET);
  await expectAccessible(page);
  await capture(page, "o2c-start");
  await user.click(review);
  await expect(dialog).toContainText("The first run overwrites the prices and stock");
  await expect(dialog).toContainText("take-orders", { timeout: 120_000 });
  await capture(page, "o2c-review");
  const applies: string[] = [];
  page.on("request", (each) => each.url().includes("/apply?") && applies.push(each.url()));
  await dialog.getByRole("button", { name: "Deploy", exact: true }).dblclick();
  await expect(page.getByRole("link", { name: "take-orders" })).toBeVisible({ timeout: 120_000 });
  await capture(page, "o2c-deployed");

  expect(applies).toHaveLength(1);
  const { items } = await api("/processes?environment=dev");
  expect(
    Object.fromEntries(items.map((x: Record<string, string>) => [x.process, x.trigger_on])),
  ).toEqual({
    "check-totals": true,
    other: false,
    "publish-products": true,
    "report-deliveries": true,
    "take-orders": true,
  });
  const files = await exported();
  expect(files["tables/taxes.csv"]).toBe(
    'shop_rate,erp_tax\nDE-MWST-1 19%,VAT 19%\nDE-ERMäßIGT-1 7%,"Food, 7%"\n',
  );
  expect(files["tables/payment-methods.csv"]).toBe(
    "shop_method,erp_journal\nbacs,BNK1\ncod,CSH1\n",
  );
  expect(files["environments/dev.yaml"]).toContain("region: north");
  const { execution } = await api("/executions", { environment: "dev", process: "take-orders" });
  await expect
    .poll(async () => (await api(`/executions/${execution}`)).state, { timeout: 90_000 })
    .toBe("COMPLETED");
  const orders = requests.find(({ pathname }) => pathname === `${SHOP}/orders`);
  expect(orders?.searchParams.get("after")).toBe("2026-02-28T23:59:59");

  await user.click(page.getByRole("link", { name: "Change the payment methods" }));
  await user.press("Edit rows");
  await user.type(field(dialog, "Row 2, erp_journal"), "BNK1");
  await user.press("Review and deploy");
  await expect(dialog).toContainText("take-orders", { timeout: 120_000 });
  const deploy = dialog.getByRole("button", { name: "Deploy", exact: true });
  await expect(deploy).toBeEnabled({ timeout: 120_000 }); // The replay comes first.
  await user.click(deploy);
  await expect(dialog).toHaveCount(0, { timeout: 120_000 });
  expect((await exported())["tables/payment-methods.csv"]).toContain("cod,BNK1");
});
