/** An edit would fail two of eight past orders, and the dialogs show that before it is deployed. */

import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";
import { prefixedDraft, runOrders } from "./skuTrap";

test("replay shows the orders that a prefixed SKU would fail", async ({
  page,
  user,
  cluster,
  request,
  expectedErrors,
}) => {
  test.setTimeout(240_000);
  async function post(path: string, data: object) {
    const headers = { authorization: `Bearer ${cluster.adminToken}` };
    const response = await request.post(`${cluster.url}/api/v1${path}`, {
      headers,
      data,
      timeout: 60_000,
    });
    await expect(response).toBeOK();
    return response.json();
  }
  const folders = ["dev", "prod"].map((name) => join(cluster.folder, name));
  await Promise.all(folders.map((folder) => runOrders(post, basename(folder), folder)));
  const dialog = page.getByRole("dialog");
  const example = (order: string) => dialog.getByRole("listitem").filter({ hasText: order });
  async function acknowledge(button: string) {
    await expect(dialog).toContainText(/8 executions: 6 differ in .*Sku, 2 would now fail/);
    await expect(dialog.getByRole("button", { name: button, exact: true })).toBeDisabled();
    await dialog.getByLabel("Continue although 2 past executions would now fail").check();
  }

  await page.goto(`/drafts/${(await post("/drafts", prefixedDraft("dev"))).id}?panel=tests`);
  await user.press("Deploy");
  await acknowledge("Deploy");
  await expect(example("SO-1003")).toContainText(/Would fail.*Sku.*12/);
  await expect(dialog).not.toContainText("EU-JAR");
  await example("SO-1008").getByRole("button", { name: "Reveal values" }).click();
  await expect(example("SO-1008")).toContainText("EU-JAR");
  await example("SO-1003").getByRole("button", { name: "Save as test" }).click();
  await expect(example("SO-1003")).toContainText("Test saved");
  await expectAccessible(page, '[role="dialog"]');
  await user.press("Deploy");
  await expect(dialog).toHaveCount(0);
  await user.press("Run tests");
  await expect(page.getByText("0 of 1 passed")).toBeVisible();
  await user.press("Accept the new result");
  await expect(page.getByText("1 of 1 passed")).toBeVisible();

  await page.goto("/environments/prod");
  await page.getByRole("switch", { name: "Require replay" }).click();
  await expect(page.getByRole("switch", { name: "Require replay" })).toBeChecked();
  await page.goto("/environments");
  await user.press("Promote order-xml from dev");
  await acknowledge("Promote");
  await example("SO-1006").getByRole("button", { name: "Save as test" }).click();
  await expect(dialog.getByRole("link", { name: /Open the draft in prod/ })).toBeVisible();
  await user.press("Promote");
  await expect(page.getByText("Promoted order-xml to prod.")).toBeVisible();

  // A difference that is no failure needs acceptance only where replay is required.
  expectedErrors.push(/409.*\/apply/);
  await page.goto(`/drafts/${(await post("/drafts", prefixedDraft("prod", "US-", "EU-"))).id}`);
  await user.press("Deploy");
  await dialog.getByRole("button", { name: "Deploy", exact: true }).click();
  await dialog.getByLabel("Accept this result").check();
  await user.press("Deploy");
  await expect(page.getByText("order-xml is deployed in prod.")).toBeVisible();

  for (const folder of folders) {
    expect(readFileSync(join(folder, "SO-1008.xml"), "utf8")).toContain("<Sku>JAR</Sku>");
  }
});
