import { readFile } from "node:fs/promises";
import { expect, expectAccessible, showcase, test, unique } from "./fixtures";

function submission(process: string, input: object) {
  return { process, environment: "staging", input };
}

function order(number: string, fields: object = {}) {
  const note = showcase.payloadMarker;
  return submission("fulfil-order", { number, country: "DE", total: 5, note, ...fields });
}

test("an operator resolves an in-doubt step from its evidence", async ({ page, open, api }) => {
  const number = unique("LOST");
  const invoice = submission("pay-invoice", { number, amount: 12, note: showcase.payloadMarker });
  const { execution } = await api("POST", "/executions?wait=30s", invoice);
  await open("operator", "/failures?tab=in-doubt&environment=staging");
  const card = page.locator("section", { hasText: number });
  await expect(card).toContainText("The step has no verify");
  await expect(card).not.toContainText(showcase.payloadMarker);
  await card.getByRole("button", { name: "Reveal request" }).click();
  await expect(card).toContainText(`"reference": "${number}"`);

  await card.getByRole("button", { name: "Resolve" }).click();
  await page.getByRole("radio", { name: "It took effect" }).check();
  await expectAccessible(page);
  await page.getByRole("dialog").getByRole("button", { name: "Resolve" }).click();
  await expect(card).toHaveCount(0);
  expect((await api("GET", `/executions/${execution}/result?wait=30s`)).state).toBe("COMPLETED");
  const payments: string[] = await (await fetch(`${showcase.targets}/control/payments`)).json();
  expect(payments.filter((reference) => reference === number)).toHaveLength(1);
});

test("an edited dead letter is redriven with its digits intact", async ({ page, open, api }) => {
  const digits = "12345678901234567891";
  await open("operator", "/executions?environment=staging&process=import-customers");
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await page.getByLabel("Input").fill(`{"id": ${digits}, "company": "Shop", "email": "a.b"}`);
  await page.getByRole("dialog").getByRole("button", { name: "Run" }).click();
  await page.getByRole("link", { name: "Show 1 dead letter" }).click();

  await page.getByRole("button", { name: "Inspect" }).click();
  await page.getByRole("button", { name: "Reveal document" }).click();
  await page.getByRole("button", { name: "Edit", exact: true }).click();
  const editor = page.getByRole("textbox", { name: "Document" });
  await editor.fill((await editor.inputValue()).replace("a.b", "a@example.com"));
  await page.getByRole("button", { name: "Review repair" }).click();
  await expect(page.getByText("takes the edited document and starts at step")).toBeVisible();
  await page.getByRole("dialog").getByRole("button", { name: "Repair", exact: true }).click();

  const original = page.url();
  await expect(page.getByText("The document was sent again.")).toBeVisible();
  await page.getByRole("link", { name: "Open the new execution" }).click();
  const redriven = new URL(page.url()).pathname.split("/").at(-1)!;
  expect(original).not.toContain(redriven);
  expect((await api("GET", `/executions/${redriven}/result?wait=30s`)).state).toBe("COMPLETED");
  await page.goto(`/executions/${redriven}?tab=data`);
  await page.getByRole("button", { name: "Reveal input" }).click();
  await expect(page.getByRole("group", { name: "Input" })).toContainText(`"id": ${digits}`);
  await expect(page.getByRole("group", { name: "Input" })).toContainText("a@example.com");
});

test("a search for a business key shows the record's journey", async ({ page, open, api }) => {
  const id = unique("C");
  const customer = submission("import-customers", { id, company: "Shop", email: "a.b" });
  await api("POST", "/executions?wait=30s", customer);
  await open("operator", `/executions?environment=staging&q=${id}`);
  await page.getByRole("button", { name: "customer", exact: true }).click();
  const card = page.locator("section", { hasText: `customer=${id} in staging` });
  await expect(card).toContainText("Rejected");
  await expectAccessible(page);

  await card.getByRole("button", { name: "Dead letter" }).click();
  await page.getByRole("button", { name: "Discard", exact: true }).click();
  const dialog = page.getByRole("dialog", { name: "Discard this dead letter?" });
  await dialog.getByLabel("Reason").fill("a test customer");
  await dialog.getByRole("button", { name: "Discard" }).click();
  await expect(card).toContainText("Discarded");
});

test("a repair clears only the failures that it showed", async ({ page, open, api }) => {
  const fail = () => api("POST", "/executions?wait=30s", order(unique("SO"), { refuse_once: 410 }));
  const since = Date.now();
  const failed = await Promise.all([fail(), fail()]);
  await open("operator", `/failures?environment=staging&since=${since}`);
  const group = page.getByRole("row", { name: "http_410" });
  await group.getByRole("button", { name: "Repair" }).click();
  await expect(page.getByText("Exactly 2 failures")).toBeVisible();
  const late = await fail();
  await page.getByRole("button", { name: "Repair 2 failures" }).click();

  const action = page.getByRole("row", { name: "http_410" }).first();
  await expect(action).toContainText("2 of 2 arrived");
  await action.getByRole("button", { name: "Show items" }).click();
  for (const { execution } of failed) await expect(page.getByText(execution)).toBeVisible();

  await page.goto(`/failures?environment=staging&since=${since}`);
  await group.getByRole("button", { name: "Repair" }).click();
  await expect(page.getByText("Exactly 1 failure")).toBeVisible();
  await page.getByRole("button", { name: "Repair 1 failure" }).click();
  await expect(action).toContainText("1 of 1 arrived");
  await page.goto(`/failures?environment=staging&process=fulfil-order&since=${since}`);
  await expect(
    page.getByText(/No failed executions|This list is incomplete/).or(page.getByRole("table")),
  ).toBeVisible();
  await expect(group).toHaveCount(0);

  await page.goto(`/executions/${late.execution}`);
  await page.getByText("Latest retry:").getByRole("link").click();
  await expect(page).not.toHaveURL(new RegExp(late.execution));
  await expect(page.getByRole("link", { name: late.execution })).toBeVisible();
});

test("a search is kept in the URL and exported as text", async ({ page, open, api }) => {
  const key = unique("Müller");
  await Promise.all([`=${key}`, key].map((n) => api("POST", "/executions?wait=30s", order(n))));
  await open("operator", "/executions");
  await page.getByRole("searchbox").fill(key);
  await expect(page).toHaveURL(/q=M/);
  await page.reload();
  await expect(page.locator("tbody tr")).toHaveCount(2);

  const downloading = page.waitForEvent("download");
  await page.getByRole("button", { name: "Export CSV" }).click();
  const csv = await readFile(await (await downloading).path(), "utf8");
  expect(csv.trim().split("\r\n")).toHaveLength(3);
  expect(csv).toContain(`,"'=${key}"\r\n`);
  expect(csv).toContain(`,"${key}"\r\n`);
});

test("a viewer sees where an execution failed, but no payload", async ({ page, open, api }) => {
  const refused = order(unique("SO"), { refuse_once: 422 });
  const { execution } = await api("POST", "/executions?wait=30s", refused);
  await open("viewer", `/executions/${execution}`);
  await expect(page.getByText("Failed in step book-shipment")).toBeVisible();
  await expect(page.locator('[data-step="book-shipment"]')).toContainText("Failed");
  await page.locator('[data-step="charge"]').click();
  await expect(page.getByRole("button", { name: "Reveal output" })).toBeDisabled();
  await expect(page.getByRole("button", { name: "Repair", exact: true })).toBeDisabled();
  await expect(page.locator("body")).not.toContainText(showcase.payloadMarker);
  await expectAccessible(page);
});
