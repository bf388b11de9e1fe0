/** Manage 50 sites from the hub's console. Two of them are real, and so is site 51. */

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { expect, expectAccessible } from "../fixtures";
import { PYTHON, ROOT } from "../startCluster";
import { capture, pay, press, row, test } from "./fleet";

const CLINICS = Array.from({ length: 50 }, (_, at) => `clinic-${String(at + 1).padStart(2, "0")}`);
const ADDRESS = "ledger › base_url";

test("50 sites get their addresses from a CSV file, and site 51 from one form", async ({
  page,
  link,
  cluster,
  expectedErrors,
}) => {
  test.setTimeout(360_000);
  const dialog = page.getByRole("dialog");
  const state = (site: string) => row(page, "State of each site", site);
  const responses: string[] = [];
  page.on("response", async (response) => responses.push(await response.text().catch(() => "")));
  const upload = (lines: string[]) =>
    dialog.getByLabel("CSV file").setInputFiles({
      name: "sites.csv",
      mimeType: "text/csv",
      buffer: Buffer.from(lines.join("\r\n")),
    });
  await page.goto(link);
  await expect(page.getByRole("heading", { name: "50 sites" })).toBeVisible();

  await test.step("each site's own state", async () => {
    await page.goto("/sites");
    await expect(row(page, "Sites", "clinic-01")).toContainText(/\d+\.\d+\.\d+.*develop/);
    await capture(page, "sites");
    await page.goto("/environments/prod");
    await expect(page.getByRole("heading", { name: "Protections at the sites" })).toBeVisible();
    await expect(page.getByRole("heading", { name: /Encryption|allow list|quotas/ })).toHaveCount(
      0,
    );
    await page.screenshot({ path: test.info().outputPath("environment.png"), fullPage: true });
    await page.getByRole("link", { name: "Table of sites" }).click();
    await expect(state("clinic-01")).toContainText(/\d+\.\d+\.\d+.*develop.*Off.*Has a list/);
    await expect(state("clinic-02")).toContainText(/operate.*Off.*No list/);
    await expect(state("clinic-03")).not.toContainText(/Off|No list/);
    await capture(page, "state");
    await expectAccessible(page);
  });

  await test.step("import", async () => {
    const header = "site,connections.ledger.base_url,credentials.ledger-key";
    const lines = CLINICS.map((site) => `${site},${cluster.systems}/${site},secret-of-${site}`);
    await press(page, "Import CSV");
    await upload([header, lines[0]!, `clinic-99,${cluster.systems}/clinic-99,`]);
    await expect(dialog.getByRole("list", { name: "Problems" })).toContainText("Row 3, clinic-99");
    await expect(dialog.getByRole("button", { name: "Apply" })).toBeDisabled();
    await capture(page, "problems");
    await upload([header, ...lines]);
    await expect(dialog).toContainText("100 changes at 50 sites");
    await capture(page, "import");
    await expectAccessible(page);
    await press(page, "Apply");
    await expect(dialog).toHaveCount(0);
    for (const site of ["clinic-01", "clinic-02"]) {
      expect(await pay(page, cluster, site)).toEqual({
        address: site,
        key: `secret-of-${site}`,
        currency: "EUR",
      });
    }
  });

  await test.step("edit a cell, export and test", async () => {
    await page.goto("/environments/prod/sites?tab=settings");
    await page.getByLabel("Value currency at clinic-02").fill("CHF");
    await page.getByRole("navigation", { name: "Main" }).getByText("Overview").click();
    await press(page, "Keep editing");
    await capture(page, "settings");
    await expectAccessible(page);
    await press(page, "Review changes");
    await expect(row(page, "Changes", "clinic-02")).toContainText(/Shared: EUR.*CHF/);
    await press(page, "Apply");
    await expect(page.getByText("unsaved change")).toHaveCount(0);
    const downloading = page.waitForEvent("download");
    await press(page, "Export CSV");
    const exported = await readFile(await (await downloading).path(), "utf8");
    for (const site of CLINICS) expect(exported).toContain(`${cluster.systems}/${site}`);
    expect(await pay(page, cluster, "clinic-02")).toMatchObject({
      address: "clinic-02",
      currency: "CHF",
    });

    await page.goto("/connections/prod/ledger");
    await expect(row(page, "Address at each site", "clinic-07")).toContainText("/clinic-07");
    await expect(page.locator(".page-heading")).not.toContainText(cluster.systems);
    await capture(page, "connection");
    await press(page, "Test at every site");
    await expect(dialog).toContainText("The test passed at 1 of 50 sites");
    await expect(row(page, "Result by site", "clinic-02")).toContainText(/Not allowed.*design/);
    await capture(page, "test");
    await press(page, "Close");
    await press(page, "Edit");
    await expect(dialog).toContainText("There is a separate base_url for every site");
  });

  await test.step("site 51", async () => {
    await page.goto("/environments/prod/sites");
    await press(page, "Add site");
    await dialog.getByLabel("Name").fill("clinic-51");
    await dialog.getByLabel("Labels").fill("kind=clinic");
    await dialog.getByLabel(ADDRESS).fill(`${cluster.systems}/clinic-51`);
    await dialog.getByLabel("Value currency").fill("SEK");
    await dialog.getByLabel("Credential ledger-key").fill("secret-of-clinic-51");
    await press(page, "Review");
    await expect(dialog).toContainText("will run pay");
    await capture(page, "add");
    await expectAccessible(page);
    await press(page, "Add");
    await dialog.getByLabel("Policy").selectOption("operate");
    await dialog.getByLabel("Allowed hosts").fill("127.0.0.1");
    await capture(page, "command");
    const command = (await dialog.getByLabel("Command").innerText()).split(" ");
    const { newSiteContext } = cluster as typeof cluster & { newSiteContext: string };
    const env = { ...process.env, MOLECULE_CONTEXT: newSiteContext };
    await promisify(execFile)(PYTHON, ["-m", ...command], { cwd: ROOT, env });
    expect(await pay(page, cluster, "clinic-51")).toEqual({
      address: "clinic-51",
      key: "secret-of-clinic-51",
      currency: "SEK",
    });
  });

  await test.step("an edit among 200 rows outlasts a search", async () => {
    await page.route("**/environments/prod/site-table", async (route) => {
      const json = await (await route.fetch()).json();
      json.rows = Array.from({ length: 200 }, (_, at) => ({ ...json.rows[0], site: `shop-${at}` }));
      await route.fulfill({ json });
    });
    await page.goto("/environments/prod/sites?tab=settings");
    await press(page, "Show more rows (100 of 200)");
    const cell = page.getByLabel("Value currency at shop-199");
    await test.step("type", () => cell.pressSequentially("0123456789"), { timeout: 10_000 });
    await page.getByRole("searchbox", { name: "Search" }).fill("shop-42");
    await expect(page.locator("tbody tr")).toHaveCount(1);
    await expect(page.getByText("1 unsaved change at 1 site")).toBeVisible();
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });

  await test.step("a dropped site stays visible", async () => {
    await page.goto("/environments/prod");
    await press(page, "Edit sites");
    await dialog.getByLabel("Sites", { exact: true }).fill("clinic-01, clinic-51");
    await dialog.getByLabel("And every site with these labels").fill("");
    await press(page, "Review");
    await expect(row(page, "Plan", "clinic-02")).toContainText("pay");
    await expect(dialog.getByRole("button", { name: "Attach" })).toBeDisabled();
    await capture(page, "attach");
    await dialog.getByLabel("I accept these consequences").check();
    await press(page, "Attach");
    await expect(row(page, "Dropped sites", "clinic-02")).toContainText("pay");
    await capture(page, "dropped");
    expectedErrors.push(/409.*\/triggers\/prod\/pay\/pause/); // The process has no trigger.
    await row(page, "Dropped sites", "clinic-02").getByRole("button", { name: "Pause" }).click();
    await dialog.getByRole("button", { name: "Pause there" }).click();
    await expect(page.getByText("Paused pay at clinic-02")).toBeVisible();

    await press(page, "Detach");
    await expect(row(page, "Plan", "clinic-51")).toContainText("pay");
    await dialog.getByLabel("I accept these consequences").check();
    await press(page, "Detach");
    await expect(page.getByRole("button", { name: "Attach to sites" })).toBeVisible();
    await expect(row(page, "Dropped sites", "clinic-51")).toContainText("pay");
    await page.goto("/at/clinic-02/processes/prod/pay");
    await expect(page.locator(".page-heading")).toContainText("Paused");
  });
  expect(responses.filter((text) => text.includes("secret-of-"))).toEqual([]);
});
