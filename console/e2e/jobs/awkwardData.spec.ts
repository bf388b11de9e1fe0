/** Map a file in Windows-1252 with local numbers, and records with a list of custom fields. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";
import { enterDatabase, field, runSql } from "./systems";

const PRICES =
  "id;name;price\n1;Müller;1.234,50\n2;Ely;\n3;Kew;n/a\n4;too;many;cells\n5;Rye;0,99\n";
const ISSUES = `molecule: 2
process: issues
steps:
  - {id: row, type: map, to: {id: id, erp_number: custom_fields.value}}
  - {id: save, type: sql.upsert, connection: csv-to-database-db, table: issues, match: [id]}
`;
const CUSTOM_FIELDS = [
  { id: 1, name: 'ERP "number"', value: "E-1" },
  { id: 2, name: "Region", value: "north" },
];

test.describe.configure({ timeout: 240_000 });

test("awkward data is named before it is lost", async ({ page, user, cluster, request }) => {
  const dialog = page.getByRole("dialog");
  const sql = (statement: string) => runSql(cluster, statement);
  async function post(path: string, data: object) {
    const headers = { authorization: `Bearer ${cluster.adminToken}` };
    const response = await request.post(`${cluster.url}/api/v1/${path}`, { headers, data });
    await expect(response).toBeOK();
    return response.json();
  }

  await test.step("a file in Windows-1252 with bad rows", async () => {
    const buffer = Buffer.from(PRICES, "latin1");
    await sql("CREATE TABLE costs (id integer PRIMARY KEY, name text, price numeric(10,2))");
    writeFileSync(join(cluster.folder, "costs.csv"), buffer);
    await user.click(page.getByRole("link", { name: /CSV file to database/ }));
    await user.press("Next");
    const file = { name: "costs.csv", mimeType: "text/csv", buffer };
    await field(page, "Your file").setInputFiles(file);
    await expect(dialog).toContainText("invalid utf-8 at byte");
    await field(page, "Encoding").selectOption("windows-1252");
    await expect(dialog).toContainText("costs.csv has id, name, price");
    await expect(dialog).toContainText("Line 5: the row has 4 fields");
    await enterDatabase(user, page.getByRole("group", { name: "csv-to-database-db" }), cluster);
    await user.type(field(page, "Folder"), cluster.folder);
    await user.press("Create draft");
    await user.click(page.locator('[data-step$="map-row"]'));
    await user.press("Open data mapper");
    const price = field(page, "Target fields").getByRole("treeitem", { name: /^price/ });
    await expect(price).toContainText("Does not fit");
    await user.click(price);
    await expect(dialog).toContainText("select the field and choose Number");
    await user.press("Number");
    await expect(price).not.toContainText("Does not fit");
    await user.press("Apply mapping");
    await user.press("Deploy");
    await expect(dialog).toContainText("costs.csv:5:");
    await expect(dialog).toContainText('"price":"n/a"} fails in step map-row');
    await expect(dialog).not.toContainText("fits the draft");
    await user.press("Deploy");
    await user.press("Run now");
    await expect(page.locator(".page-heading")).toContainText("Completed", { timeout: 60_000 });
    expect(await sql("SELECT name, price::text FROM costs ORDER BY id")).toEqual([
      ["Müller", "1234.50"],
      ["Ely", null],
      ["Rye", "0.99"],
    ]);
  });

  await test.step("one item of a list", async () => {
    await sql("CREATE TABLE issues (id integer PRIMARY KEY, erp_number text)");
    const documents = [CUSTOM_FIELDS, []].map((custom_fields, id) => ({ id, custom_fields }));
    const { id } = await post("drafts", {
      environment: "dev",
      process: "issues",
      files: { "processes/issues.yaml": ISSUES },
      sample_data: {
        sample: { origin: "issues.json", documents: documents.map((value) => ({ value })) },
      },
    });
    await page.goto(`/drafts/${id}?step=row`);
    await user.press("Open data mapper");
    await expect(dialog).toContainText('"north"');
    await user.press("Flatten custom_fields");
    await expect(dialog).toContainText("each item overwrites the one before it");
    await expect(dialog).toContainText("is dropped (1 document of the sample)");
    await user.press("Stop flattening");
    await expectAccessible(page);
    await user.press("Take this item");
    await user.press("Apply mapping");
    await user.press("Deploy");
    await user.click(dialog.getByRole("button", { name: "Deploy", exact: true }));
    await expect(dialog).toContainText("is deployed");
    await post("executions?wait=30s", { environment: "dev", process: "issues", documents });
    await expect
      .poll(() => sql("SELECT * FROM issues ORDER BY id"))
      .toEqual([
        [0, "E-1"],
        [1, null],
      ]);
  });
});
