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
