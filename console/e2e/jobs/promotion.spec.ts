/** Promote a process to a new environment, and find the work that it does there. */

import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";

const PROCESS = `molecule: 2
process: orders
owner: shop@example.com
trigger: {type: schedule, every: 5s}
options: {track: {number: number}}
steps:
  - {id: order, type: map, to: {source: $environment.name}}
  - {id: send, type: http.request, connection: shop, method: POST, path: /orders, timeout: 30s}
`;

test("a first promotion asks for its connection and its trigger", async ({
  page,
  user,
  cluster,
  admin: { molecule, apply },
  arrived,
  expectedErrors,
}) => {
  test.setTimeout(240_000);
  const shop = { base_url: `${cluster.systems}/api`, credential: "dev-key" };
  const files = {
    "processes/orders.yaml": PROCESS,
    "connections/shop.yaml": "{connection: shop, connector: http, auth: {type: api_key}}",
    "environments/dev.yaml": JSON.stringify({
      environment: "dev",
      connections: { shop },
      triggers: { orders: true },
    }),
  };
  molecule("credential set dev-key --file - --environment dev", cluster.apiKey);
  apply(files);
  const field = (name: string) => page.getByLabel(name, { exact: true });
  const sidebar = page.getByRole("navigation", { name: "Main" });
  await expect(sidebar.getByRole("link")).toHaveCount(8);

  await user.click(sidebar.getByText("Environments"));
  await user.press("New environment");
  await user.type(field("Name"), "prod");
  await user.press("Create environment");
  await user.press("Promote orders from dev");
  await expect(field("Switch the trigger on in prod")).toBeChecked();
  await expectAccessible(page);

  // The user overlooks the connection at first.
  expectedErrors.push(/422.*\/promote$/);
  await user.press("Promote");
  await expect(page.getByText("Set up the connection shop in prod first")).toBeVisible();
  await user.press("Set up shop");
  await expect(field("Base URL")).toHaveValue("");
  await user.type(field("Base URL"), shop.base_url);
  await user.type(field("API key"), cluster.apiKey);
  await user.press("Save connection");
  await expect(page.getByRole("cell", { name: shop.base_url })).toBeVisible();
  await user.press("Promote");
  await expect(page.getByText("Promoted orders to prod. Its trigger is on.")).toBeVisible();
  await expect(page.getByText("In sync")).toBeVisible();
  await expect
    .poll(() => arrived("orders"), { timeout: 60_000 })
    .toContainEqual({ source: "prod" });
  expect(user.clicks).toBeLessThanOrEqual(12);

  await page.keyboard.press("Control+k");
  await page.keyboard.type("Orders");
  await expect(page.getByRole("option", { name: "orders Process in prod" })).toBeVisible();
  await expectAccessible(page, "header");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await expect(page).toHaveURL("/processes/prod/orders");
  await page.getByRole("button", { name: "Switch trigger off" }).click();
  await page.getByRole("button", { name: "Switch off" }).click();
  await sidebar.getByText("Environments").click();
  await expect(page.getByRole("link", { name: "Trigger off" })).toBeVisible();
  await expect(page.getByText("In sync")).toHaveCount(0);

  molecule('execution submit orders --environment dev --input {"number":"SO-4711"} --wait 30s');
  await field("Find anything").fill("SO-4711");
  await page.keyboard.press("Enter");
  await expect(page).toHaveURL(/executions\/e/);
  await expect(page.getByText(/^v1 \(.*admin\)$/)).toBeVisible();
});
