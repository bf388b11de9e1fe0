/** Write an order with its lines, and take the table of a process to production. */

import type { Page } from "@playwright/test";
import { expect, expectAccessible } from "../fixtures";
import { capture } from "./fleet";
import { PASSWORD, signIn, test } from "./newUser";
import type { EmptyCluster } from "./newUser";
import { field, runSql } from "./systems";

const ORDERS = `molecule: 2
process: orders
owner: admin
steps:
  - {id: head, type: sql.upsert, connection: db, table: heads, match: [number], values: {number: number}}
  - {id: line, type: sql.upsert, connection: db, table: lines, match: [number, sku]}
`;
const PRICES = `molecule: 2
process: articles
owner: admin
steps:
  - {id: save, type: sql.upsert, connection: db, table: articles, match: [id], create: true}
`;

test.use({ baseURL: ({ cluster }, use) => use(cluster.url) });
test.describe.configure({ timeout: 240_000 });

type Api = (path: string, data?: object) => Promise<{ id: string; state: string }>;

function databaseFiles({ database }: EmptyCluster, environment: string) {
  const db = { url: `postgresql://tester@127.0.0.1:${database.port}/postgres`, password: "db" };
  return {
    "connections/db.yaml": "connection: db\nconnector: sql\n",
    [`environments/${environment}.yaml`]: JSON.stringify({ environment, connections: { db } }),
  };
}

test.beforeEach(async ({ cluster, admin: { api, molecule } }) => {
  await api("/users", { name: "dee", role: "designer", password: PASSWORD });
  for (const [environment, kind] of Object.entries({ dev: "development", prod: "production" })) {
    await api("/environments", { environment, kind });
    molecule(`credential set db --file - --environment ${environment}`, cluster.database.password);
    const steps = [{ id: "read", type: "sql.query", connection: "db", statement: "SELECT 1" }];
    const probe = JSON.stringify({ molecule: 2, process: `probe-${environment}`, steps });
    const files = {
      ...databaseFiles(cluster, environment),
      [`processes/probe-${environment}.yaml`]: probe,
    };
    await api(`/apply?environment=${environment}`, { files });
  }
});

async function createDraft(api: Api, environment: string, text: string, value: object) {
  const process = /process: (\w+)/.exec(text)![1];
  const files = { [`processes/${process}.yaml`]: text };
  const sample_data = { sample: { origin: "sample.json", documents: [{ value }] } };
  return `/drafts/${(await api("/drafts", { environment, process, files, sample_data })).id}`;
}

const press = (page: Page, name: string) =>
  page.getByRole("button", { name, exact: true }).last().click();

test("an order is written with all of its lines or not at all", async ({
  page,
  cluster,
  admin: { api },
}) => {
  const dialog = page.getByRole("dialog");
  await runSql(cluster, "CREATE TABLE heads (number text PRIMARY KEY)");
  await runSql(
    cluster,
    "CREATE TABLE lines (number text, sku text, qty int, unit text NOT NULL, PRIMARY KEY (number, sku))",
  );
  const order = { number: "A-1", lines: [{ SKU: "pen", qty: 2 }] };
  await signIn(page, "dee", `${await createDraft(api, "dev", ORDERS, order)}?step=line`);
  await expect(page.getByText("The items of lines have fields that match")).toBeVisible();
  await capture(page, "order-lines");
  await press(page, "Write a row for each item of lines");
  await press(page, "Run draft");
  await expect(page.getByText("lines requires a value in unit").first()).toBeVisible();
  await capture(page, "order-required");
  await press(page, "Deploy");
  await expect(dialog).toContainText("lines requires a value in unit, so step line would fail");
  await expect(dialog).toContainText("head and line are committed separately");
  await expectAccessible(page);
  await capture(page, "order-deploy");
  await press(page, "Write them in one transaction");
  await expect(dialog).not.toContainText("committed separately");
  await expect(dialog.getByRole("button", { name: "Deploy", exact: true })).toBeDisabled();
  await field(dialog, "Deploy although a required column has no value").check();
  await press(page, "Deploy");
  await expect(dialog).toContainText("is deployed");

  const submit = () =>
    api("/executions?wait=30s", { environment: "dev", process: "orders", input: order });
  const stored = () =>
    runSql(cluster, "SELECT number, sku, qty FROM heads LEFT JOIN lines USING (number)");
  expect((await submit()).state).toBe("FAILED");
  expect(await stored()).toEqual([]);
  await runSql(cluster, "ALTER TABLE lines ALTER unit SET DEFAULT 'each'");
  await submit();
  expect(await stored()).toEqual([["A-1", "pen", 2]]);
});

test("production gets the table that the designer has seen", async ({
  page,
  cluster,
  admin: { api },
  expectedErrors,
}) => {
  expectedErrors.push(/409.*\/(promote|apply|draft-runs\/step)\b/);
  const dialog = page.getByRole("dialog");
  const article = { id: 1, price: "9.90" };
  await runSql(cluster, "CREATE TABLE articles (id integer PRIMARY KEY, price numeric(8,2))");
  await signIn(page, "dee", await createDraft(api, "prod", PRICES, article));
  await press(page, "Deploy");
  await expect(dialog.getByRole("button", { name: "Request approval" })).toBeEnabled();

  await page.goto(await createDraft(api, "dev", PRICES, article));
  await press(page, "Deploy");
  await expect(field(dialog, "Type of articles.price")).toHaveValue("numeric(8,2)");
  await capture(page, "table-deploy");
  await press(page, "Deploy");
  await expect(dialog).toContainText("is deployed");
  await page.goto("/environments");
  await press(page, "Request promotion of articles from dev");
  await expect(dialog).toContainText("The table articles in db is created if it is missing");
  await expect(dialog).not.toContainText("Connection db");
  await press(page, "Request approval");
  await expect(page).toHaveURL(/changes/);
  await expect(page.locator("main")).toContainText("id (integer), price (numeric(8,2))");
  await expect(page.locator("main")).not.toContainText("Connection db");
  await capture(page, "table-request");

  await api(`/promotions/${page.url().split("/").at(-1)}/approve`, {});
  await runSql(cluster, "DROP TABLE articles");
  await api("/executions?wait=30s", { environment: "prod", process: "articles", input: article });
  const stored = await runSql(cluster, "SELECT price::text, pg_typeof(price)::text FROM articles");
  expect(stored).toEqual([["9.90", "numeric"]]);
});
