/** Repair a load whose file was missing, and correct its bad rows in the grid and in a file. */

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { PYTHON, ROOT } from "../startCluster";
import { test } from "./newUser";

const PROCESS = `molecule: 2
process: orders
owner: shop@example.com
accept_warnings: [missing_once_per]
trigger: {type: manual}
steps:
  - {id: read, type: file.read, connection: inbox, path: orders.csv, format: csv}
  - id: check
    type: validate
    rules: [{name: the email must contain @, that: '$contains(email, "@")'}]
    on_error: dead_letter
  - {id: send, type: http.request, connection: shop, method: POST, path: /api/orders, headers: {X-API-Key: KEY}, timeout: 30s}
`;
const IDS = ["001", "002", "003", "004"];

test("an operator repairs a load and corrects its rows", async ({
  page,
  user,
  cluster,
  arrived,
}) => {
  test.setTimeout(240_000);
  function molecule(...words: string[]) {
    const command = ["-m", "molecule", ...words, "--context", cluster.context];
    return execFileSync(PYTHON, command, { cwd: ROOT, encoding: "utf8" });
  }
  function save(name: string, content: string) {
    const path = join(cluster.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    return path;
  }
  const connections = { inbox: { root: cluster.folder }, shop: { base_url: cluster.systems } };
  save("job/processes/orders.yaml", PROCESS.replace("KEY", cluster.apiKey));
  save("job/connections/inbox.yaml", "{connection: inbox, connector: file}");
  save("job/connections/shop.yaml", "{connection: shop, connector: http}");
  save("job/environments/dev.yaml", JSON.stringify({ environment: "dev", connections }));
  molecule("apply", "-f", join(cluster.folder, "job"), "--environment", "dev");
  await page.goto("/executions?environment=dev&process=orders");
  await user.press("Run");
  await page.getByRole("dialog").getByRole("button", { name: "Run" }).click();
  await expect(page.getByText("Failed in step read")).toBeVisible();
  const failed = page.url();

  save("orders.csv", "id,email\n001,001@example.com\n002,none\n003,none\n004,none\n");
  for (const [url, name] of [
    [failed, "Repair"],
    ["/failures", "Repair all"],
    ["/failures", "Repair"],
  ] as const) {
    await page.goto(url);
    await user.press(name);
    await user.choose(page.getByLabel("Changed rows"), "Use the source as it is now");
    await expect(page.getByText(/1 to (resume|run again)/)).toBeVisible();
  }
  await expectAccessible(page);
  await user.press("Repair 1 failure");
  await expect(page.getByText("1 of 1 failed again")).toBeVisible();
  await page.goto(failed);
  await expect(page.locator(".page-heading")).toContainText("Failed, repaired");
  expect(molecule("why", failed.split("/").at(-1)!)).toContain("repaired by");
  await page.getByText("Taken over by").getByRole("link").click();
  await page.getByRole("link", { name: "Show 3 dead letters" }).click();
  const load = new URL(page.url()).pathname.split("/").at(-1)!;

  await user.press("Repair these");
  const plan = page.getByRole("dialog");
  await expect(plan).toContainText(/Records: (id 00[234](; )?){3}/);
  await expect(plan).not.toContainText(/--|molecule /);
  await plan.getByText("Leave out steps").click();
  await plan.getByLabel("Step send sends none of these records").check();
  await expect(plan).toContainText("step send will leave out");
  await user.press("Cancel");
  await user.press("Discard");

  await user.press("Correct rows");
  await page.getByLabel("email of id 003").fill("003@example.com");
  await expect(page.getByLabel("Type in id 003: email")).toHaveValue("text");
  await page.screenshot({ path: test.info().outputPath("grid.png") });
  await page.keyboard.press("Escape");
  await user.press("Keep editing");
  await page.getByLabel("email of id 002").fill("002@example.com");
  await user.press("Review corrections");
  await expect(page.getByText("Continues at step check")).toHaveCount(2);
  await expectAccessible(page);
  await user.press("Repair 2 rows");
  await expect(page.getByRole("dialog").getByRole("link", { name: "Completed" })).toHaveCount(2);

  // This also changes the rows that the grid has redriven, which must not be sent again.
  const sheet = molecule("deadletter", "export", load).replaceAll("none", "004@example.com");
  const file = save("rejected.csv", sheet.replaceAll(",", ";"));
  molecule("repair", "--corrections", file, "--yes");
  molecule("repair", load, "--corrections", file, "--yes");
  expect(await arrived("orders")).toEqual(IDS.map((id) => ({ id, email: `${id}@example.com` })));

  await page.goto(`/executions/${load}`);
  await expect(page.getByText("Completed, and its dead letters are closed")).toBeVisible();
  await expect(page.getByRole("button", { name: "Repair", exact: true })).toHaveCount(0);
  await page.goto("/");
  const attention = page.getByRole("region", { name: "Needs attention" });
  await expect(attention.getByRole("link")).toHaveText([/There is no backup/]);
  molecule("process", "pause", "orders", "--environment", "dev");
  await expect(attention).toContainText("1 process is paused");
  await expectAccessible(page);
  await page.screenshot({ path: test.info().outputPath("overview.png") });
  await page.goto("/alerts");
  await expect(page.getByRole("link", { name: /1 process is paused/ })).toBeVisible();
  await page.screenshot({ path: test.info().outputPath("alerts.png") });
});
