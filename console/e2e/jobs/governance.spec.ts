/** A designer asks for a promotion, and an administrator approves it and sets up backups. */

import { globSync } from "node:fs";
import { expect, expectAccessible } from "../fixtures";
import { capture, press } from "./fleet";
import { PASSWORD, signIn, test } from "./newUser";

test.use({ baseURL: ({ cluster }, use) => use(cluster.url) });

test("a designer's request is deployed only by another user", async ({
  page,
  cluster,
  admin: { api, apply },
  expectedErrors,
}) => {
  test.setTimeout(240_000);
  expectedErrors.push(/409.*\/promote$/);
  async function ask() {
    await press(page, "Request promotion of orders from dev");
    await expect(page.getByRole("button", { name: "Request approval" })).toBeEnabled();
    await capture(page, "request");
    await press(page, "Request approval");
    await expect(page.getByRole("button", { name: "Approve" })).toBeDisabled();
  }
  apply({
    "processes/orders.yaml":
      "molecule: 2\nprocess: orders\nowner: a@example.com\ntrigger: {type: schedule, every: 1d}\nsteps: [{id: note, type: log, message: hello}]\n",
    "environments/dev.yaml": "{environment: dev, triggers: {orders: true}}",
  });
  await api("/environments", { environment: "prod", kind: "production" });
  await api("/environments/prod/promotion-rule", { approval: true });
  await api("/users", { name: "dee", role: "designer", environment: "dev", password: PASSWORD });
  await api("/users", { name: "ann", role: "admin", password: PASSWORD });

  await signIn(page, "dee", "/environments");
  await expect(page.getByText("Not visible to you")).toBeVisible();
  await expect(page.getByText("In sync")).toHaveCount(0);
  await expectAccessible(page);
  await ask();
  await capture(page, "requested");
  await press(page, "Withdraw");
  await press(page, "Withdraw");
  await expect(page.getByText("Withdrawn", { exact: true })).toBeVisible();
  await page.goto("/environments");
  await ask();
  const request = page.url();
  await page.goto("/environments");
  await expect(page.getByRole("link", { name: "Awaits approval" })).toBeVisible();
  await capture(page, "matrix");

  await signIn(page, "ann", request);
  await press(page, "Approve");
  await page
    .getByRole("dialog")
    .getByRole("button", { name: /^Approve/ })
    .click();
  await expect(page.getByText("Deployed", { exact: true })).toBeVisible();
  expect((await api("/processes?environment=prod")).items).toMatchObject([
    { process: "orders", trigger_on: true },
  ]);
  await page.goto("/audit?target=orders");
  await expect(page.getByRole("row").filter({ hasText: "promotion.approve" })).toContainText("ann");

  await page.goto("/backups");
  await press(page, "Set up backups");
  await page.getByLabel("Folder or bucket").fill(cluster.folder);
  await expectAccessible(page);
  await capture(page, "backup-dialog");
  await press(page, "Save");
  await expect(page.getByText("Restorable up to")).toBeVisible();
  await capture(page, "backups");
  expect(globSync(`${cluster.folder}/molecule-cluster-backups/*.backup`)).not.toEqual([]);
});
