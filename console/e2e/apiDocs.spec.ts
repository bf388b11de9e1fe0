import { expect, expectAccessible, test } from "./fixtures";

test("the API reference finds an operation and shows how to call it", async ({ page, open }) => {
  await open("viewer", "/api/docs");
  await page.getByRole("searchbox", { name: "Search" }).fill("post submit an execution");
  await page.getByRole("button", { name: /^POST \/api\/v1\/executions Submit/ }).click();
  await page.reload();
  await expect(page.getByRole("group", { name: "curl command" })).toContainText(
    'curl -X POST "$MOLECULE_URL/api/v1/executions"',
  );
  await expect(page.getByText("Idempotency-Key", { exact: true })).toBeVisible();
  await expectAccessible(page);
});
