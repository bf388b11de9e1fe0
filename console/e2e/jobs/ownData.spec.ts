/** Start templates from the user's own file and table. */

import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";
import { connectFile, errorLines, field, runSql } from "./systems";

const BIRDS = "Ring No;Species\r\n007;wren\r\n;robin\r\n012;owl\r\n";

test.describe.configure({ timeout: 240_000 });

test("templates start from the user's file and table", async ({ page, user, cluster }) => {
  writeFileSync(join(cluster.folder, "Bird Count.csv"), BIRDS);
  await user.click(page.getByRole("link", { name: /CSV file to database/ }));
  await user.press("Next");
  await user.upload(field(page, "Your file"), "Bird Count.csv", BIRDS);
  await user.choose(field(page, "Key"), "Ring No");
  await expect(field(page, "Target table")).toHaveValue("bird_count");
  await connectFile(page, user, "csv-to-database", cluster);
  await expect(field(page, "Type of Ring No")).toHaveValue("text");
  await expectAccessible(page);
  await user.press("Create draft");
  await expect(page.getByRole("button", { name: "No problems" })).toBeVisible();
  await user.press("Deploy");
  await expect(page.getByRole("dialog").getByRole("checkbox")).toBeChecked();
  await user.press("Deploy");
  await user.press("Run now");
  await expect(page.locator(".page-heading")).toContainText("Completed with caught errors", {
    timeout: 60_000,
  });
  const body = JSON.stringify([`SELECT ring_no, species FROM bird_count ORDER BY 1`]);
  const rows = await fetch(`${cluster.systems}/control/sql`, { method: "POST", body });
  expect((await rows.json())[0]).toEqual([
    ["007", "wren"],
    ["012", "owl"],
  ]);
  expect(errorLines(cluster.folder)[1]).toMatch(/^Bird Count.csv,3,.*Ring No must not be empty/);

  await page.goto("/processes");
  await user.press("New process");
  await page.getByText("Lookup API").click();
  await user.press("Next");
  await field(page, "Connection to use").selectOption("csv-to-database-db");
  await user.press("Choose your table");
  await user.choose(field(page, "Your table"), "bird_count");
  await expect(field(page, "Key")).toHaveValue("ring_no");
  await user.press("Create draft");
  await expect(page.getByRole("button", { name: "No problems" })).toBeVisible();
  await expect(page.locator("main")).toContainText("bird_count");
  await expect(page.locator("main")).not.toContainText("customer");
});

test("a new table gets the types that the user has reviewed", async ({ page, user, cluster }) => {
  const rows = [
    "SKU;Unit Price;Stock;Valid From;Shipped;Note",
    "0042;;;;;",
    "0043; ; ; ; ;",
    "0107;1.234,50;12;31.01.2026;03/04/2026;Kew",
    "0300;0,99;7;01.02.2026;05/04/2026;Ely",
  ].join("\r\n");
  const later = "\r\n0400;5;1.000;;;\r\n0500;1.5;1;;;\r\n0600;12345678901234567,89;1;;;\r\n";
  const dialog = page.getByRole("dialog");
  const sql = (statement: string) => runSql(cluster, statement);
  writeFileSync(join(cluster.folder, "articles.csv"), rows + later);
  await user.click(page.getByRole("link", { name: /CSV file to database/ }));
  await user.press("Next");
  await user.upload(field(page, "Your file"), "articles.csv", rows);
  await user.choose(field(page, "Key"), "SKU");
  await connectFile(page, user, "csv-to-database", cluster);
  await expect(dialog).toContainText("“03/04/2026” can be read in more than one way");
  await expect(page.getByRole("button", { name: "Create draft" })).toBeDisabled();
  await user.choose(field(page, "Format of Shipped"), "31/12/2026");
  await user.type(field(page, "Column for Note"), "place");
  await expectAccessible(page);
  await user.press("Create draft");

  // An edited mapping leaves the template's test cases passing.
  await user.click(page.locator('[data-step$="map-row"]'));
  await user.press("Open data mapper");
  await user.click(field(page, "Target fields").getByRole("treeitem", { name: /^unit_price/ }));
  await expect(field(dialog, "Source format")).toHaveValue("1.234,56");
  await user.click(field(page, "Target fields").getByRole("treeitem", { name: /^place/ }));
  await user.press("Default");
  await user.press("Apply mapping");
  await user.press("Deploy");
  await expect(dialog).toContainText("2 of 2 passed");
  await expect(dialog).toContainText("fails in step map-row");
  await expect(dialog.getByText("Not protected", { exact: true })).toBeVisible();
  await user.press("Deploy");
  await user.press("Run now");
  await expect(page.locator(".page-heading")).toContainText("Completed with caught errors", {
    timeout: 60_000,
  });
  expect(
    await sql(`SELECT string_agg(column_name || ' ' || data_type, ', ' ORDER BY ordinal_position)
      FROM information_schema.columns WHERE table_name = 'articles'`),
  ).toEqual([
    ["sku text, unit_price numeric, stock bigint, valid_from date, shipped date, place text"],
  ]);
  expect(
    await sql(`SELECT sku, trim_scale(unit_price)::text, stock, valid_from::text, shipped::text,
      place FROM articles ORDER BY sku`),
  ).toEqual([
    ["0042", null, null, null, null, null],
    ["0043", null, null, null, null, null],
    ["0107", "1234.5", 12, "2026-01-31", "2026-04-03", "Kew"],
    ["0300", "0.99", 7, "2026-02-01", "2026-04-05", "Ely"],
    ["0400", "5", 1000, null, null, null],
    ["0600", "12345678901234567.89", 1, null, null, null],
  ]);
  expect(errorLines(cluster.folder)).toEqual([
    "file,row,column,reason,SKU,Unit Price,Stock,Valid From,Shipped,Note",
    expect.stringContaining(",0500,1.5,"),
  ]);
});

test("a test case that a filter has outdated is updated in Deploy", async ({
  page,
  user,
  cluster,
}) => {
  const dialog = page.getByRole("dialog");
  writeFileSync(join(cluster.folder, "birds.csv"), BIRDS);
  await user.click(page.getByRole("link", { name: /CSV file to database/ }));
  await user.press("Next");
  await user.upload(field(page, "Your file"), "birds.csv", BIRDS);
  await user.choose(field(page, "Key"), "Ring No");
  await connectFile(page, user, "csv-to-database", cluster);
  await expect(field(page, "Type of Species")).toBeVisible();
  await user.press("Create draft");
  await user.click(page.locator('[data-step="read-file"]'));
  await user.press("Add step");
  await user.type(page.getByRole("textbox", { name: "Search" }), "filter");
  await user.click(page.getByRole("menuitem", { name: "Filter", exact: true }));
  await user.click(page.getByRole("combobox", { name: /1: field/ }));
  await user.click(page.getByRole("option", { name: /Species/ }));
  await user.type(page.getByRole("combobox", { name: /1: value/ }), "owl");
  await page.keyboard.press("Tab");
  await user.press("Deploy");
  await expect(dialog).toContainText("The template made this test case from invented values");
  await user.press("Delete the template’s tests");
  await expect(dialog).toContainText("Test casesNone");
});

test("a file is loaded into an existing table's columns", async ({ page, user, cluster }) => {
  const rows = "Ring No;Species;Place\r\n007;wren;Kew\r\n12;owl;Ely\r\n12;jay;Rye\r\n7;tit;Rye\r\n";
  const heading = page.locator(".page-heading");
  const sql = (statement: string) => runSql(cluster, statement);
  await sql("CREATE TABLE rings (ring_no integer PRIMARY KEY, kind text)");
  writeFileSync(join(cluster.folder, "rings.csv"), rows);
  await user.click(page.getByRole("link", { name: /CSV file to database/ }));
  await user.press("Next");
  await user.upload(field(page, "Your file"), "rings.csv", rows);
  await user.choose(field(page, "Key"), "Ring No");
  await expect(page.getByRole("alert")).toContainText("Ring No repeats in 1 row of rings.csv");
  await connectFile(page, user, "csv-to-database", cluster);
  await expect(page.getByRole("group", { name: "Columns" })).toContainText(
    "left out unless you choose a column: Species, Place.",
  );
  await user.choose(field(page, "Column for Species"), "kind");
  await expectAccessible(page);
  await user.press("Create draft");
  await user.press("Deploy");
  await expect(page.getByRole("dialog")).toContainText("2 of 2 passed");
  await expect(page.getByRole("dialog").getByRole("checkbox")).toBeChecked();
  await user.press("Deploy");
  await user.press("Run now");
  await expect(heading).toContainText("Completed with caught errors", { timeout: 60_000 });
  expect(await sql("SELECT * FROM rings ORDER BY 1")).toEqual([
    [7, "wren"],
    [12, "owl"],
  ]);
  expect(errorLines(cluster.folder).slice(1)).toEqual([
    expect.stringMatching(
      /^rings.csv,4,.*must differ from that of every earlier row.*,12,jay,Rye$/,
    ),
    expect.stringMatching(/^rings.csv,5,.*must differ from that of every earlier row.*,7,tit,Rye$/),
  ]);

  writeFileSync(join(cluster.folder, "rings.csv"), "Ring No;Species;Place\r\nx;wren;Kew\r\n");
  await page.goto("/processes/dev/csv-to-database");
  await user.press("Run");
  await user.click(page.getByRole("dialog").getByRole("button", { name: "Run" }));
  await expect(heading).toContainText("Failed", { timeout: 60_000 });
  expect(readdirSync(join(cluster.folder, "errors"))).toHaveLength(2);
});
