/** The behaviour that all dialogs, buttons and lists share, on a cluster that is no hub. */

import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";

const process = (name: string, step: string) =>
  `molecule: 2\nprocess: ${name}\nowner: shop@example.com\ntrigger: {type: manual}\nsteps:\n  - ${step}\n`;

const FILES = {
  "processes/orders.yaml": process("orders", "{id: put, type: queue.put, queue: parcels}"),
  "processes/purchase.yaml": process(
    "purchase",
    '{id: review, type: approval, question: "Buy?", from: ["user:maria"], timeout: 2d, on_timeout: reject}',
  ),
  "processes/check.yaml": process(
    "check",
    "{id: check, type: validate, rules: [{name: the email must be known, that: email = 'a'}], on_error: dead_letter}",
  ),
  "environments/dev.yaml": "{environment: dev}",
};

test("input and positions are kept, and each action is sent once", async ({
  page,
  user,
  admin: { api, apply },
}) => {
  test.setTimeout(360_000);
  const submit = (process: string, input = {}) =>
    api("/executions", { environment: "dev", process, input });
  apply(FILES);
  for (let count = 0; count < 130; count++) await submit("orders");
  await submit("purchase");
  await submit("check", { email: "none" });

  const field = (name: string) => page.getByLabel(name, { exact: true });
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const question = page.getByRole("dialog", { name: "Discard your changes?" });
  const sidebar = page.getByRole("navigation", { name: "Main" });
  const posts: string[] = [];
  page.on("request", (request) => {
    if (request.method() === "POST") posts.push(new URL(request.url()).pathname);
  });

  await test.step("Escape, Cancel, Back and a reload ask before they discard input", async () => {
    await page.goto("/executions");
    await sidebar.getByText("Processes").click();
    await user.press("New process");
    await expect(field("Name")).toBeFocused();
    await page.keyboard.press("Escape");
    await expect(page.getByRole("dialog")).toHaveCount(0);

    await user.press("New process");
    await user.type(field("Name"), "invoices");
    await page.keyboard.press("Escape");
    await expect(question).toBeVisible();
    await expectAccessible(page, ".overlay");
    await page.keyboard.press("Escape");
    await expect(question).toBeHidden();
    await user.press("Cancel");
    await user.press("Keep editing");
    await expect(field("Name")).toHaveValue("invoices");

    const prompt = page.waitForEvent("dialog");
    await page.evaluate(() => void setTimeout(() => location.reload()));
    await (await prompt).dismiss();
    await page.evaluate(() => history.back());
    await user.press("Keep editing");
    await expect(field("Name")).toHaveValue("invoices");
    await page.evaluate(() => history.back());
    await user.press("Discard");
    await expect(page).toHaveURL("/executions");
    await expect(page.getByRole("dialog")).toHaveCount(0);
  });

  await test.step("Back and the link to the list return to the same row", async () => {
    await page.goto("/executions?process=orders");
    const rows = page.getByRole("table").locator("tbody tr");
    while ((await rows.count()) < 130) {
      const count = await rows.count();
      if (count) await user.press("Show more");
      await expect(rows).not.toHaveCount(count);
    }
    const link = rows.nth(120).locator('a[href^="/executions/"]').first();
    const parent = page.locator(".page-parent a");
    for (const goBack of [() => page.goBack(), () => parent.click()]) {
      await link.click();
      await expect(parent).toBeVisible();
      await goBack();
      await expect(page).toHaveURL("/executions?process=orders");
      await expect(link).toBeInViewport();
    }
    await link.click();
    await sidebar.getByText("Executions").click();
    await expect(rows.first()).toBeInViewport();
  });

  await test.step("a role needs a known environment, and a double click creates one user", async () => {
    await page.goto("/access?tab=users");
    await user.press("Create user");
    await field("Name").fill("maria");
    await field("Password").fill("a-test-only-password");
    await field("Environments").fill("Dev");
    await user.press("Create");
    await expect(page.getByText("There is no environment Dev. Did you mean dev?")).toBeVisible();
    await field("Environments").fill("dev");
    await button("Create").dblclick();
    await expect(page.getByRole("cell", { name: "viewer (dev)" })).toBeVisible();
    expect(posts.filter((path) => path.endsWith("/users"))).toHaveLength(1);
  });

  await test.step("a form that is submitted twice starts one execution", async () => {
    await page.goto("/executions?environment=dev&process=orders");
    await user.press("Run");
    await expect(button("Run")).toBeEnabled();
    await page.locator("form").evaluate((form: HTMLFormElement) => {
      form.requestSubmit();
      form.requestSubmit();
    });
    await expect(page).toHaveURL(/executions\/e/);
    expect(posts.filter((path) => path.endsWith("/executions"))).toHaveLength(1);
  });

  await test.step("a queue can be read, paused and purged", async () => {
    await page.goto("/queues");
    await expect(page.getByRole("cell", { name: "131", exact: true })).toBeVisible();
    await user.press("View items");
    await page.getByRole("button", { name: /^Reveal/ }).click();
    await expect(page.getByRole("cell", { name: "Waiting" })).toHaveCount(20);
    await page.keyboard.press("Escape");
    for (const [name, done] of [
      ["Pause", "The queue parcels is paused."],
      ["Purge", "Deleted 131 items."],
    ] as const) {
      await user.press(name);
      await page.getByRole("dialog").getByRole("button", { name }).click();
      await expect(page.getByText(done)).toBeVisible();
    }
  });

  await test.step("a renamed step keeps its response, and a taken name is refused", async () => {
    const files = {
      "processes/mine.yaml": process("mine", "{id: put, type: queue.put, queue: a}"),
    };
    const sample_data = { answers: { put: { kept: true } } };
    const { id } = await api("/drafts", {
      environment: "dev",
      process: "mine",
      files,
      sample_data,
    });
    await page.goto(`/drafts/${id}?step=put`);
    await user.type(field("ID"), "send");
    await expect
      .poll(async () => (await api(`/drafts/${id}`)).sample_data.answers)
      .toEqual({ send: { kept: true } });

    await page.goto(`/drafts/${id}`);
    await user.type(field("Process"), "orders");
    await expect(page.getByRole("alert")).toContainText("already has another process named orders");
    await expect(button("Deploy")).toBeDisabled();
    await user.type(field("Process"), "orders-2");
    await expect(button("Deploy")).toBeEnabled();
    await expect(page.getByText("Saved", { exact: true })).toBeVisible();
  });

  await test.step("a link asks before it discards a correction", async () => {
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.goto("/failures?tab=dead-letters");
    await expect(page.getByText("the email must be known").first()).toBeVisible();
    await user.press("Inspect");
    await page.getByRole("button", { name: /^Reveal/ }).click();
    await user.press("Edit");
    await field("Document").fill('{"email": "a"}');
    const link = page.getByRole("dialog").locator('a[href^="/executions/"]').first();
    await link.click();
    await user.press("Keep editing");
    await expect(field("Document")).toHaveValue('{"email": "a"}');
    await link.click();
    await user.press("Discard");
    await expect(page).toHaveURL(/executions\/e/);
  });

  await test.step("Review is visible on a phone", async () => {
    await page.setViewportSize({ width: 375, height: 740 });
    await page.goto("/approvals");
    await expect(button("Review")).toBeInViewport({ ratio: 1 });
  });
});
