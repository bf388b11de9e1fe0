/** A webhook receives a nested order, and the process sends it to a REST API in another shape. */

import type { Page } from "@playwright/test";
import { expect, expectAccessible } from "../fixtures";
import { checkSuggestions } from "../suggestions";
import { test } from "./newUser";
import type { NewUser } from "./newUser";

const SAMPLE = {
  order: {
    number: "A-1001",
    placed_at: "2026-03-14T09:30:00Z",
    customer: { name: "Ada Lovelace", address: { city: "Berlin", country: "DE" } },
    items: [
      { sku: "CUP-1", quantity: 2, price: 9.5 },
      { sku: "TEA-7", quantity: 1, price: 4.25 },
    ],
  },
};

/** Differs from the sample in every value. Its single item must stay a list. */
const ORDER = {
  order: {
    number: "B-2002",
    placed_at: "2026-11-05T16:45:00Z",
    customer: { name: "Émilie du Châtelet", address: { city: "Lyon", country: "FR" } },
    items: [{ sku: "POT-3", quantity: 3, price: 24.9 }],
  },
};

const MAPPED_ORDER = {
  reference: "B-2002",
  customer: "Émilie du Châtelet",
  country: "France",
  date: "05.11.2026",
  lines: [{ article: "POT-3", quantity: 3, price: 24.9 }],
};

const field = (page: Page, name: string) => page.getByLabel(name, { exact: true });

/** Copy the text that the topmost dialog shows under this name. */
async function copy(page: Page, user: NewUser, name: string): Promise<string> {
  await user.press(`Copy ${name}`);
  return page.getByRole("dialog").getByRole("group", { name, exact: true }).innerText();
}

/** Deploy the draft, and return the URL and the headers that its callers need. */
async function deploy(page: Page, user: NewUser) {
  await user.press("Deploy");
  await user.click(page.getByRole("dialog").getByRole("button", { name: "Deploy", exact: true }));
  const deployed = page.getByRole("dialog", { name: /is deployed/ });
  await user.click(deployed.getByRole("button", { name: "Create a token" }));
  const headers = { authorization: `Bearer ${await copy(page, user, "token")}` };
  return { url: await copy(page, user, "URL"), headers };
}

test.beforeEach(async ({ browserName, context }) => {
  test.slow();
  // Headless Chromium refuses what a desktop browser allows after a click.
  if (browserName === "chromium") await context.grantPermissions(["clipboard-write"]);
});

test(
  "a new user builds the order webhook from its template",
  { tag: "@firefox" },
  async ({ page, user, cluster, request, arrived }) => {
    await user.click(page.getByRole("link", { name: /Webhook to REST API/ }));
    await user.press("Next");
    await user.type(field(page, "Base URL"), `${cluster.systems}/api`);
    await user.type(field(page, "API key"), cluster.apiKey);
    await expectAccessible(page);
    await user.press("Create draft");
    const { url, headers } = await deploy(page, user);

    await expect(await request.post(url, { headers, data: ORDER })).toBeOK();
    expect(await arrived("orders")).toEqual([MAPPED_ORDER]);
    expect(user.clicks).toBeLessThanOrEqual(25);
    await expectAccessible(page);
  },
);

test("a new user builds the order webhook from nothing", async ({
  page,
  user,
  cluster,
  request,
  arrived,
}) => {
  const target = (name: RegExp) =>
    page.getByRole("tree", { name: "Target fields" }).getByRole("treeitem", { name });
  async function add(words: string, title: string) {
    await user.press("Add step");
    await user.type(field(page, "Search"), words);
    await expect(page.getByRole("menuitem").first()).toHaveAccessibleName(title);
    await page.keyboard.press("Enter");
  }

  await user.click(page.getByRole("link", { name: "Start with a blank process" }));
  await user.type(field(page, "Name"), "orders");
  await page.keyboard.press("Tab");
  await user.type(field(page, "Business key (optional)"), "order.number");
  await page.keyboard.press("Enter");

  await add("webhook", "Webhook");
  await user.press("Listen for a test call");
  await expect(await request.post(await copy(page, user, "test URL"), { data: SAMPLE })).toBeOK();
  await expect(page.getByRole("dialog")).toHaveCount(0);

  await add("map", "Map fields");
  await user.press("Open data mapper");
  await user.type(
    field(page, "New target fields"),
    "reference, customer, country, date, lines[].article, lines[].quantity, lines[].price",
  );
  await page.keyboard.press("Enter");
  await user.press("Suggest mappings");
  await expect(page.getByRole("button", { name: "Apply mapping" })).toBeDisabled();
  await checkSuggestions(page);
  await user.press("Accept 7 suggestions");
  await user.click(target(/^date/));
  await user.press("Date");
  await user.choose(field(page, "Output format"), "31.12.2026");
  await user.click(target(/^country/));
  await user.press("Lookup");
  await user.type(page.getByLabel("Row 1, key"), "DE\nGermany\nFR\nFrance");
  await user.press("Save table");
  await expect(page.getByLabel("Mapped document")).toContainText("Germany");
  await expectAccessible(page);
  await user.press("Apply mapping");

  await add("http", "HTTP request");
  await user.press("New connection");
  await user.type(field(page, "Base URL"), `${cluster.systems}/api`);
  await user.choose(field(page, "Sign-in method"), "API key");
  await user.type(field(page, "API key"), cluster.apiKey);
  await user.press("Save connection");
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await user.choose(field(page, "Method"), "POST");
  await user.type(page.getByRole("textbox", { name: "Path", exact: true }), "/orders");
  await expect(page.getByRole("group", { name: "Body" })).toBeVisible();
  await expect(field(page, "Encode path")).toHaveCount(0);
  await user.click(page.locator("[data-trigger]"));
  await user.type(
    page.getByRole("textbox", { name: "Which field identifies a request?" }),
    "order.number",
  );
  await user.press("Run each request once");
  const { url, headers } = await deploy(page, user);

  await expect(await request.post(url, { headers, data: ORDER })).toBeOK();
  expect(await arrived("orders")).toEqual([MAPPED_ORDER]);
  await user.click(page.getByRole("link", { name: "See executions" }));
  await expect(page.getByRole("row", { name: ORDER.order.number })).toContainText("Completed");
  expect(user.clicks).toBeLessThanOrEqual(43);
});
