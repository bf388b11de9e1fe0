import { readFile } from "node:fs/promises";
import { expect, expectAccessible, test, unique } from "./fixtures";

test("an operator reads and downloads balances", async ({ page, open, api }) => {
  const input = { number: unique("SUM"), country: "DE", total: 5 };
  const order = { process: "fulfil-order", environment: "staging", input };
  const { execution } = await api("POST", "/executions?wait=30s", order);
  await open("operator", `/executions/${execution}?tab=balance`);
  await expect(page.getByRole("row", { name: /^Total 1 / })).toBeVisible();

  await page.getByRole("navigation", { name: "Main" }).getByText("Executions").click();
  await page.getByRole("link", { name: "Balances" }).click();
  await expect(page.getByRole("table", { name: "fulfil-order in staging" }).first()).toBeVisible();
  await expectAccessible(page);
  const downloaded = page.waitForEvent("download");
  await page.getByRole("button", { name: "Download CSV" }).click();
  const file = await readFile(await (await downloaded).path(), "utf8");
  expect(file).toContain('"staging","fulfil-order","total"');
});
