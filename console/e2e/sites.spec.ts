import type { Page } from "@playwright/test";
import { expect, expectAccessible, showcase, test, unique, visitPages } from "./fixtures";

const button = (page: Page, name: string) => page.getByRole("button", { name, exact: true });
const row = (page: Page, text: string) => page.getByRole("row").filter({ hasText: text });

async function confirm(page: Page, name: string) {
  await page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
}

/** Call the site's own API, to set its policy or to check what reached it. */
async function atSite(page: Page, path: string, data?: object) {
  const headers = { authorization: `Bearer ${showcase.site.token}`, cookie: "" };
  const method = data ? "POST" : "GET";
  const response = await page.request.fetch(`${showcase.site.url}/api/v1${path}`, {
    method,
    headers,
    data,
  });
  await expect(response).toBeOK();
  return response.json();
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
  await page.setViewportSize({ width: 1280, height: 800 });
  await expect(page.getByRole("link", { name: "View live: plant-lyon" })).toBeInViewport({
    ratio: 1,
  });
  await page.getByLabel("Search").fill("region=asia");
  await expect(page).toHaveURL(/q=region/);
  await expect(page.locator("tbody tr")).toHaveText([/plant-osaka.*Not enrolled/]);

  const name = unique("clinic");
  await button(page, "Add site").click();
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Labels").fill("tier=1");
  await confirm(page, "Add");
  await expect(page.getByLabel("Command")).toContainText(/^molecule site connect \S{40}/);
  await page.getByLabel("Command").press("Escape");
  await page.getByLabel("Policy").selectOption("operate");
  await expect(page.getByLabel("Command")).toContainText(/ --policy operate$/);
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
  await expect(page.getByText("plant-lyon does not share error messages")).toContainText(
    "--share error_messages",
  );
  await expect(page.getByText(/^Error code /)).toBeVisible();
  await expect(page.getByText(/not shared/).filter({ visible: true })).toHaveCount(0);
  await page.getByRole("tab", { name: "Input and result" }).click();
  await expect(page.getByText("Payloads are not shared by this site.")).toBeVisible();
  expect(await page.content()).not.toContain(showcase.payloadMarker);
  await expectAccessible(page);

  await page.goto("/at/depot-leeds/executions");
  await expect(page.getByText("This site is offline")).toBeVisible();
  await page.getByRole("link", { name: "Back to the hub" }).click();
  await expect(page.getByText(/This page shows its last report/)).toBeVisible();
});

test("the hub's own pages include its sites, and name those that are missing", async ({
  page,
  open,
}) => {
  await open("operator", "/");
  const attention = page.getByRole("region", { name: "Needs attention" });
  await expect(attention.getByRole("link", { name: /in doubt/ })).toContainText("at plant-lyon");
  await expect(attention).toContainText(/depot-leeds.* offline/);

  await page.goto("/failures?environment=prod-plants");
  await expect(row(page, "dispatch-pallet")).toContainText(/at plant-lyon.*2 executions/);
  await page.getByRole("link", { name: "2 executions" }).click();
  await page.getByRole("table", { name: "Executions" }).getByRole("link").first().click();
  await expect(page.locator(".page-heading")).toContainText("prod-plants at plant-lyon");
  await page.getByRole("tab", { name: "Input and result" }).click();
  await expect(page.getByText("Payloads are not shared")).toContainText("site.share");
  await page
    .getByLabel("Find anything")
    .fill(await page.locator(".page-heading .mono").innerText());
  await expect(page.getByRole("option").first()).toContainText("at plant-lyon");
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
  await expect(page.getByRole("dialog")).toContainText("--share payloads --environment");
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

test("an operator repairs a site's failure from the hub", async ({ page, open }) => {
  await open("operator", "/processes/prod-plants/dispatch-pallet");
  await button(page, "Resume").click();
  await confirm(page, "Resume");
  await expect(page.getByText("Applied at plant-lyon.")).toBeVisible();
  await page.goto("/failures?environment=prod-plants");
  await row(page, "dispatch-pallet").getByRole("button", { name: "Repair" }).click();
  await page.getByRole("button", { name: /^Repair \d failure/ }).click();
  await expect(row(page, "at plant-lyon")).toContainText("Done");
  await expect
    .poll(
      async () =>
        (await atSite(page, "/executions?process=dispatch-pallet&state=COMPLETED")).items.length,
    )
    .toBeGreaterThan(14);
});

test("a site's refusal names the setting, and its opt-in lets the hub operate it", async ({
  page,
  open,
  api,
  expectedErrors,
}) => {
  expectedErrors.push(/403.*\/executions/);
  const environment = "prod-depots";
  const files = {
    "processes/count-stock.yaml": `
molecule: 2
process: count-stock
trigger: {type: schedule, cron: "0 0 29 2 *"}
steps:
  - {id: remember, type: table.put, table: counts, key: '"last"', value: "1"}
  - {id: enqueue, type: queue.put, queue: counts}
`,
    [`environments/${environment}.yaml`]: `environment: ${environment}`,
  };
  await api("POST", `/apply?environment=${environment}&process=count-stock&trigger_on=true`, {
    files,
  });
  await api("PUT", `/environments/${environment}/sites`, { sites: ["plant-lyon"] });
  const state = async () => (await api("GET", "/sites/plant-lyon")).deployment_states[environment];
  // The trigger moves from the hub without its keys.
  await expect.poll(state).toBe("held");
  const start = { site: "plant-lyon", start: "beginning" };
  await expect
    .poll(() => api("POST", `/environments/${environment}/rollout/start`, start))
    .toMatchObject({ started: ["count-stock"] });
  await expect.poll(state).toBe("deployed");
  const queued = async () =>
    (await atSite(page, `/queues?environment=${environment}`)).items[0]?.items ?? 0;

  await open("admin", `/processes/${environment}/count-stock`);
  await button(page, "Run").click();
  await confirm(page, "Run");
  await expect(page.getByRole("alert")).toContainText("site policy set --allow operate");
  await atSite(page, "/uplink/policy", { policy: "full" });
  await confirm(page, "Run");
  await expect.poll(queued).toBe(1);
  await page.goto(`/triggers?environment=${environment}`);
  await button(page, "Fire now").click();
  await confirm(page, "Fire now");
  await expect.poll(queued).toBe(2);
  await page.goto(`/queues?environment=${environment}`);
  await button(page, "Purge").click();
  await confirm(page, "Purge");
  await expect.poll(queued).toBe(0);

  await page.goto("/sites/plant-lyon?tab=doctor");
  await expect(page.getByText("Ready", { exact: true })).toBeVisible();
  await page.getByRole("tab", { name: "Node logs" }).click();
  await expect(page.getByRole("table", { name: "Node log" })).toContainText("info");
  await page.getByRole("tab", { name: "Backup" }).click();
  await expect(page.getByText("There is no backup yet")).toBeVisible();
  await page.getByRole("tab", { name: "Upgrade" }).click();
  await expect(page.getByText("No upgrade is in progress")).toBeVisible();
  await page.getByRole("tab", { name: /^Nodes/ }).click();
  await button(page, "Drain").click();
  await expect(page.getByText("Executions that move")).toBeVisible();

  await page.goto(`/tables?environment=${environment}`);
  await row(page, "at plant-lyon").getByRole("link").click();
  await button(page, "Reveal rows").click();
  // The table disappears with its last row, so the page's refresh does not find it.
  expectedErrors.push(/404.*\/tables\/prod-depots\/counts$/);
  await button(page, "Delete").click();
  await confirm(page, "Delete");
  await expect(page.getByText("This table has no rows")).toBeVisible();
  await expect(row(page, "last")).toHaveCount(0);
  await expect(page.getByRole("alert")).toHaveCount(0);
  await expect.poll(async () => (await atSite(page, "/tables")).items).toEqual([]);
  await atSite(page, "/uplink/policy", { reset: true });
});

test("a promotion names the sites that it reaches", async ({ page, open }) => {
  await open("admin", "/environments");
  await button(page, "Promote count-stock from prod-depots").click();
  await page.getByLabel("Target environment").selectOption("prod-plants");
  await expect(page.getByRole("dialog")).toContainText(
    /goes to plant-lyon and plant-osaka\..* waits for the link to plant-osaka/,
  );
});

test("an offline site is never reported as empty or as paused", async ({
  page,
  open,
  api,
  expectedErrors,
}) => {
  expectedErrors.push(/409.*\/pause/);
  await api("PUT", "/environments/prod-depots/sites", { sites: ["plant-lyon", "depot-leeds"] });
  await open("admin", "/failures?environment=prod-depots");
  await expect(page.getByText("depot-leeds is offline.")).toBeVisible();
  await expect(page.getByText("This list is incomplete")).toBeVisible();
  await page.goto("/processes/prod-depots/count-stock");
  await button(page, "Pause").click();
  await confirm(page, "Pause");
  await expect(
    page.getByText("Applied at plant-lyon. The order waits for depot-leeds"),
  ).toBeVisible();
  await expect(page.getByText("Paused at some sites")).toBeVisible();
  await expect(row(page, "Pause process count-stock")).toContainText("Waiting");
  await page.screenshot({ path: test.info().outputPath("waiting.png") });
  await button(page, "Withdraw").click();
  await confirm(page, "Withdraw");
  await expect(row(page, "Pause process count-stock")).toHaveCount(0);

  await page.goto("/credentials?environment=prod-depots");
  await button(page, "Add credential").click();
  await page.getByLabel("Name").fill("scanner-key");
  await page.getByLabel("Site", { exact: true }).selectOption("plant-lyon");
  await page.getByLabel("Value", { exact: true }).fill(showcase.secretMarker);
  await confirm(page, "Save");
  await expect(row(page, "scanner-key")).toContainText("A separate value for plant-lyon");
  await api("DELETE", "/environments/prod-depots/sites");
});

test("the network page probes each destination from every node", async ({ page, open }) => {
  await open("admin", "/network?environment=dev");
  await button(page, "Probe now").click();
  await expect(row(page, "payments").first()).toContainText(/Reachable.*n1.*n2.*n3/);
  await expectAccessible(page);
});

// These states need a replaced cluster and an installed server, so the responses are mocked.
test("a site's page shows held triggers and an upgrade's progress", async ({ page, open, api }) => {
  const site = await api("GET", "/sites/plant-lyon");
  site.deployments[0].state = "held";
  const nodes = [{ node: "n1", version: "1.0", state: "failed", error: "rolled back" }];
  const sites = [{ site: site.name, stage: 1, state: "failed", nodes }];
  const responses = {
    "sites/plant-lyon": site,
    "site-upgrade": {
      state: "halted",
      version: "1.1",
      stage: 1,
      stages: 2,
      halted_by: site.name,
      sites,
    },
    "environments/*/rollout/start": {
      started: [],
      refused: [{ process: "post-batch", reason: "it has a cursor" }],
    },
  };
  for (const [path, json] of Object.entries(responses)) {
    await page.route(`**/api/v1/${path}`, (route) => route.fulfill({ json }));
  }
  await open("admin", "/sites/plant-lyon?tab=upgrade");
  await expect(row(page, "rolled back")).toContainText(/plant-lyon.*Failed rolled back/);
  await button(page, "Choose where to start").click();
  await confirm(page, "Start");
  await expect(page.getByRole("dialog")).toContainText("post-batch stays held: it has a cursor");
});
