/** The scenes, in order: the failover comes last because it changes what other pages show. */

import type { Page } from "@playwright/test";
import { control, expect, visitPages } from "../e2e/fixtures";
import { prefixedDraft, runOrders } from "../e2e/jobs/skuTrap";
import { test } from "./camera";
import { DRAFT } from "./draft";

const DETAIL_PAGES = [
  "/processes/prod/fulfil-order",
  "/environments/prod",
  "/environments/prod-plants",
  "/sites/plant-lyon",
  "/at/plant-lyon",
  "/connections/prod/payments",
  "/tables/keys/prod/shipments",
  "/tables/lookup/prod/countries",
];

const slug = (text: string) =>
  text
    .toLowerCase()
    .match(/[a-z]+/g)!
    .join("-");
const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).last();

/** Capture each tab of the page, or the page itself if it has no tabs. */
async function captureTabs(page: Page, capture: (name: string) => Promise<void>, name: string) {
  await capture(name);
  for (const tab of (await page.getByRole("tab").all()).slice(1)) {
    await tab.click();
    await page.getByRole("tabpanel").last().scrollIntoViewIfNeeded();
    await capture(`${name}-${slug(await tab.innerText())}`);
  }
}

test("overview and environments", async ({ page, open, capture }) => {
  await open("admin", "/");
  await control("orders", { count: 20, delay_ms: 6_000 });
  await expect(page.getByText(/^[1-9]\d* of \d+ slots/)).toHaveCount(3);
  await capture("overview", ["light"]);
  await page.goto("/environments");
  await capture("environments", ["light"]);
});

test("sites", async ({ open, capture }) => {
  await open("admin", "/sites");
  await capture("sites", ["light"]);
});

test("execution", async ({ page, open, api, capture }) => {
  const { items } = await api("GET", "/executions?environment=prod&state=COMPLETED&q=SO-10412");
  await open("admin", `/executions/${items[0].id}`);
  await page.locator('[data-step="charge"]').click();
  await page.getByRole("button", { name: /^Reveal/ }).click();
  await button(page, "Zoom out").click({ clickCount: 2 });
  await capture("execution", ["light"]);
});

test("designer and mapper", async ({ page, open, api, capture }) => {
  const { id } = await api("POST", "/drafts", DRAFT);
  await open("admin", `/drafts/${id}`);
  await button(page, "YAML").click();
  await button(page, "Run draft").click();
  await expect(page.locator('[data-step="is-due/send"]')).toContainText("Done");
  await page.locator('[data-step="to-invoice"]').click();
  await expect(page.getByRole("region", { name: "Settings" })).toContainText("INV-10452");
  await button(page, "Fit to view").click();
  await capture("designer", ["light"]);
  await button(page, "Open data mapper").click();
  await expect(page.getByLabel("Mapped document")).toContainText("INV-10452");
  await capture("mapper", ["light"]);
});

test("replay", async ({ page, open, api, capture }) => {
  await runOrders((path, body) => api("POST", path, body), "dev", "/tmp/molecule-orders");
  await open("admin", `/drafts/${(await api("POST", "/drafts", prefixedDraft("dev"))).id}`);
  await button(page, "Deploy").click();
  const example = page.getByRole("dialog").getByRole("listitem").filter({ hasText: "SO-1008" });
  await example.getByRole("button", { name: "Reveal values" }).click();
  await expect(example).toContainText("EU-JAR");
  await capture("replay", ["light"]);
});

test("sign-in @all", async ({ page, capture }) => {
  await page.goto("/");
  await capture("sign-in");
});

test("navigation entries @all", async ({ page, open, capture }) => {
  await open("admin", "/");
  await visitPages(page, async (href) => {
    if (href !== "/") await captureTabs(page, capture, slug(href));
  });
});

test("detail pages @all", async ({ page, open, api, capture }) => {
  await open("admin", "/environments?tab=history");
  await page.locator('a[href^="/environments/changes/"]').first().click();
  await expect(page).toHaveURL(/changes/);
  await capture("environments-change");
  for (const path of DETAIL_PAGES) {
    await page.goto(path);
    await captureTabs(page, capture, slug(path));
  }
  for (const state of ["FAILED", "IN_DOUBT"]) {
    const { items } = await api("GET", `/executions?state=${state}`);
    await page.goto(`/executions/${items[0].id}`);
    await captureTabs(page, capture, slug(`execution ${state}`));
  }
});

test("failover", async ({ page, open, api, capture, expectedErrors }) => {
  expectedErrors.push(/status of 50[34].*\/api\/v1\//);
  await api("POST", "/cluster/transfer", { to: "n2" });
  await open("admin", "/cluster");
  await expect(page.getByRole("article", { name: "Node n2" })).toContainText("Leader");
  const { results } = await control("orders", { count: 54, delay_ms: 58_000 });
  // Once each payment is confirmed, the orders wait in a step that is safe to repeat.
  for (const { execution } of results) {
    await expect
      .poll(async () => (await api("GET", `/executions/${execution}/timeline`)).items)
      .toContainEqual(expect.objectContaining({ kind: "confirmed" }));
  }
  await control("kill/n2");
  await expect(
    page.getByRole("heading", { name: /n2 was lost, and its work moved/ }),
  ).toBeVisible();
  await expect(page.getByRole("img", { name: /moved from n2/ })).toHaveCount(2);
  await capture("cluster-failover", ["light", "dark"]);
  await page.getByRole("link", { name: "Failover report", exact: true }).click();
  await expect(page).toHaveURL(/reports/);
  await capture("cluster-report");
});
