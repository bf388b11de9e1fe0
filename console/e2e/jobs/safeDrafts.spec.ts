/** Trying a draft is safe, and the designer changes no data by a guess. */

import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { test as base } from "./newUser";
import { connectFile, enterDatabase, errorLines, field, runSql } from "./systems";

type Post = (path: string, data: object) => Promise<{ id: string; state: string }>;

const ORDERS = `molecule: 2
process: orders
owner: admin
steps:
  - id: all
    type: transaction
    effect_key: '"order " & number'
    steps:
      - id: header
        type: sql.insert
        connection: orders-database
        table: heads
        values: { number: number }
        returning: id
        output: { into: saved }
      - { id: each, type: split, path: lines, item_number: position }
      - id: line
        type: sql.insert
        connection: orders-database
        table: lines
        values: { head: $parent.saved.id, position: position, total: qty * price }
  - id: bill
    type: http.request
    connection: shop
    method: POST
    path: /orders
    once_per: { invoice: number }
    output: { into: invoice }
`;
const ORDER = { number: "A-1", lines: [{ qty: 3, price: 4.1 }] };
const CHECKED = `molecule: 2
process: checked
owner: admin
steps:
  - { id: each, type: split, path: lines }
  - { id: large, type: filter, if: 'qty != "" and qty > 1' }
`;
const ADVISED = `molecule: 2
process: advised
owner: admin
steps:
  - { id: send, type: http.request, connection: shop, method: POST, path: /pay }
  - { id: find, type: sql.query, connection: db, statement: SELECT 1, output: { into: row } }
`;

const LISTED = `molecule: 2
process: listed
owner: admin
steps:
  - { id: send, type: http.request, connection: shop, method: PUT, path: /list, body: [first] }
`;

const test = base.extend<{ post: Post }>({
  post: ({ cluster, request }, use) =>
    use(async (path, data) => {
      const headers = { authorization: `Bearer ${cluster.adminToken}` };
      const response = await request.post(`${cluster.url}/api/v1/${path}`, { headers, data });
      await expect(response).toBeOK();
      return response.json();
    }),
});

async function createDraft(post: Post, process: string, files: object) {
  const sample_data = { sample: { origin: "order.json", documents: [{ value: ORDER }] } };
  await post("environments", { environment: "dev", kind: "development" });
  return (await post("drafts", { environment: "dev", process, files, sample_data })).id;
}

test("a trial repeats and half-writes nothing", async ({ page, user, cluster, arrived, post }) => {
  test.setTimeout(240_000);
  const dialog = page.getByRole("dialog");
  const stored = () =>
    runSql(cluster, "SELECT number, position, total::text FROM heads LEFT JOIN lines ON head = id");
  await runSql(cluster, "CREATE TABLE heads (id serial PRIMARY KEY, number text)");
  await runSql(cluster, "CREATE TABLE lines (head integer, position integer, total numeric(12,2))");
  const shop = { base_url: `${cluster.systems}/api`, headers: { "X-API-Key": cluster.apiKey } };
  const id = await createDraft(post, "orders", {
    "processes/orders.yaml": ORDERS,
    "connections/shop.yaml": "connection: shop\nconnector: http\n",
    "environments/dev.yaml": JSON.stringify({ environment: "dev", connections: { shop } }),
  });
  await page.goto(`/drafts/${id}?step=all`);
  await user.press("New connection");
  await enterDatabase(user, dialog, cluster);
  await user.press("Save connection");
  await expect(dialog).toHaveCount(0);

  await user.press("Run draft");
  await user.press("Get the real response");
  await expect(dialog).toContainText("line: sql.insert lines");
  await expectAccessible(page);
  await user.press("Try and roll back");
  await expect(page.getByText("rolled it back")).toBeVisible();
  await expect(page.getByText("bill needs a response")).toBeVisible();
  await user.press("Assume a response");
  await expect(page.getByText("Completed", { exact: true })).toBeVisible();
  expect([await stored(), await arrived("orders")]).toEqual([[], []]);

  await user.click(page.locator('[data-step="bill"]'));
  await user.press("Run this step");
  await user.press("Send request");
  await expect(page.getByText("Sent 1 real request")).toBeVisible();
  await user.press("Run this step");
  await expect(page.getByText("an earlier request has sent this record")).toBeVisible();

  await user.press("Deploy");
  await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
  await expect(dialog).toContainText("is deployed");
  const input = { environment: "dev", process: "orders", documents: [ORDER] };
  const execution = await post("executions?wait=30s", input);
  expect(execution.state).toBe("COMPLETED");
  expect(JSON.stringify(execution)).not.toContain("different request");
  expect(await stored()).toEqual([["A-1", 1, "12.30"]]);
  expect(await arrived("orders")).toHaveLength(1);
});

test("an invalid entry stays, and is a problem", async ({ page, user, post, expectedErrors }) => {
  expectedErrors.push(/422.*apply.plan/);
  const id = await createDraft(post, "checked", { "processes/checked.yaml": CHECKED });
  const select = (step: string) => user.click(page.locator(`[data-step="${step}"]`));
  const [rule, limit] = [field(page, "Condition 1: value"), field(page, "Maximum parts")];
  await page.goto(`/drafts/${id}?step=large`);

  await user.type(rule, "9,5");
  await page.keyboard.press("Escape");
  await select("each");
  if (!(await limit.isVisible())) await user.click(page.getByText(/^More/).last());
  await user.type(limit, "2.000");
  await select("large");
  await expect(rule).toHaveValue("9,5");
  await user.press("2 errors");
  await user.press("Deploy");
  await expect(page.getByRole("dialog")).toContainText(/Maximum parts.*A rule is not finished/s);
  await user.press("Go to each");
  await expect(limit).toHaveValue("2.000");

  await user.type(limit, "2000");
  await select("large");
  await user.type(rule, "9.5");
  await expect(page.getByRole("button", { name: "No problems" })).toBeVisible();

  await page.keyboard.press("Escape");
  await user.press("Add step");
  for (const words of ["set field", "uppercase"]) {
    await page.keyboard.press("ControlOrMeta+a");
    await page.keyboard.type(words);
    await expect(page.getByRole("menuitem").first()).toContainText("Map fields");
  }
});

test("invalid YAML in a field blocks the deployment", async ({ page, user, post }) => {
  const dialog = page.getByRole("dialog");
  const id = await createDraft(post, "listed", {
    "processes/listed.yaml": LISTED,
    "connections/shop.yaml": "connection: shop\nconnector: http\n",
    "environments/dev.yaml":
      "environment: dev\nconnections: {shop: {base_url: 'http://shop.test'}}",
  });
  await page.goto(`/drafts/${id}?step=send`);
  const body = page.getByRole("textbox").filter({ hasText: "first" });
  await body.fill("[first, second");

  await user.press("Deploy");
  await expect(dialog).toContainText("is not saved");
  await expect(dialog.getByRole("button", { name: "Deploy" })).toHaveCount(0);
  await expectAccessible(page);
  await user.press("Go to send");
  await expect(body).toHaveText("[first, second");
  await user.press("Deploy");
  await user.press("Keep the earlier value");
  await expect(page.locator(".cm-content", { hasText: "first" })).toHaveText("- first");
  await expect(dialog).toHaveAccessibleName("Deploy listed to dev");
});

test("a nightly load becomes that of a watched folder", async ({
  page,
  user,
  cluster,
  expectedErrors,
}) => {
  expectedErrors.push(/400.*files.preview/);
  test.setTimeout(240_000);
  const dialog = page.getByRole("dialog");
  const csv = (rows: string) => Buffer.from(`id;name\r\n${rows}`, "latin1");
  await page.goto("/processes");
  await user.press("New process");
  await user.click(dialog.getByText("CSV file to database"));
  await user.press("Next");
  const sample = { name: "Sample 1.csv", mimeType: "text/csv", buffer: csv("1;Müller\r\n") };
  await field(page, "Your file").setInputFiles(sample);
  await field(page, "Encoding").selectOption("windows-1252");
  await user.type(field(page, "Target table"), "people");
  await connectFile(page, user, "csv-to-database", cluster);
  await expect(field(page, "Type of name")).toBeVisible();
  await user.press("Create draft");

  await user.click(page.locator('[data-step="$trigger"]'));
  await user.press("Change trigger");
  await page.keyboard.type("file.watch");
  await user.click(page.getByRole("menuitem").first());
  await expect(page.locator('[data-step="read-file"]')).toHaveCount(0);
  await user.press("Run draft");
  await expect(page.getByText("2 effects")).toBeVisible();
  await expect(page.getByRole("button", { name: "No problems" })).toBeVisible();
  await user.press("Deploy");
  await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
  await expect(dialog).toContainText("is deployed");

  writeFileSync(join(cluster.folder, "march.csv"), csv("2;Gödel\r\n;Nameless\r\n3;a;b\r\n"));
  const names = (folder: string) => readdirSync(join(cluster.folder, folder));
  await expect.poll(() => names("."), { timeout: 60_000 }).not.toContain("march.csv");
  expect(await runSql(cluster, "SELECT name FROM people")).toEqual([["Gödel"]]);
  expect(names("errors")).toEqual([expect.stringMatching(/^march-/)]);
  const places = errorLines(cluster.folder).map((line) => line.split(",", 2).join());
  expect(places.toSorted()).toEqual(["file,row", "march.csv,3", "march.csv,4"]);
});

test("a watched folder is loaded with its codes and dates", async ({ page, user, cluster }) => {
  test.setTimeout(240_000);
  const dialog = page.getByRole("dialog");
  const header = "id;zip;floor;since\r\n";
  const sample = `${header}1;10115;3;31.01.2026\r\n2;80331;12;\r\n`;
  await page.goto("/processes");
  await user.press("New process");
  await user.click(dialog.getByText("Watched folder to database"));
  await user.press("Next");
  await user.upload(field(page, "Your file"), "tenants.csv", sample);
  await connectFile(page, user, "folder-to-database", cluster);
  await user.choose(field(page, "Type of since"), "Text");
  await user.press("Create draft");

  await user.click(page.locator('[data-step="map-row"]'));
  await user.press("Open data mapper");
  await user.click(field(page, "Target fields").getByRole("treeitem", { name: /^since/ }));
  await user.press("Date");
  await user.press("Apply mapping");
  await user.press("Deploy");
  for (const [column, type] of Object.entries({ zip: "text", floor: "bigint", since: "date" }))
    await expect(field(dialog, `Type of tenants.${column}`)).toHaveValue(type);
  await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
  await expect(dialog).toContainText("is deployed");

  writeFileSync(join(cluster.folder, "new.csv"), `${sample}3;01067;0;01.02.2026\r\n4;1;007;\r\n`);
  const count = (rows: string) => runSql(cluster, `SELECT count(*) FROM ${rows}`);
  await expect
    .poll(() => count("pg_tables WHERE tablename = 'tenants'"), { timeout: 60_000 })
    .toEqual([[1]]);
  await expect.poll(() => count("tenants")).toEqual([[3]]);
  expect(
    await runSql(
      cluster,
      "SELECT zip, floor, since::text, pg_typeof(since)::text FROM tenants WHERE id = 3",
    ),
  ).toEqual([["01067", 0, "2026-02-01", "date"]]);
});

test("a file's notation is converted for an existing table", async ({ page, user, cluster }) => {
  test.setTimeout(240_000);
  const dialog = page.getByRole("dialog");
  const rows = "id;Credit Limit;since\n1;1.234,50;23.02.2026\n2;1.000;01.12.2025\n;1,00;\n";
  await runSql(
    cluster,
    "CREATE TABLE limits (id int PRIMARY KEY, credit_limit numeric, since date)",
  );
  await page.goto("/processes");
  await user.press("New process");
  await user.click(dialog.getByText("Watched folder to database"));
  await user.press("Next");
  await user.upload(field(page, "Your file"), "limits.csv", rows);
  await expect(dialog).toContainText("1.000 in Credit Limit can be read in two ways");
  await user.choose(field(page, "Key"), "id");
  await connectFile(page, user, "folder-to-database", cluster);
  await expect(page.getByRole("button", { name: "No problems" })).toBeVisible();
  await user.press("Deploy");
  await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
  await expect(dialog).toContainText("is deployed");

  writeFileSync(join(cluster.folder, "limits.csv"), rows);
  const stored = "SELECT credit_limit::float8, since::text FROM limits ORDER BY id";
  await expect
    .poll(() => runSql(cluster, stored), { timeout: 60_000 })
    .toEqual([
      [1234.5, "2026-02-23"],
      [1000, "2025-12-01"],
    ]);
  await page.goto("/failures");
  await expect(page.getByText("Records were set aside as dead letters")).toBeVisible();
  await user.press("Show them");
  await expect(page.getByRole("table")).toContainText("id must not be empty");
});

test("advice is applied with a button", async ({ page, user, post }) => {
  const id = await createDraft(post, "advised", {
    "processes/advised.yaml": ADVISED,
    "connections/shop.yaml": "connection: shop\nconnector: http\n",
    "connections/db.yaml": "connection: db\nconnector: sql\n",
  });
  await page.goto(`/drafts/${id}?step=find`);
  await expect(page.locator('[data-step="send"]')).not.toContainText("once");
  await user.press("Set “Output as” to one");
  await expect(field(page, "Output as")).toHaveValue("one");
});

test("a dropdown's choice and a new token survive Escape", async ({ page, user }) => {
  await page.goto("/access?tab=tokens");
  await user.press("Create token");
  await user.choose(field(page, "Expires after"), "7 days");
  await page.keyboard.press("Escape");
  await user.press("Keep editing");
  await user.type(field(page, "Name"), "script");
  await user.press("Create");
  await expect(page.getByRole("dialog")).toHaveAccessibleName("Your new token script");
  await page.getByRole("button", { name: "Done" }).press("Escape");
  await user.press("Done");
  await expect(page.getByRole("dialog")).toHaveCount(0);
});
