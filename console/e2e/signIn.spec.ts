import { expect, expectAccessible, showcase, test } from "./fixtures";

test("a user signs in with a password, and out again", async ({ page, expectedErrors }) => {
  expectedErrors.push(/401.*\/auth\/login/);
  await page.goto("/");
  await page.getByLabel("User").fill("viewer");
  await page.getByLabel("Password").fill("not the password");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("password");
  await expectAccessible(page);

  await page.getByLabel("Password").fill(showcase.password);
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Overview");

  await page.getByRole("button", { name: "Sign out" }).click();
  await expect(page.getByLabel("Password")).toBeVisible();
});
