/** Count the bad rows of a watched file, and correct them where they are shown. */

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { PYTHON, ROOT } from "../startCluster";
import { test } from "./newUser";

const PROCESS = `molecule: 2
process: orders
owner: shop@example.com
options: {track: {order: id}}
trigger:
  type: file.watch
  connection: inbox
  pattern: orders*.csv
  layout: {kinds: {total: integer}}
  after: {completed: {move: done/}, failed: {move: failed/}}
steps:
  - {id: send, type: http.request, connection: shop, method: POST, path: /api/orders, headers: {X-API-Key: KEY}, once_per: {order: id}}
`;

test("an operator corrects an unreadable row", async ({ page, user, cluster, arrived }, info) => {
  test.setTimeout(180_000);
  function save(name: string, content: string) {
    const path = join(cluster.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
  }
  const connections = { inbox: { root: cluster.folder }, shop: { base_url: cluster.systems } };
  const environment = { environment: "dev", connections, triggers: { orders: true } };
  save("job/processes/orders.yaml", PROCESS.replace("KEY", cluster.apiKey));
  save("job/connections/inbox.yaml", "{connection: inbox, connector: file}");
  save("job/connections/shop.yaml", "{connection: shop, connector: http}");
  save("job/environments/dev.yaml", JSON.stringify(environment));
  save("orders-1.csv", "id,name,total\nA1,Ada,1\nA2,Smith, J.,2\nA3,Bo,3\nA4,Cy,4\n");
  const apply = ["apply", "-f", join(cluster.folder, "job"), "--environment", "dev"];
  execFileSync(PYTHON, ["-m", "molecule", ...apply, "--context", cluster.context], { cwd: ROOT });
  async function open(file: string) {
    await page.goto(`/executions?q=${file}`);
    const row = page.getByRole("row").filter({ hasText: file }).filter({ hasText: "Completed" });
    await row.first().locator('a[href^="/executions/"]').first().click({ timeout: 30_000 });
  }

  await open("orders-1.csv");
  await page.getByRole("tab", { name: "Dead letters 1" }).click();
  await expect(page.getByRole("button", { name: "Download rejected rows" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Trigger of orders" })).toBeVisible();
  await page.screenshot({ path: info.outputPath("table.png") });
  await user.press("Inspect order A2");
  await user.press("Reveal document");
  await expect(page.getByRole("dialog")).toContainText("A2,Smith, J.,2");
  await page.screenshot({ path: info.outputPath("inspect.png") });
  await user.press("Correct row");
  await page.getByLabel("name of order A2").fill("Smith, J.");
  await page.getByLabel("total of order A2").fill("2");
  await user.press("Review corrections");
  await expect(page.getByText("is under no header")).toBeVisible();
  await page.screenshot({ path: info.outputPath("grid.png") });
  await expectAccessible(page);
  await page.getByLabel("(column 4) of order A2").fill("");
  await user.press("Review corrections");
  await user.press("Repair 1 row");
  await expect(page.getByRole("dialog").getByRole("link", { name: "Completed" })).toBeVisible();
  expect(await arrived("orders")).toContainEqual({ id: "A2", name: "Smith, J.", total: 2 });

  save("orders-2.csv", "id,name,total\nA4,Cy,4\nA3,Bo,3\n");
  await open("orders-2.csv");
  await expect(page.getByText("0 sent, 2 left out")).toBeVisible();
  await page.screenshot({ path: info.outputPath("steps.png") });
  await page.getByRole("tab", { name: "Balance" }).click();
  await expect(page.getByRole("columnheader", { name: "Left out" })).toBeVisible();
});
