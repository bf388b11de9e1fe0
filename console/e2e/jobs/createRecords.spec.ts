/** Create an application's records from the user's own file or webhook. */

import { createHmac } from "node:crypto";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import type { Page } from "@playwright/test";
import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";
import type { NewUser } from "./newUser";
import { field } from "./systems";

const KEY = "a-test-only-key";
const SECRET = "a-test-only-secret";
const TASKS = "No;Title;Due date;Hours\r\n007;Fix the gate;2027-02-01;1.5\r\n8;Paint it;;\r\n";
const EVENT = { id: "e1", data: { title: "Refund 7", description: "Broken lid" } };

/** Start a mock of Redmine that keeps the values of each new issue. */
async function startRedmine() {
  const created: unknown[] = [];
  const server = createServer(async (request, response) => {
    const send = (status: number, body: unknown) =>
      void response
        .writeHead(status, { "content-type": "application/json" })
        .end(JSON.stringify(body));
    if (request.headers["x-redmine-api-key"] !== KEY) return send(401, {});
    if (request.url === "/users/current.json") return send(200, { user: { id: 1 } });
    if (`${request.method} ${request.url}` !== "POST /issues.json") return send(404, {});
    const { issue } = (await json(request)) as { issue: object };
    send(201, { issue: { ...issue, id: created.push(issue) } });
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, created };
}

async function chooseIssues(page: Page, user: NewUser, url: string, subject: string) {
  await user.choose(page.getByRole("combobox", { name: "Application" }), "Redmine");
  await user.type(field(page, "Address"), url);
  await user.type(field(page, "API access key"), KEY);
  await user.press("Test and save");
  await user.choose(field(page, "Records"), "Create issues");
  await expect(page.getByRole("button", { name: "Create draft" })).toBeDisabled();
  await user.choose(field(page, "subject (required)"), subject);
  await user.choose(page.getByRole("combobox", { name: /^project_id/ }), "A fixed value…");
  await user.type(field(page, "Value of project_id"), "main");
}

async function deploy(page: Page, user: NewUser) {
  await expectAccessible(page);
  await user.press("Create draft");
  await expect(page.getByRole("button", { name: "No problems" })).toBeVisible();
  await user.press("Deploy");
  await expect(page.getByRole("dialog")).toContainText("2 of 2 passed");
  await user.press("Deploy");
  await expect(page.getByRole("dialog", { name: /is deployed/ })).toBeVisible();
}

test("each row of a watched file becomes one issue", async ({ page, user, cluster }) => {
  test.slow();
  const { url, created } = await startRedmine();
  async function drop(name: string, text: string, folder: string) {
    writeFileSync(join(cluster.folder, name), text);
    const isMoved = () => existsSync(join(cluster.folder, folder, name));
    await expect.poll(isMoved, { timeout: 60_000 }).toBe(true);
  }
  await page.goto("/processes");
  await user.press("New process");
  await page.getByText("Watched folder to REST API").click();
  await user.press("Next");
  await user.upload(field(page, "Your file"), "tasks.csv", TASKS);
  await user.choose(field(page, "Key"), "No");
  await user.type(field(page, "Folder"), cluster.folder);
  await chooseIssues(page, user, url, "Title");
  await expect(page.getByText("These fields of tasks.csv are not sent: No, Hours.")).toBeVisible();
  await user.choose(field(page, "estimated_hours"), "Hours");
  await deploy(page, user);

  await drop("first.csv", TASKS, "done");
  await drop("again.csv", `${TASKS}9;Oil it;;2\r\n`, "done");
  await drop("changed.csv", TASKS.replace("Paint it", "Another task"), "failed");
  expect(created).toHaveLength(3);
  expect(created).toEqual(
    expect.arrayContaining([
      { project_id: "main", subject: "Fix the gate", due_date: "2027-02-01", estimated_hours: 1.5 },
      { project_id: "main", subject: "Paint it" },
      { project_id: "main", subject: "Oil it", estimated_hours: 2 },
    ]),
  );
});

test("an application's signed webhook creates one issue", async ({ page, user, request }) => {
  test.slow();
  const { url, created } = await startRedmine();
  await user.click(page.getByRole("link", { name: /Webhook to REST API/ }));
  await user.press("Next");
  await user.choose(field(page, "Sender"), "Shopify: Events");
  await user.upload(field(page, "Your file"), "event.json", JSON.stringify(EVENT));
  const sender = page.getByRole("group", { name: "order-webhook-sender" });
  await user.type(sender.getByLabel("Key", { exact: true }), SECRET);
  await chooseIssues(page, user, url, "data.title");
  await user.choose(field(page, "description"), "data.description");
  await deploy(page, user);

  const address = await page.getByRole("group", { name: "URL", exact: true }).last().innerText();
  async function send(body: object, event: string, secret = SECRET) {
    const data = JSON.stringify(body);
    const headers = {
      "content-type": "application/json",
      "x-shopify-event-id": event,
      "x-shopify-topic": "refunds/create",
      "x-shopify-hmac-sha256": createHmac("sha256", secret).update(data).digest("base64"),
    };
    return (await request.post(address, { headers, data })).status();
  }
  await expect.poll(() => send(EVENT, "1")).toBe(202);
  await expect.poll(() => created.length).toBe(1);
  expect(await send({ ...EVENT, id: "e3" }, "2", "another")).toBe(401);
  expect(await send(EVENT, "3")).toBe(202);
  expect(await send({ id: "e2", data: { title: "Refund 8" } }, "4")).toBe(202);
  await expect
    .poll(() => created)
    .toEqual([
      { project_id: "main", subject: "Refund 7", description: "Broken lid" },
      { project_id: "main", subject: "Refund 8" },
    ]);
});
