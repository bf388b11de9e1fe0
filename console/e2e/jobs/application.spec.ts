/** Start from an application: find it, sign in, and move its records. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "@playwright/test";
import { expect, expectAccessible } from "../fixtures";
import { CLIENT_SECRET, startProvider } from "../oauthProvider";
import { test } from "./newUser";
import type { NewUser } from "./newUser";
import { enterDatabase, field, runSql } from "./systems";

const KEY = "a-test-only-key";
const CLICKS_MAX = 20;
const ISSUES = Array.from({ length: 230 }, (_, index) => ({
  id: index + 1,
  subject: `Issue ${index + 1}`,
  project: { id: 1, name: "Shop" },
  status: index % 3 ? { id: 1, name: "New" } : { id: 5, name: "Closed" },
  updated_on: "2026-03-01T09:00:00Z",
}));

/** Start a mock of Redmine, which caps its pages and lists only open issues by default. */
async function startRedmine() {
  const server = createServer((request, response) => {
    const { pathname, searchParams: query } = new URL(request.url!, "http://127.0.0.1");
    const send = (status: number, body: unknown) =>
      void response
        .writeHead(status, { "content-type": "application/json" })
        .end(JSON.stringify(body));
    if (request.headers["x-redmine-api-key"] !== KEY) return send(401, {});
    if (pathname === "/users/current.json") return send(200, { user: { id: 1 } });
    const one = ISSUES.find(({ id }) => pathname === `/issues/${id}.json`);
    if (one) return send(200, { issue: one });
    if (pathname !== "/issues.json") return send(404, {});
    const all = ISSUES.filter(({ status }) => query.get("status_id") === "*" || status.id === 1);
    const offset = Number(query.get("offset"));
    const limit = Math.min(Number(query.get("limit") ?? 25), 100);
    send(200, {
      issues: all.slice(offset, offset + limit),
      total_count: all.length,
      offset,
      limit,
    });
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function startDraft(page: Page, user: NewUser) {
  await user.click(page.getByRole("link", { name: "Start with a blank process" }));
  await user.type(field(page, "Name"), "issues");
  await user.press("Create draft");
}

async function search(page: Page, user: NewUser, words: string) {
  await user.press("Add step");
  await user.type(page.getByRole("textbox", { name: "Search" }), words);
}

test.describe.configure({ timeout: 240_000 });

test("a new user loads an application's records into a table", async ({ page, user, cluster }) => {
  const url = await startRedmine();
  const settings = page.getByRole("region", { name: "Settings" });
  const dialog = page.getByRole("dialog");

  await startDraft(page, user);
  await search(page, user, "redmine");
  await expect(page.getByRole("menuitem", { name: "Redmine: List issues" })).toBeVisible();
  await user.click(page.getByRole("menuitem", { name: "Redmine: List issues" }));
  await user.type(field(page, "Address"), url);
  await user.type(field(page, "API access key"), KEY);
  await expect(dialog.last()).toContainText("enable the REST web service");
  await expectAccessible(page);
  await user.press("Test and save");
  await expect(dialog).toHaveCount(0);
  await expect(settings.getByRole("combobox", { name: "Connection" })).toHaveValue(
    "issues-redmine",
  );

  await search(page, user, "postgres");
  await user.click(page.getByRole("menuitem", { name: "Database: Insert or update rows" }));
  await user.press("New connection");
  await enterDatabase(user, dialog, cluster);
  await expect(dialog).not.toContainText("Oracle only");
  await user.press("Save connection");
  await expect(dialog).toHaveCount(0);
  await user.type(settings.getByRole("combobox", { name: "Table" }), "issues");
  await user.press("Create it from the data");

  await user.press("Deploy");
  await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
  await expect(dialog).toContainText("issues is deployed", { timeout: 60_000 });
  await user.press("Run");
  await expect(dialog.last()).not.toContainText("issues is deployed");
  await user.press("Run");
  await expect(page.locator(".page-heading")).toContainText("Completed", { timeout: 60_000 });
  expect(
    await runSql(cluster, "SELECT id, subject, status->>'name' FROM issues ORDER BY id"),
  ).toEqual(ISSUES.map(({ id, subject, status }) => [id, subject, status.name]));
  expect(user.clicks).toBeLessThanOrEqual(CLICKS_MAX);
});

test("an application's record types are offered throughout the designer", async ({
  page,
  user,
}) => {
  const url = await startRedmine();
  const settings = page.getByRole("region", { name: "Settings" });
  const dialog = page.getByRole("dialog");

  await startDraft(page, user);
  await search(page, user, "nosuchapplication");
  await user.press("Import its API description");
  await expect(dialog).toContainText("Import an API");
  await user.press("Cancel");

  await user.press("Connections");
  await user.press("Add connection");
  await user.type(field(dialog, "Find your application or system"), "redm");
  await user.press("Redmine");
  await user.type(field(dialog, "Address"), url);
  await user.type(field(dialog, "API access key"), "a-wrong-key");
  await user.press("Test and save");
  await expect(dialog).toContainText("The test failed");
  await user.type(field(dialog, "API access key"), KEY);
  await user.press("Test and save");
  await expect(dialog.getByRole("cell", { name: url })).toBeVisible();
  await user.press("Done");

  await search(page, user, "redmine create issue");
  await user.click(page.getByRole("menuitem", { name: "Redmine: Create issues" }));
  const manual = await settings.getByRole("link", { name: "Manual" }).getAttribute("href");
  expect(manual).toBe("/docs/applications/redmine.md");
  await user.press("Add a step at the start");
  await user.type(page.getByRole("textbox", { name: "Search" }), "map");
  await user.click(page.getByRole("menuitem").first());
  await user.press("Open data mapper");
  await expect(dialog).toContainText("due_date");
  await expect(dialog).not.toContainText("created_on");
  await page.keyboard.press("Escape");

  await search(page, user, "sync");
  await user.click(page.getByRole("menuitem").first());
  await settings.getByRole("combobox", { name: "Source" }).fill("issues-redmine");
  await page.keyboard.press("Tab");
  await settings.getByRole("combobox", { name: "Target" }).fill("issues-redmine");
  await page.keyboard.press("Tab");
  await user.press("Set up records and fields");
  await user.choose(field(dialog, "Record type").first(), "Redmine: Issues");
  await expect(dialog.getByRole("group", { name: "Source" })).toContainText(/Found \d+ fields/);
  await expect(dialog.getByRole("alert")).toHaveCount(0);
});

test("an untested application says so, offers its webhooks, and signs in with OAuth2", async ({
  page,
  user,
}) => {
  const { server, url } = await startProvider();
  server.unref();
  const settings = page.getByRole("region", { name: "Settings" });
  const dialog = page.getByRole("dialog").last();
  // The mock takes the place of the vendor's servers.
  await page.route("**/connectors/add", async (route) => {
    const added = await (await route.fetch()).json();
    const urls = {
      base_url: url,
      token_url: `${url}/token`,
      authorization_url: `${url}/authorize`,
    };
    await route.fulfill({ json: { ...added, addresses: { ...added.addresses, ...urls } } });
  });

  await startDraft(page, user);
  await search(page, user, "shopify webhook");
  const orders = page.getByRole("menuitem", { name: "Shopify webhook: Orders" });
  await expect(orders).toContainText("Not yet tested against the real Shopify");
  await user.click(orders);
  await expect(settings).toContainText("Shopify authenticates its calls");
  await user.press("New connection");
  await user.type(field(dialog, "Key"), "a-test-only-secret");
  await user.press("Save connection");
  await expect(settings.getByRole("combobox", { name: /^Connection/ })).toHaveValue("issues-data");

  await search(page, user, "xero");
  await user.click(page.getByRole("menuitem", { name: "Xero", exact: true }));
  await expect(dialog).toContainText("Not yet tested against the real Xero");
  await user.type(field(dialog, "Client ID"), "console");
  await user.type(field(dialog, "Client secret"), CLIENT_SECRET);
  await user.press("Connect");
  await expect(page.getByText("Connected", { exact: true })).toBeVisible();
  await user.press("Test and save");
  await user.click(page.getByRole("menuitem", { name: "Xero: List contacts" }));
  await expect(settings.getByRole("combobox", { name: "Connection" })).toHaveValue("issues-xero");
  await expect(page.getByRole("button", { name: /\d+ errors?/ })).toHaveCount(0);
});

test("a draft's own profile asks its questions", async ({ page, user, cluster, request }) => {
  const url = await startRedmine();
  const dialog = page.getByRole("dialog");
  const files = {
    "processes/desk.yaml": "molecule: 2\nprocess: desk\nsteps: []\n",
    "connectors/desk.yaml": `protocol: http
title: Help desk
connection:
  ask: {address: {title: Desk address}}
  credentials: {key: {title: Desk key}}
  options: {auth: {type: api_key, header: X-Redmine-API-Key}, test: /users/current.json}
  environment: {base_url: "{address}", credential: "{key}"}
records: {tickets: {list: /issues.json, items: issues, by: offset}}
`,
  };
  const draft = await request.post(`${cluster.url}/api/v1/drafts`, {
    headers: { authorization: `Bearer ${cluster.adminToken}` },
    data: { environment: "dev", process: "desk", files },
  });
  await page.goto(`/drafts/${(await draft.json()).id}`);
  await user.press("Connections");
  await user.press("Add connection");
  await user.type(field(dialog, "Find your application or system"), "help desk");
  await user.press("Help desk");
  await user.type(field(dialog, "Desk address"), url);
  await user.type(field(dialog, "Desk key"), KEY);
  await user.press("Test and save");
  await expect(dialog.getByRole("cell", { name: url })).toBeVisible();
});

test("a template starts from an application's records", async ({ page, user, cluster }) => {
  const url = await startRedmine();
  await page.goto("/processes");
  await user.press("New process");
  await page.getByText("Paged API to database").click();
  await user.press("Next");
  await user.choose(page.getByRole("combobox", { name: "Application" }), "Redmine");
  await user.type(field(page, "Address"), url);
  await user.type(field(page, "API access key"), KEY);
  await user.press("Test and save");
  await field(page, "Records").selectOption("issues");
  await enterDatabase(user, page.getByRole("group", { name: "api-to-database-db" }), cluster);
  await user.press("Create draft");
  await user.press("Deploy");
  await expect(page.getByRole("dialog")).toContainText(
    "A sample of the real source fits the draft.",
  );
  await expect(page.getByRole("dialog").getByRole("checkbox")).toBeChecked();
  await user.press("Deploy");
  await user.press("Run now");
  await expect(page.locator(".page-heading")).toContainText("Completed", { timeout: 60_000 });
  expect(await runSql(cluster, "SELECT id, subject FROM issues ORDER BY id")).toEqual(
    ISSUES.map(({ id, subject }) => [id, subject]),
  );

  const dialog = page.getByRole("dialog");
  async function start(template: string) {
    await page.goto("/processes");
    await user.press("New process");
    await dialog.getByText(template).click();
  }
  const form = (name: string) => page.getByRole("group", { name });

  await test.step("an existing table keeps its columns, and a connection is reused", async () => {
    const columns =
      "id integer PRIMARY KEY, title text, project_name text, due_date date, note text, project text";
    await runSql(cluster, `CREATE TABLE report (${columns})`);
    await runSql(cluster, "INSERT INTO report VALUES (1, 'Old', 'Old', '2026-01-01', 'Mine')");
    await start("Paged API to database");
    await user.type(field(page, "Name"), "report");
    await user.press("Next");
    await field(form("report-api"), "Connection to use").selectOption("api-to-database-api");
    await field(page, "Records").selectOption("issues");
    await user.type(field(page, "Target table"), "report");
    await field(form("report-db"), "Connection to use").selectOption("api-to-database-db");
    await user.press("Create draft");
    await expect(form("Columns")).toContainText("These columns are not written: title, note.");
    await field(page, "Field for title").selectOption("subject");
    await user.press("Create draft");
    await user.press("Deploy");
    await expect(dialog).toContainText("A sample of the real source fits the draft.");
    await expect(dialog.getByRole("checkbox")).toBeChecked();
    await user.press("Deploy");
    await user.press("Run now");
    await expect(page.locator(".page-heading")).toContainText("Completed", { timeout: 60_000 });
    expect(await runSql(cluster, "SELECT * FROM report ORDER BY id")).toEqual(
      ISSUES.map(({ id, subject }) => [
        id,
        subject,
        "Shop",
        null,
        id === 1 ? "Mine" : null,
        "Shop",
      ]),
    );
  });

  await test.step("a sync offers the application, and shows its paging", async () => {
    await start("Sync two applications");
    await user.press("Next");
    await field(form("sync-source"), "Connection to use").selectOption("api-to-database-db");
    await user.choose(field(form("sync-target"), "Type of application"), "Redmine");
    await expect(field(form("sync-target"), "Connection to use")).toHaveValue(
      "api-to-database-api",
    );
    await user.press("Create draft");
    await user.choose(field(dialog, "Record type"), "Redmine: Issues");
    const target = dialog.getByRole("group", { name: "Target" });
    await expect(target).toContainText(/Found \d+ fields/);
    await target.getByText("More settings").click();
    await expect(field(target, "Paging").locator(":checked")).toHaveText("Default (Offset)");
  });

  await test.step("rows for an application become a sync", async () => {
    await start("Database to REST API");
    await user.press("Next");
    await field(form("database-to-api-db"), "Connection to use").selectOption("api-to-database-db");
    await user.press("Choose your table");
    await field(page, "Your table").selectOption("report");
    await user.choose(page.getByRole("combobox", { name: "Application" }), "Redmine");
    await field(form("database-to-api-api"), "Connection to use").selectOption("");
    await user.type(field(page, "Address"), url);
    await user.type(field(page, "API access key"), KEY);
    await user.press("Test and save");
    await expect(field(page, "Address")).toHaveCount(0);
    await user.press("Create draft");
    await user.press("Set up records and fields");
    await user.choose(field(dialog, "Record type"), "Redmine: Issues");
    await expect(dialog.getByRole("group", { name: "Source" })).toContainText("Found 6 fields");
    await expect(dialog.getByRole("group", { name: "Target" })).toContainText(/Found \d+ fields/);
  });
});
