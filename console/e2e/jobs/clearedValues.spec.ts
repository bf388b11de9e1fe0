/** Save an order with the Values form, and export the result with a separate `combine` step. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";
import { enterDatabase, field, runSql } from "./systems";

test("a value that the source lacks is cleared, and the file is written once", async ({
  page,
  user,
  cluster,
  request,
}) => {
  test.setTimeout(240_000);
  const dialog = page.getByRole("dialog");
  const settings = page.getByRole("region", { name: "Settings" });
  const sql = (statement: string) => runSql(cluster, statement);
  async function add(search: string, name: string) {
    await user.press("Add step");
    await user.type(page.getByRole("textbox", { name: "Search" }), search);
    await user.click(page.getByRole("menuitem", { name }).first());
    await expect(dialog).toHaveCount(0);
  }
  await sql("CREATE TABLE sales (id integer PRIMARY KEY, coupon text)");
  await sql("INSERT INTO sales VALUES (1, 'WINTER')");

  await user.click(page.getByRole("link", { name: "Start with a blank process" }));
  await user.type(field(page, "Name"), "sales");
  await user.press("Create draft");
  await add("postgres", "Database: Insert or update rows");
  await user.press("New connection");
  await enterDatabase(user, dialog, cluster);
  await user.press("Save connection");
  await expect(dialog).toHaveCount(0);
  await user.click(page.getByRole("combobox", { name: "Table" }));
  await user.click(page.getByRole("option", { name: "sales", exact: true }));
  for (const [at, name] of ["id", "coupon"].entries()) {
    await user.press("Add to Values");
    await user.type(field(settings, `Values: name ${at + 1}`), name);
    await page.keyboard.press("Tab");
    await user.type(settings.getByRole("textbox", { name: `Values: ${name}`, exact: true }), name);
  }
  await settings.getByRole("combobox", { name: "The input has" }).selectOption("false");
  await expectAccessible(page);

  await add("csv", "Combine into one");
  await add("csv", "Write a file");
  await user.press("New connection");
  await user.type(field(dialog, "Folder"), cluster.folder);
  await user.press("Save connection");
  await expect(dialog).toHaveCount(0);
  await user.type(settings.getByRole("textbox", { name: "Path", exact: true }), "sales.csv");
  await user.press("Deploy");
  await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
  await expect(dialog).toContainText("sales is deployed", { timeout: 60_000 });

  const response = await request.post(`${cluster.url}/api/v1/executions`, {
    headers: { authorization: `Bearer ${cluster.adminToken}` },
    data: { process: "sales", input: { id: 1 } },
  });
  await expect(response).toBeOK();
  await expect(() => {
    expect(readFileSync(join(cluster.folder, "sales.csv"), "utf8")).toMatch(/^id\r\n1\r\n$/);
  }).toPass({ timeout: 60_000 });
  expect(await sql("SELECT id, coupon FROM sales")).toEqual([[1, null]]);
});
