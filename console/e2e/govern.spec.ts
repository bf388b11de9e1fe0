import { readFile } from "node:fs/promises";
import type { Page } from "@playwright/test";
import { expect, expectAccessible, showcase, test, unique } from "./fixtures";

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const row = (page: Page, text: string) => page.getByRole("row").filter({ hasText: text });

async function confirm(page: Page, name: string, fields: Record<string, string> = {}) {
  const dialog = page.getByRole("dialog");
  for (const [label, value] of Object.entries(fields)) await dialog.getByLabel(label).fill(value);
  await dialog.getByRole("button", { name, exact: true }).click();
}

test("a second user approves a promotion, which is audited and can be rolled back", async ({
  page,
  open,
  api,
  expectedErrors,
}) => {
  // The API reports a request for approval with status 409.
  expectedErrors.push(/409.*\/promote$/);
  const process = unique("greet");
  const [source, target] = [unique("qa"), unique("live")];
  const requireApproval = (approval: boolean) =>
    api("POST", `/environments/${target}/promotion-rule`, { approval });
  for (const environment of [source, target]) {
    const files = {
      [`environments/${environment}.yaml`]: `environment: ${environment}\n`,
      [`processes/${process}.yaml`]: `molecule: 2
process: ${process}
trigger: {type: manual}
steps:
  - {id: greet, type: map, to: {text: "'made in ${environment}'"}}
`,
    };
    await api("POST", `/apply?environment=${environment}`, { files });
  }
  await requireApproval(true);
  const active = async () =>
    (await api("GET", `/environments/${target}/files?fresh=true`)).files[
      `processes/${process}.yaml`
    ];

  await open("deployer", `/environments?q=${process}`);
  await expect(row(page, process)).toContainText("2 versions");
  await button(page, `Promote ${process} from ${source}`).click();
  await page.getByLabel("Target environment").selectOption(target);
  await expect(page.getByText(/changes from .*made in live.* to .*made in qa/)).toBeVisible();
  await page.getByText("Changed lines").click();
  await expect(page.locator("del")).toContainText("made in live");
  await expect(page.locator("ins")).toContainText("made in qa");
  await expectAccessible(page);
  await confirm(page, "Request approval", { Reason: "new greeting" });
  await expect(page.getByText("Nothing is deployed yet")).toBeVisible();
  await expect(button(page, "Approve")).toHaveAccessibleDescription(/Another user must approve/);
  expect(await active()).toContain("made in live");

  await open("approver", new URL(page.url()).pathname);
  await button(page, "Approve").click();
  await confirm(page, "Approve and deploy", { Reason: `reviewed ${process}` });
  await expect(page.getByText("Deployed", { exact: true })).toBeVisible();
  expect(await active()).toContain("made in qa");

  await open("admin", "/audit");
  await page.getByLabel("Action").fill("promotion.*");
  await expect(row(page, `reviewed ${process}`)).toContainText(/approver.*promotion\.approve/);

  await requireApproval(false);
  await page.goto(`/environments?q=${process}`);
  await button(page, `Roll back ${process} in ${target}`).click();
  await confirm(page, "Roll back");
  await expect(page.getByText(`Rolled back ${process}`)).toBeVisible();
  expect(await active()).toContain("made in live");
});

test("an admin creates a user, and a token that works until it is revoked", async ({
  page,
  open,
  api,
  request,
}) => {
  const [user, token] = [unique("user"), unique("ci")];
  await open("admin", "/access");
  await button(page, "Create user").click();
  await page.getByRole("dialog").getByLabel("Role").selectOption("operator");
  await confirm(page, "Create", {
    Name: user,
    Password: unique("plum-kettle"),
    Environments: "dev",
  });
  await expect(row(page, user)).toContainText("operator (dev)");

  await page.getByRole("tab", { name: "API tokens" }).click();
  await button(page, "Create token").click();
  await confirm(page, "Create", { Name: token });
  const secret = await page.getByRole("dialog").locator("pre").innerText();
  await button(page, "Done").click();
  await expect(page.locator("body")).not.toContainText(secret);
  const status = async () => {
    const headers = { authorization: `Bearer ${secret}` };
    return (await request.get(`${showcase.nodes.n1}/api/v1/processes`, { headers })).status();
  };
  expect(await status()).toBe(200);
  await row(page, token).getByRole("button", { name: "Revoke" }).click();
  await confirm(page, "Revoke");
  await expect.poll(status).toBe(401);
  await api("DELETE", `/users/${user}`);
});

test("the audit log is verified and exported", async ({ page, open }) => {
  await open("admin", "/audit");
  const download = page.waitForEvent("download");
  await button(page, "Export all").click();
  const lines = (await readFile(await (await download).path(), "utf8")).trim().split("\n");
  expect(JSON.parse(lines.at(-1)!).hash).toBe(JSON.parse(lines[0]!).chain.last_hash);
  await button(page, "Verify").click();
  await confirm(page, "Verify the chain");
  await expect(page.getByText(/The chain on \w+ is intact/)).toBeVisible();
});

test("a connection shows its users and credential, and is tested from every node", async ({
  page,
  open,
}) => {
  await open("operator", "/connections/staging/payments");
  await expect(row(page, "pay-invoice")).toBeVisible();
  await expect(page.getByRole("link", { name: "payments-token" })).toBeVisible();
  await button(page, "Test from every node").click();
  for (const node of Object.keys(showcase.nodes)) {
    await expect(row(page, node)).toContainText("Passed");
  }
});
