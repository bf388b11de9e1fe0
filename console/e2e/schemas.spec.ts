import { expect, expectAccessible, test, unique } from "./fixtures";

const ORDER = "<Order><Name>Ada</Name><Line><Sku>A-1</Sku><Price>9.90</Price></Line></Order>";

test("a sample becomes an edited, deployed schema", async ({ page, open, api }) => {
  const button = (name: string) => page.getByRole("button", { name, exact: true }).last();
  const fields = page.getByRole("region", { name: "Schema fields" });
  const name = unique("order");
  const text = `molecule: 2\nprocess: ${name}\nsteps:\n  - {id: check, type: validate}\n`;
  const files = { [`processes/${name}.yaml`]: text };
  const draft = await api("POST", "/drafts", { environment: "sandbox", process: name, files });
  await open("admin", `/drafts/${draft.id}`);

  await page.locator('[data-step="check"]').click();
  await button("Import schema").click();
  await page.getByLabel("Or paste one").fill(ORDER);
  await page.getByRole("checkbox", { name: "Line" }).check();
  await expect(fields).toContainText("Line list of objects");
  await expectAccessible(page);
  await button("Use schema").click();

  await button("Show fields").click();
  const source = page.getByLabel(`schemas/${name}.yaml`);
  await source.fill((await source.inputValue()).replace("Name", "Buyer"));
  await expect(fields).toContainText("Buyer text");
  await button("Save schema").click();
  await button("Deploy").click();
  await page.getByRole("dialog").getByRole("button", { name: "Deploy", exact: true }).click();
  await page.getByRole("link", { name: "View deployed" }).click();

  await page.getByRole("navigation", { name: "Main" }).getByText("Processes").click();
  await page.getByRole("link", { name: "Schemas" }).click();
  await page.getByRole("table", { name: "Schemas" }).getByRole("link", { name }).first().click();
  await expect(fields).toContainText("Buyer text");
});
