import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { strFromU8, unzipSync } from "fflate";
import { expect, expectAccessible, showcase, test, unique } from "./fixtures";

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).last();
const field = (page: Page, name: string) => page.getByRole("textbox", { name, exact: true });

async function addStep(page: Page, type: string) {
  await button(page, "Add step").click();
  await field(page, "Search").fill(type);
  await page.getByRole("menuitem").first().click();
}

async function pasteJson(page: Page, value: unknown) {
  await field(page, "JSON").fill(JSON.stringify(value));
  await button(page, "Use JSON").click();
}

test("a designer builds, tests, deploys and runs a process without YAML", async ({
  page,
  open,
  api,
}) => {
  const [name, environment] = [unique("send-contact"), "sandbox"];
  const contact = { first_name: "Ada", mail_address: "ada@example.com" };
  const { hostname, port } = new URL(showcase.targets);
  const grant = { hosts: [hostname], ports: [port] };
  await api("POST", `/environments/${environment}/outbound/allow`, grant);
  await open("designer", "/processes");
  await button(page, "New process").click();
  await field(page, "Name").fill(name);
  await page.getByRole("dialog").getByLabel("Environment").selectOption("New environment…");
  await field(page, "New environment").fill(environment);
  await button(page, "Create draft").click();

  await button(page, "Input").click();
  await button(page, "Paste JSON").click();
  await pasteJson(page, contact);

  await addStep(page, "map");
  await button(page, "Open data mapper").click();
  await button(page, "Import fields").click();
  await pasteJson(page, { firstName: "", recipient: "" });
  await page.getByRole("treeitem", { name: /^mail_address/ }).click();
  await page.getByRole("treeitem", { name: /^recipient/ }).click();
  await button(page, "Suggest mappings").click();
  await button(page, "Accept 1 suggestion").click();
  await button(page, "Apply mapping").click();

  await button(page, "Connections").click();
  await button(page, "Add connection").click();
  await page.getByRole("dialog").getByLabel("Name", { exact: true }).fill(name);
  await field(page, "Base URL").fill(`${showcase.targets}/crm`);
  await button(page, "Save connection").click();
  await button(page, "Done").click();

  await addStep(page, "http.request");
  await page.getByRole("combobox", { name: "Connection", exact: true }).fill(name);
  await page.keyboard.press("Tab");
  await page.getByRole("combobox", { name: "Method", exact: true }).selectOption("PUT");
  await field(page, "Path").fill("/contacts");
  await button(page, "Run draft").click();
  const result = page.getByRole("group", { name: "Result panel" });
  await result.getByRole("button", { name: "Pin a response" }).click();
  await button(page, "Pin and run").click();
  await expect(result).toContainText("PUT /contacts");
  const sent = result.getByRole("group", { name: /^Sent by/ });
  await expect(sent).toContainText('"recipient": "ada@example.com"');
  await expect(sent).toContainText('"firstName": "Ada"');
  await expect(page.locator('[data-step="map"]')).toContainText("Done");
  await expectAccessible(page);

  await button(page, "Save as test case").click();
  await page.getByRole("dialog").getByLabel("Name").fill("sends a contact");
  await button(page, "Save test case").click();
  await expect(page.getByText("1 of 1 passed")).toBeVisible();

  await button(page, "Deploy").click();
  await button(page, "Show the full plan").click();
  await expect(page.getByRole("dialog")).toContainText("recipient: mail_address");
  await field(page, "Reason (optional)").fill("First version");
  await button(page, "Deploy").click();
  await expect(page.getByRole("dialog", { name: `${name} is deployed` })).toBeVisible();
  await button(page, "Close").click();

  const downloading = page.waitForEvent("download");
  await button(page, "Download").click();
  const zip = unzipSync(readFileSync(await (await downloading).path()));
  const files = Object.fromEntries(Object.entries(zip).map(([path, b]) => [path, strFromU8(b)]));
  const plan = await api("POST", `/apply/plan?environment=${environment}`, { files });
  expect(plan).toMatchObject({ changes: false });
  expect(plan.processes).toContainEqual(expect.objectContaining({ process: name }));

  await page.getByRole("link", { name: "View deployed" }).click();
  await expect(page.getByRole("heading", { name: "Active version" })).toBeVisible();
  await expect(page.getByRole("table", { name: "Versions" })).toContainText("First version");
  await button(page, "Run").click();
  await field(page, "Input").fill(JSON.stringify(contact));
  await button(page, "Run").click();
  await expect(page).toHaveURL(/\/executions\//);
  await expect(page.locator(".page-heading")).toContainText("Completed");

  await page.goBack();
  await button(page, "Undeploy").click();
  await button(page, "Undeploy").click();
  await expect(page).toHaveURL("/processes");
  const { items } = await api("GET", `/drafts?process=${name}`);
  await api("DELETE", `/drafts/${items[0].id}`);
});

test("neither an outage nor another editor costs a draft its text", async ({
  page,
  open,
  api,
  expectedErrors,
}) => {
  expectedErrors.push(/ERR_FAILED.*\/drafts\//, /409.*\/drafts\//);
  const process = unique("shared");
  const path = `processes/${process}.yaml`;
  const text = (message: string) =>
    `molecule: 2\nprocess: ${process}\ntrigger: {type: manual}\nsteps:\n  - {id: note, type: log, message: ${message}}\n`;
  const files = { [path]: text("original") };
  const { id } = await api("POST", "/drafts", { environment: "dev", process, files });
  const stored = async (draft: string) => (await api("GET", `/drafts/${draft}`)).files[path];
  await open("designer", `/drafts/${id}`);

  await page.route(`**/api/v1/drafts/${id}`, (route) => route.abort());
  await page.locator('[data-step="note"]').click();
  await field(page, "Message").fill("mine");
  await expect(page.getByText("Offline", { exact: true })).toBeVisible();
  await api("PUT", `/drafts/${id}`, { revision: 1, files: { [path]: text("theirs") } });
  page.on("dialog", (dialog) => dialog.accept());
  await page.goto("about:blank");
  await page.unrouteAll();
  await page.goto(`/drafts/${id}`);

  const conflict = page.getByRole("dialog", { name: "This draft was changed elsewhere" });
  await expect(conflict).toContainText("token:admin");
  await expect(conflict.getByRole("deletion")).toContainText("theirs");
  await expect(conflict.getByRole("insertion")).toContainText("mine");
  await button(page, "Save mine as a new draft").click();
  await expect(page).not.toHaveURL(new RegExp(id));
  expect(await stored(id)).toBe(text("theirs"));
  expect(await stored(page.url().split("/").at(-1)!)).toBe(text("mine"));

  await expect(conflict).toHaveCount(0);
  await button(page, "Discard").click();
  await button(page, "Discard").click();
  await expect(page).toHaveURL("/processes");
  await api("DELETE", `/drafts/${id}`);
});
