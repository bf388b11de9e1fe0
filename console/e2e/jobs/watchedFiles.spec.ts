/** Follow watched files that are refused, read again, sent twice and impossible to repair. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";

const process = (charset: string) => `molecule: 2
process: orders
owner: shop@example.com
options: {track: {order: id}}
trigger:
  type: file.watch
  connection: inbox
  pattern: orders*.csv
  charset: ${charset}
  after: {completed: {move: done/}, failed: {move: failed/}}
steps:
  - {id: check, type: map, merge: true, to: {total: $number(total)}, on_error: dead_letter}
  - {id: all, type: combine}
  - {id: copy, type: file.write, connection: inbox, path: "out/\${$trigger.file}.json", if_exists: fail, accept_warnings: [missing_once_per]}
`;

test("an operator sees what became of each file", async ({ page, user, cluster, admin }, info) => {
  test.setTimeout(240_000);
  const dialog = page.getByRole("dialog");
  const row = (text: string) => page.getByRole("row").filter({ hasText: text });
  const save = (name: string, content: string) =>
    writeFileSync(join(cluster.folder, name), content, "latin1");
  const deploy = (charset: string) =>
    admin.apply({
      "processes/orders.yaml": process(charset),
      "connections/inbox.yaml": "{connection: inbox, connector: file}",
      "environments/dev.yaml": JSON.stringify({
        environment: "dev",
        connections: { inbox: { root: cluster.folder } },
        triggers: { orders: true },
      }),
    });
  const content = "id,city,total\nA1,Köln,1\nA2,Oslo,2\n";
  save("orders-1.csv", content);
  deploy("utf-8");

  await page.goto("/triggers");
  await page.getByRole("link", { name: "Correct it or read it again" }).click({ timeout: 60_000 });
  await expect(row("orders-1.csv")).toContainText("choose “Read again”");
  await expect(page.getByRole("button", { name: "Repair these" })).toHaveCount(0);
  await page.screenshot({ path: info.outputPath("refused.png") });
  deploy("iso-8859-1");
  await user.press("Read again");
  await expectAccessible(page);
  await page.screenshot({ path: info.outputPath("read-again.png") });
  await user.press("Read again");
  await expect(page.getByText("No dead letters match")).toBeVisible();
  await page.goto("/executions?environment=dev&process=orders");
  await expect(row("orders-1.csv")).toContainText("Completed");
  await expect(row("order: A1")).toHaveCount(0);

  save("orders-2.csv", content);
  const skipped = page.getByText("orders-2.csv, which has the same content as the file of");
  await expect(skipped).toBeVisible();
  await page.screenshot({ path: info.outputPath("skipped.png") });
  await page.goto("/processes/dev/orders");
  await expect(skipped).toBeVisible();

  save("orders-3.csv", "id,city,total\nA3,Rome,3\nA4,Bonn,four\n");
  await expect(row("orders-3.csv")).toContainText(/Failed|Completed/);
  await row("orders-3.csv").locator('a[href^="/executions/"]').first().click();
  await expect(page.getByRole("definition").filter({ hasText: "orders-3.csv" })).toBeVisible();
  await user.press("Repair");
  await expect(dialog).toContainText("selected");
  await page.screenshot({ path: info.outputPath("repair.png") });
  await expect(dialog).toContainText("This would be rejected");
  await expect(dialog.getByRole("button", { name: "Repair", exact: true })).toBeDisabled();
});
