import { createHmac } from "node:crypto";
import { expect, expectAccessible, test, unique } from "./fixtures";

function currentCode(key: string): string {
  const digit = (letter: string) => BigInt("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(letter));
  const number = Array.from(key.replaceAll(" ", ""), digit).reduce((sum, each) => sum * 32n + each);
  const step = Buffer.alloc(8);
  step.writeUInt32BE(Math.floor(Date.now() / 30_000), 4);
  const secret = Buffer.from(number.toString(16).padStart(40, "0"), "hex");
  const digest = createHmac("sha1", secret).update(step).digest();
  const code = (digest.readUInt32BE(digest.readUInt8(19) % 16) % 2 ** 31) % 1_000_000;
  return String(code).padStart(6, "0");
}

test("a user sets up an app, uses a recovery code and turns it off", async ({
  page,
  api,
  expectedErrors,
}) => {
  expectedErrors.push(/status of 401/);
  const [name, password] = [unique("user"), "plum kettle orbit nine"];
  await api("POST", "/users", { name, password, role: "viewer" });
  const enter = async (label: string, text: string) => {
    await page.getByRole("textbox", { name: label }).fill(text);
    await page.keyboard.press("Enter");
  };
  const signIn = async () => {
    await page.getByLabel("User").fill(name);
    await enter("Password", password);
  };
  await page.goto("/access");
  await signIn();
  await page.getByRole("button", { name: "Set up authenticator app" }).click();
  await enter("Password", password);
  const key = await page.getByRole("dialog").locator("code").innerText();
  await expectAccessible(page);
  await enter("Code", currentCode(key));
  const [recoveryCode = "", secondCode = ""] = (await page.locator("pre").innerText()).split("\n");
  await page.getByRole("button", { name: "I have saved them" }).click();

  await page.getByRole("button", { name: "Sign out" }).click();
  await signIn();
  await enter("Code", recoveryCode);
  await expect(page.getByRole("button", { name: "Sign out" })).toBeVisible();
  await page.goto("/access?tab=totp");
  await page.getByRole("button", { name: "Turn off" }).click();
  await enter("Code", secondCode);
  await expect(page.getByText("No second factor is set up")).toBeVisible();
  await api("DELETE", `/users/${name}`);
  await expect(page.getByLabel("Password")).toBeVisible();
});
