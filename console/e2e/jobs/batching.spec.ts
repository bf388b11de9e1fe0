/** A plan shows which message triggers batch, and why the others do not. */

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";

const process = (name: string, write: string) => `molecule: 2
process: ${name}
owner: shop@example.com
trigger: {type: queue, queue: ${name}}
steps: [{id: save, connection: db, table: ${name}, ${write}}]
`;

test("the plan of an import explains message batches", async ({ page, user, cluster }) => {
  const root = join(cluster.folder, "repository");
  const files = {
    "processes/orders.yaml": process("orders", "type: sql.upsert, match: [id]"),
    "processes/payments.yaml": process("payments", "type: sql.insert"),
    "connections/db.yaml": "{connection: db, connector: sql}",
    "environments/dev.yaml": JSON.stringify({
      environment: "dev",
      connections: { db: { url: `postgresql://shop@127.0.0.1:${cluster.database.port}/shop` } },
    }),
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }

  await page.goto("/environments");
  await user.press("Import");
  await page.locator("input[webkitdirectory]").setInputFiles(root);
  await expect(page.getByRole("row", { name: /^payments/ })).toContainText("exactly_once: true");
  await expect(page.getByRole("row", { name: /^orders/ })).toContainText("share an execution");
  await expectAccessible(page);
});
