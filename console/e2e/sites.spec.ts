import type { Page } from "@playwright/test";
import { expect, expectAccessible, showcase, test, unique, visitPages } from "./fixtures";

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const row = (page: Page, text: string) => page.getByRole("row").filter({ hasText: text });

async function confirm(page: Page, name: string) {
  await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
}

test("a hub lists its sites, and an admin adds, labels and removes one", async ({
  page,
  open,
  expectedErrors,
}) => {
  await open("admin", "/sites");
  await expect(row(page, "plant-lyon")).toContainText(/Connected.*Up to date/);
  await expect(row(page, "depot-leeds")).toContainText("Offline");
  await expect(row(page, "depot-leeds").getByRole("img", { name: "Out of date" })).toBeVisible();
  await expectAccessible(page);
  await page.getByLabel("Search").fill("region=asia");
  await expect(page).toHaveURL(/q=region/);
  await expect(page.locator("tbody tr")).toHaveText([/plant-osaka.*Not enrolled/]);

  const name = unique("clinic");
  await button(page, "Add site").click();
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Labels").fill("tier=1");
  await confirm(page, "Add");
  await expect(page.getByLabel("Command")).toContainText(/^molecule site connect \S{40}/);
  await confirm(page, "Done");
  await page.getByLabel("Search").fill(name);
  await page.getByRole("link", { name }).click();
  await button(page, "Edit labels").click();
  await page.getByRole("textbox", { name: "Labels" }).fill("zone=b");
  await confirm(page, "Save");
  await expect(page.locator(".page-heading p")).toHaveText("zone=b");
  // A refresh that is in flight during the removal finds no site.
  expectedErrors.push(new RegExp(`404.*/sites/${name}$`));
  await button(page, "Remove").click();
  await confirm(page, "Remove");
  await expect(page.locator("tbody tr")).toHaveCount(3);
});

test("every page of a site works through the hub, and shows no withheld data", async ({
  page,
  open,
}) => {
  await open("admin", "/sites/plant-lyon");
  await expect(page.getByText("Payloads not shared")).toBeVisible();
  await page.getByRole("link", { name: "View live" }).click();
  await expect(page.getByRole("region", { name: "Site" })).toContainText("plant-lyon");
  await visitPages(page, async (href) => {
    expect(href).not.toContain("/credentials");
    await expect(page).toHaveURL(/\/at\/plant-lyon/);
    await expect(page.getByRole("main")).not.toContainText(/fulfil-order|SO-301|withheld by/);
  });
  await page.goto("/at/plant-lyon/executions?state=FAILED");
  await page.locator("tbody a").first().click();
  await expect(page.getByText("(message not shared by this site)").first()).toBeVisible();
  await page.getByRole("tab", { name: "Input and result" }).click();
  await expect(page.getByText("Payloads are not shared by this site.")).toBeVisible();
  expect(await page.content()).not.toContain(showcase.payloadMarker);
  await expectAccessible(page);

  await page.goto("/at/depot-leeds/executions");
  await expect(page.getByText("This site is offline")).toBeVisible();
  await page.getByRole("link", { name: "Back to the hub" }).click();
  await expect(page.getByText(/This page shows its last report/)).toBeVisible();
});

test("an operator retries, pauses, cancels and resolves at a site", async ({ page, open }) => {
  const status = page.locator(".page-heading .badge");
  await open("operator", "/at/plant-lyon/processes/prod-plants/dispatch-pallet");
  await button(page, "Pause").click();
  await confirm(page, "Pause");
  await expect(status.last()).toHaveText("Paused");

  await page.goto("/at/plant-lyon/executions?state=FAILED");
  await page.locator("tbody a").first().click();
  await button(page, "Other ways").click();
  await button(page, "Retry").click();
  await confirm(page, "Retry");
  await expect(status).toHaveText("Pending");
  await button(page, "Cancel execution").click();
  await confirm(page, "Cancel execution");
  await expect(status).toHaveText("Cancelled");

  await page.goto("/at/plant-lyon/failures?tab=in-doubt");
  await button(page, "Resolve").click();
  await page.getByRole("radio").first().check();
  await confirm(page, "Resolve");
  await expect(page.getByText("Nothing waits for an operator")).toBeVisible();
});

test("a deployer resumes a halted rollout", async ({ page, open }) => {
  await open("deployer", "/environments/prod-plants");
  await expect(page.getByText(/halted because executions failed at plant-lyon/)).toBeVisible();
  await expect(row(page, "plant-lyon")).toContainText("2 of 2 processes");
  await expectAccessible(page);
  await button(page, "Resume").click();
  await confirm(page, "Resume");
  await expect(row(page, "plant-osaka")).toContainText("Awaiting link");
});

test("a site shows its own link, policy and outbox", async ({ page }) => {
  await page.setExtraHTTPHeaders({ authorization: `Bearer ${showcase.site.token}` });
  await page.goto(`${showcase.site.url}/sites`);
  await expect(page.getByText("The site plant-lyon is connected to its hub")).toBeVisible();
  await expect(page.getByText("Business keys not shared")).toBeVisible();
  await expect(row(page, "depot-leeds/prod-plants/expect-pallet")).toContainText("14");
});

test("the network page probes each destination from every node", async ({ page, open }) => {
  await open("admin", "/network?environment=dev");
  await button(page, "Probe now").click();
  await expect(row(page, "payments").first()).toContainText(/Reachable.*n1.*n2.*n3/);
  await expectAccessible(page);
});
