/** Pull an API's changed customers into PostgreSQL on a schedule, and report failures to a chat. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";
import { expect, expectAccessible } from "../fixtures";
import { PYTHON, ROOT } from "../startCluster";
import { test } from "./newUser";
import { enterDatabase, field } from "./systems";

const KEY = "a-test-only-key";
const CHAT = "/services/a-test-only-hook";
const customer = (id: number, name: string, day: number) => ({
  id,
  name,
  updated_at: `2020-03-0${day}T09:00:00Z`,
});

/** Start a chat webhook, and an API that lists the changes after a time in pages of two. */
async function startShop() {
  const shop = {
    customers: [customer(1, "Ada", 1), customer(2, "Kurt", 2), customer(3, "Grace", 3)],
    served: [] as number[],
    messages: [] as string[],
    isRetired: false,
  };
  const server = createServer((request, response) => {
    const { pathname, searchParams: query } = new URL(request.url!, "http://127.0.0.1");
    const send = (status: number, body: unknown) =>
      void response
        .writeHead(status, { "content-type": "application/json" })
        .end(JSON.stringify(body));
    if (pathname === CHAT)
      return void json(request).then((body) =>
        send(200, shop.messages.push((body as { text: string }).text)),
      );
    if (request.headers["x-api-key"] !== KEY) return send(401, {});
    if (shop.isRetired) return send(410, { error: "This version was retired." });
    const end = 2 * Number(query.get("page"));
    const items = shop.customers
      .filter((each) => each.updated_at > (query.get("updated_since") ?? ""))
      .slice(end - 2, end);
    shop.served.push(...items.map(({ id }) => id));
    send(200, { items });
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { shop, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test.describe.configure({ timeout: 240_000 });

test("a new user pulls an API's changes, and is told when that fails", async ({
  page,
  user,
  cluster,
  arrived,
}) => {
  const { shop, url } = await startShop();
  const settings = page.getByRole("region", { name: "Settings" });
  const dialog = page.getByRole("dialog");
  const input = (name: string) => settings.getByRole("textbox", { name, exact: true });
  async function add(search: string, name: string | RegExp) {
    await user.press("Add step");
    await user.type(page.getByRole("textbox", { name: "Search" }), search);
    await user.click(page.getByRole("menuitem", { name }).first());
  }
  const command = ["-m", "molecule", "execution", "submit", "pull", "--wait", "60s"];
  const submit = () =>
    promisify(execFile)(
      PYTHON,
      [...command, "--environment", "dev", "--context", cluster.context],
      { cwd: ROOT },
    );

  await user.click(page.getByRole("link", { name: "Start with a blank process" }));
  await user.type(field(page, "Name"), "pull");
  await user.press("Create draft");
  await add("night", "Schedule");

  await add("since last run", /Fetch all pages/);
  await user.press("New connection");
  await user.type(field(dialog, "Base URL"), url);
  await user.choose(field(dialog, "Sign-in method"), "API key");
  await user.type(field(dialog, "API key"), KEY);
  await user.press("Save connection");
  await expect(dialog).toHaveCount(0);
  await user.type(input("Path"), "/customers");
  await user.choose(field(settings, "Paging"), "Page number");
  await user.type(input("Items of a page"), "items");
  await user.type(input("Only changes since the last run"), "updated_at");
  await user.type(input("Parameter that asks for changes"), "updated_since");

  await add("postgres", "Database: Insert or update rows");
  await user.press("New connection");
  await enterDatabase(user, dialog, cluster);
  await user.press("Save connection");
  await expect(dialog).toHaveCount(0);
  await user.click(settings.getByRole("combobox", { name: "Table" }));
  await user.click(page.getByRole("option", { name: "contacts", exact: true }));
  await expect(settings.getByRole("combobox", { name: "Key columns 1" })).toHaveValue("id");

  await add("on failure", "Tell me when it fails");
  await user.type(field(dialog, "Webhook URL"), url + CHAT);
  await expectAccessible(page);
  await user.press("Save and send a test");
  await expect(dialog).toHaveCount(0);
  expect(shop.messages).toHaveLength(1);

  await user.press("Deploy");
  await expect(dialog.getByRole("checkbox").first()).toBeChecked();
  await user.press("Deploy");
  await user.press("Run now");
  await expect(page.locator(".page-heading")).toContainText("Completed", { timeout: 60_000 });
  expect(await arrived("contacts")).toEqual(["1 Ada", "2 Kurt", "3 Grace"]);
  expect(user.clicks).toBeLessThanOrEqual(40);

  shop.customers[0] = customer(1, "Ada King", 4);
  shop.customers.push(customer(4, "Alan", 3));
  shop.isRetired = true;
  await expect(submit()).rejects.toThrow();
  shop.isRetired = false;
  shop.served = [];
  await submit();
  expect(shop.served).toEqual([1, 3, 4]);
  expect(await arrived("contacts")).toEqual(["1 Ada King", "2 Kurt", "3 Grace", "4 Alan"]);

  await expect.poll(() => shop.messages[1], { timeout: 60_000 }).toMatch(/pull failed.*http_410/s);
  expect(shop.messages[1]).not.toContain("This version was retired");
  const link = new URL(/Execution: (\S+)/.exec(shop.messages[1]!)![1]!);
  expect(link.origin).toBe(cluster.url);
  await page.goto(link.pathname);
  await expect(page.locator(".page-heading")).toContainText("Failed");

  await page.goto("/processes/dev/pull");
  await page.getByRole("button", { name: "Tell me when it fails" }).click();
  await dialog.getByRole("button", { name: "Switch off" }).click();
  await expect(dialog).not.toContainText("Failures go to");
});
