import { expect, expectAccessible, showcase, test, unique } from "./fixtures";

test("a failed order is resumed without a second charge", async ({ page, open, api }) => {
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const input = { number: unique("SO"), country: "DE", total: 5, refuse_once: 422 };
  const submission = { process: "fulfil-order", environment: "staging", input };
  const { execution } = await api("POST", "/executions?wait=30s", submission);
  await open("operator", `/executions/${execution}`);
  await button("Reveal failing document").click();
  await expect(page.getByRole("group", { name: "Request" })).toContainText('"carrier": "road"');

  await button("Other ways").click();
  await button("Edit input and retry").click();
  await expect(page.getByRole("textbox", { name: "country" })).toHaveValue("DE");
  await expect(page.getByText("would run again: charge")).toBeVisible();
  await expect(button("Retry with this input")).toBeDisabled();
  await expectAccessible(page);
  await button("Cancel").click();

  await button("Retry").click();
  await button("Resume instead").click();
  await button("Resume").click();
  await expect(page.getByText("Resumed at step")).toBeVisible();
  await expect(page.locator('[data-step="record"]')).toContainText("Done");
  const payments: string[] = await (await fetch(`${showcase.targets}/control/payments`)).json();
  expect(payments.filter((reference) => reference === input.number)).toHaveLength(1);
});

test("a refused retry leads to the control that it names", async ({
  page,
  open,
  api,
  expectedErrors,
}) => {
  expectedErrors.push(/409/);
  const dialog = page.getByRole("dialog").last();
  const input = { number: unique("IN"), amount: 12 };
  const submission = { process: "pay-invoice", environment: "staging", input };
  const { execution } = await api("POST", "/executions?wait=30s", submission);
  await open("operator", `/executions/${execution}`);
  await page.getByRole("button", { name: "Retry", exact: true }).click();
  await dialog.getByRole("button", { name: "Retry", exact: true }).click();
  const refusal = dialog.getByRole("alert");
  await expect(refusal).toContainText("For “Allow repeats”, run the input as new work.");
  await expect(refusal).not.toContainText("Leave out steps");
  await refusal.getByRole("button", { name: "Retry with new effect keys" }).click();
  await expect(dialog.getByLabel("Allow repeats")).toBeVisible();
});

test("a refused redrive leads to the repair plan", async ({ page, open, api }) => {
  const dialog = page.getByRole("dialog").last();
  const input = { id: unique("C"), company: "Shop", email: "a.b" };
  const submission = { process: "import-customers", environment: "staging", input };
  const { execution } = await api("POST", "/executions?wait=30s", submission);
  // The refusal is simulated, because this process can always redrive safely.
  const refused = "check the target, and if it has these rows, use `molecule repair --dismiss`";
  await page.route("**/deadletters/*/redrive", (route) =>
    route.fulfill({ json: { plan: { refused } } }),
  );
  await open("operator", `/executions/${execution}?tab=dead-letters`);
  await page.getByRole("button", { name: "Inspect" }).click();
  await page.getByRole("button", { name: "Review repair" }).click();
  await expect(dialog.getByRole("alert")).toContainText("For “Dismiss”");
  await dialog.getByRole("button", { name: "Open repair plan" }).click();
  await dialog.getByLabel("Dismiss").check();
  await dialog.getByLabel("Reason").fill("a newer record has arrived");
  await dialog.getByRole("button", { name: "Dismiss 1 failure" }).click();
  await expect(page).toHaveURL(/tab=bulk/);
  await expect(page.getByRole("dialog")).toHaveCount(0);
});
