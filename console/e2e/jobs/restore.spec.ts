/** Release the work that the restore of a real backup holds. */

import { join } from "node:path";
import { expect } from "../fixtures";
import { test } from "./newUser";

const PROCESS = `molecule: 2
process: orders
owner: shop@example.com
steps:
  - {id: send, type: http.request, connection: shop, method: POST, path: /api/orders, headers: {X-API-Key: KEY}, once_per: {order: id}}
`;

test("an operator releases a restored process", async ({
  page,
  user,
  cluster,
  admin,
  arrived,
  request,
}, info) => {
  test.setTimeout(240_000);
  const connections = { shop: { base_url: cluster.systems } };
  admin.apply({
    "processes/orders.yaml": PROCESS.replace("KEY", cluster.apiKey),
    "connections/shop.yaml": "{connection: shop, connector: http}",
    "environments/dev.yaml": JSON.stringify({ environment: "dev", connections }),
  });
  const settings = await request.put(`${cluster.url}/api/v1/cluster/backup/settings`, {
    headers: { authorization: `Bearer ${cluster.adminToken}` },
    data: { to: join(cluster.folder, "backups") },
  });
  await expect(settings).toBeOK();
  admin.molecule("process pause orders --environment dev");
  await admin.api("/executions", { process: "orders", environment: "dev", input: { id: "A1" } });
  admin.molecule("cluster backup");
  await page.goto("about:blank");
  expect((await fetch(`${cluster.systems}/control/restore`, { method: "POST" })).status).toBe(200);
  admin.molecule("process resume orders --environment dev");

  await page.goto("/");
  const held = page.getByText("1 process is on hold after a restore");
  await expect(held).toBeVisible();
  await user.click(held);
  await user.press("Release");
  await user.choose(page.getByLabel("Requests that must be sent only once"), "Send them again");
  await page.screenshot({ path: info.outputPath("release.png") });
  expect(await arrived("orders")).toEqual([]);
  await user.press("Release");
  await expect(page.getByText("Released orders and 1 execution.")).toBeVisible();
  await expect(page.getByText("On hold after a restore", { exact: true })).toHaveCount(0);
  await expect.poll(() => arrived("orders")).toEqual([{ id: "A1" }]);
  await page.goto("/");
  await expect(page.getByRole("heading", { name: "Overview" })).toBeVisible();
  await expect(held).toHaveCount(0);
});
