/** Map the lines of an order inside a transaction, starting from an empty `map` step. */

import { expect } from "../fixtures";
import { test } from "./newUser";
import { enterDatabase, field, runSql } from "./systems";

const PROCESS = `molecule: 2
process: orders
owner: admin
steps:
  - id: all
    type: transaction
    steps:
      - { id: each, type: split, path: lines }
      - { id: row, type: map }
      - { id: save, type: sql.insert, connection: orders-database, table: order_lines }
`;
const ORDER = {
  number: "A-1",
  lines: [
    { sku: "CUP", qty: 2 },
    { sku: "TEA", qty: 1 },
    { sku: "POT", qty: 5 },
  ],
};

test("a map inside a transaction gets one line", async ({ page, user, cluster, request }) => {
  test.setTimeout(240_000);
  const dialog = page.getByRole("dialog");
  const source = field(page, "Source fields");
  const sql = (statement: string) => runSql(cluster, statement);
  async function post(path: string, data: object) {
    const headers = { authorization: `Bearer ${cluster.adminToken}` };
    const response = await request.post(`${cluster.url}/api/v1/${path}`, { headers, data });
    await expect(response).toBeOK();
    return response.json();
  }

  await sql("CREATE TABLE order_lines (sku text, qty integer)");
  const { id } = await post("drafts", {
    environment: "dev",
    process: "orders",
    files: { "processes/orders.yaml": PROCESS },
    sample_data: { sample: { origin: "order.json", documents: [{ value: ORDER }] } },
  });

  // The transaction cannot run without its connection, so the map's input is unknown.
  await page.goto(`/drafts/${id}?step=all/row`);
  await user.press("Open data mapper");
  await expect(dialog).toContainText("No sample has reached this step");
  await expect(dialog).not.toContainText("A-1");
  await user.press("Cancel");

  await page.goto(`/drafts/${id}?step=all`);
  await user.press("New connection");
  await enterDatabase(user, dialog, cluster);
  await user.press("Save connection");
  await expect(dialog).toHaveCount(0);

  await user.click(page.locator('[data-step="all/row"]'));
  await user.press("Open data mapper");
  await expect(source).toContainText('"CUP"');
  await expect(source).not.toContainText("lines");
  await expect(field(page, "Target fields")).toContainText("qty");
  await user.press("Suggest mappings");
  await user.press("Accept 2 suggestions");
  await user.press("Apply mapping");

  await user.press("Run draft");
  await expect(page.getByRole("table", { name: "Output" })).toContainText("POT");

  await user.press("Deploy");
  await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
  await expect(dialog).toContainText("is deployed");
  await post("executions?wait=30s", { environment: "dev", process: "orders", documents: [ORDER] });
  await expect
    .poll(() => sql("SELECT sku, qty FROM order_lines ORDER BY sku"))
    .toEqual([
      ["CUP", 2],
      ["POT", 5],
      ["TEA", 1],
    ]);
});
