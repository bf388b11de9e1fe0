/** Build, promote, break and repair a job at a hub that can neither reach nor read its database. */

import { expect, expectAccessible } from "../fixtures";
import { test as base } from "../jobs/newUser";
import { enterDatabase, field } from "../jobs/systems";
import { startPython } from "../startCluster";

const NAME = "Ada-5d21c7";

const test = base.extend({
  cluster: [
    // eslint-disable-next-line no-empty-pattern -- Playwright requires the pattern.
    async ({}, use) => {
      const { line, stop } = await startPython(["tests.console.hub_with_site"]);
      await use(JSON.parse(line));
      await stop();
    },
    { scope: "test", timeout: 240_000 },
  ],
});

test("a job for a site is built and repaired at the hub", async ({ page, user, cluster }) => {
  test.setTimeout(480_000);
  const settings = page.getByRole("region", { name: "Settings" });
  const dialog = page.getByRole("dialog");
  const responses: string[] = [];
  page.on("response", async (response) => responses.push(await response.text().catch(() => "")));
  const capture = (name: string) =>
    page.screenshot({ path: test.info().outputPath(`${name}.png`) });
  async function sql(...statements: string[]) {
    const options = { method: "POST", body: JSON.stringify(statements) };
    return (await (await fetch(`${cluster.systems}/control/sql`, options)).json()).at(-1);
  }
  async function add(search: string, name: string) {
    await user.press("Add step");
    await user.type(page.getByRole("textbox", { name: "Search" }), search);
    await user.click(page.getByRole("menuitem", { name, exact: true }));
  }
  async function run(environment: string) {
    await page.goto(`/environments/${environment}`);
    await expect(page.getByRole("row", { name: /plant Up to date/ })).toBeVisible();
    await page.goto(`/executions?environment=${environment}&process=copy`);
    await user.press("Run");
    await user.click(dialog.getByRole("button", { name: "Run" }));
  }
  await sql(
    "CREATE TABLE customers (id integer PRIMARY KEY, full_name text, joined date)",
    "CREATE TABLE contacts (id integer PRIMARY KEY, fullname text NOT NULL)",
    `INSERT INTO customers VALUES (1, '${NAME}', '2020-03-01')`,
  );

  await test.step("build", async () => {
    await user.click(page.getByRole("link", { name: "Start with a blank process" }));
    await user.type(field(page, "Name"), "copy");
    await user.press("Create draft");
    await user.choose(field(page, "Site to test at"), "At site plant");
    await add("postgres", "Database: Query rows");
    await user.press("New connection");
    await enterDatabase(user, dialog, cluster);
    await user.press("Test connection");
    await expect(dialog).toContainText("The connection works");
    await capture("connection");
    await user.press("Save connection");
    await user.choose(field(settings, "Table to read"), "customers");
    await user.press("Run this step");
    await expect(page.getByRole("table", { name: "Columns" })).toContainText(/joined\s*date/);
    await expect(page.getByText("The site does not share values")).toBeVisible();
    await capture("columns");
    await expectAccessible(page);

    await add("map", "Map fields");
    await add("postgres", "Database: Insert or update rows");
    await user.click(settings.getByRole("combobox", { name: "Table" }));
    await user.click(page.getByRole("option", { name: "contacts", exact: true }));
    await expect(settings.getByRole("combobox", { name: "Key columns 1" })).toHaveValue("id");
    await user.click(page.getByText("Map fields").first());
    await user.press("Open data mapper");
    await expect(page.getByRole("treeitem", { name: /full_name/ })).toBeVisible();
    await user.press("Suggest mappings");
    await user.press("Accept 2 suggestions");
    await capture("mapper");
    await user.press("Apply mapping");
    await user.press("Deploy");
    await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
    await expect(dialog.getByText("copy is deployed")).toBeVisible();
  });

  await test.step("promote", async () => {
    await page.goto("/environments");
    await user.press("Promote copy from dev");
    await user.click(dialog.getByRole("button", { name: /^Set up / }));
    await enterDatabase(user, dialog.last(), cluster);
    await user.press("Save connection");
    await expect(dialog).toHaveCount(1);
    await user.press("Promote");
    await expect(page.getByText("Promoted copy to prod")).toBeVisible();
    await run("prod");
    await expect(page.locator(".page-heading")).toContainText("Completed");
    expect(await sql("SELECT * FROM contacts")).toEqual([[1, NAME]]);
  });

  await test.step("break and repair", async () => {
    await sql("INSERT INTO customers VALUES (2, 'Kurt')", "ALTER TABLE customers RENAME TO moved");
    await run("prod");
    await expect(page.locator(".page-heading")).toContainText("Failed");
    await capture("failed");
    await sql("ALTER TABLE moved RENAME TO customers");
    await page.goto("/failures");
    await user.press("Repair");
    await user.press("Repair 1 failure");
    await expect(page.getByText("1 of 1 arrived")).toBeVisible();
    await capture("repaired");
    await expect
      .poll(() => sql("SELECT * FROM contacts ORDER BY id"))
      .toEqual([
        [1, NAME],
        [2, "Kurt"],
      ]);
  });
  expect(responses.filter((text) => text.includes(NAME))).toEqual([]);
});
