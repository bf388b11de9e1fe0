/** Keep PostgreSQL's tasks in an issue tracker, and decide about the records that need a person. */

import { expect, expectAccessible } from "../fixtures";
import { test } from "./newUser";
import { enterDatabase, field } from "./systems";
import { issue, KEY, startTracker } from "./tracker";

const ERP = [
  "CREATE TABLE projects (id integer PRIMARY KEY, name text)",
  "INSERT INTO projects VALUES (1, 'Plant'), (2, 'Shop')",
  "CREATE TABLE members (id serial PRIMARY KEY, project integer, login text, role text)",
  "INSERT INTO members (project, login, role) VALUES (1, 'ada', 'lead'), (1, 'bob', 'guest')",
  "CREATE TABLE tasks (no text PRIMARY KEY, project integer, title text, notes text, hours float)",
  "INSERT INTO tasks SELECT 'T-' || n, 1, 'Task ' || n, 'Note ' || n, n FROM generate_series(1, 7) n",
];
const PAGE = "/processes/dev/application-sync";

test.describe.configure({ timeout: 600_000 });

test("a new user syncs a table with a REST resource", async ({ page, user, cluster }) => {
  const issues = [issue(1, "T-1", "Old title")];
  const members = [{ login: "ada", role: "lead" }];
  const projects = [{ id: 1, name: "Plant", members }];
  const url = await startTracker(issues, projects);
  const issuesOf = (no: string) => issues.filter((each) => each.custom_field_values?.[1] === no);
  const dialog = page.getByRole("dialog").last();
  const count = (name: string) => page.getByRole("button", { name, exact: true });
  const record = (no: string) => page.getByRole("article", { name: `tasks ${no}` });
  async function sql(...statements: string[]) {
    const body = JSON.stringify(statements);
    return (await fetch(`${cluster.systems}/control/sql`, { method: "POST", body })).json();
  }
  async function map(table: string, list: string, links: Record<string, string>) {
    await user.click(dialog.getByRole("combobox", { name: "Table" }));
    await user.click(page.getByRole("option", { name: table, exact: true }));
    await user.type(dialog.getByRole("textbox", { name: "Path of the list" }), list);
    await expect(dialog.getByText(/^Found \d+ fields/)).toHaveCount(2);
    await user.press("Map fields");
    await connect(links);
  }
  async function connect(links: Record<string, string>) {
    const item = (side: string, name: string) =>
      page.getByRole("tree", { name: `${side} fields` }).getByText(name, { exact: true });
    for (const [from, to] of Object.entries(links))
      await user.drag(item("Source", from), item("Target", to));
    await user.press("Apply mapping");
  }
  async function deployAndStart() {
    await user.press("Deploy");
    await expect(dialog).toContainText(/Deploy application-sync.*matched/);
    await user.press("Deploy");
    await user.press("Start now");
    await expect(page).toHaveURL(PAGE);
  }
  async function fix(result: string) {
    await user.press("Compare");
    await user.press("Fix the differences");
    await expect(dialog).toContainText(result);
    await user.press("Done");
  }
  await sql(...ERP);

  await test.step("the one-way job takes at most 30 clicks", async () => {
    await user.click(page.getByRole("link", { name: /Sync two applications/ }));
    await user.press("Next");
    await enterDatabase(user, page.getByRole("group", { name: "sync-source" }), cluster);
    const target = page.getByRole("group", { name: "sync-target" });
    await user.type(field(target, "Base URL"), url);
    await user.choose(field(target, "Sign-in method"), "API key");
    await user.type(field(target, "API key"), KEY);
    await user.press("Create draft");
    const custom = "custom_fields[id=1].value";
    await map("tasks", "/issues.json?status_id=*", {
      no: custom,
      project: "project.id",
      title: "subject",
      notes: "description",
      hours: "estimated_hours",
    });
    await expect(field(dialog, `Match by ${custom}`)).toBeChecked();
    await user.type(field(dialog, `Written as: ${custom}`), "custom_field_values.1");
    await user.type(field(dialog, "Written as: project.id"), "project_id");
    await user.click(field(dialog, "Delete it in the target"));
    await expectAccessible(page, '[role="dialog"]');
    await user.press("Show the plan");
    await expect(dialog).toContainText("tasks: 1 matched, 6 to create, 1 to update in");
    expect(issues).toEqual([issue(1, "T-1", "Old title")]);
    await deployAndStart();
    await expect(count("Agree 6")).toBeVisible();
    expect(issues).toHaveLength(7);
    for (let n = 1; n <= 7; n++) {
      expect(issuesOf(`T-${n}`)).toMatchObject([
        { subject: `Task ${n}`, description: `Note ${n}`, estimated_hours: n, project_id: 1 },
      ]);
    }
    expect(user.clicks).toBeLessThanOrEqual(30);
  });

  await test.step("add a parent record type, and sync both ways", async () => {
    await user.press("Edit");
    await user.click(page.getByRole("button", { name: /Keep two applications/ }).first());
    const source = page.getByRole("combobox", { name: "Source", exact: true });
    await expect(source).toHaveValue("application-sync-source");
    await user.press("Add step");
    await user.type(page.getByRole("textbox", { name: "Search" }), "sync");
    await expect(page.getByRole("menuitem").first()).toContainText("Keep two applications");
    await page.keyboard.press("Escape");
    await user.press("Set up records and fields");
    await user.press("Add a record type");
    await map("projects", "/projects.json", { name: "name" });
    await user.click(field(dialog, "Match by name"));
    await user.click(dialog.getByRole("tab", { name: "tasks" }));
    await user.choose(field(dialog, "Refers to: project.id"), "projects");
    await user.choose(field(dialog, "Owner: estimated_hours"), "Source");
    await user.click(field(dialog, "Both ways"));
    await user.press("Show the plan");
    await expect(dialog).toContainText("projects: 1 matched, 1 to create");
    await user.press("Deploy");
    // From here on, only the test starts runs.
    await user.click(dialog.getByRole("checkbox", { name: /Keep the trigger on/ }));
    await user.press("Deploy");
    await user.press("Start now");
    await expect(count("Agree 8")).toBeVisible();
    await sql("UPDATE tasks SET project = 2 WHERE no = 'T-3'");
    issuesOf("T-3")[0]!.estimated_hours = 99;
    await fix("Both sides agree");
    expect(issuesOf("T-3")).toMatchObject([{ project_id: projects[1]!.id, estimated_hours: 3 }]);
  });

  await test.step("decide about records", async () => {
    issuesOf("T-2")[0]!.subject = "From the tracker";
    issues.push(issue(8, "T-8", "First twin"), issue(9, "T-8", "Second twin"));
    await sql(
      "UPDATE tasks SET title = 'From the ERP' WHERE no = 'T-2'",
      "DELETE FROM tasks WHERE no >= 'T-4'",
      "INSERT INTO tasks VALUES ('T-8', 1, 'Second twin', '', 8), ('T-9', 1, '', '', 1)",
    );
    await fix("differences left");
    await page.goto("/");
    await expect(page.getByRole("region", { name: "Needs attention" })).toContainText(
      /needs? attention/,
    );
    await user.click(page.getByRole("link", { name: /is out of sync/ }));
    await user.press("Reveal records");
    await expect(record("T-2").locator("mark")).toHaveText(["From the ERP", "From the tracker"]);
    await expectAccessible(page);
    await user.press("Keep the values of application-sync-target");
    await expect(count("In conflict 0")).toBeVisible();
    expect(await sql("SELECT title FROM tasks WHERE no = 'T-2'")).toEqual([[["From the tracker"]]]);

    await expect(record("T-8")).toBeVisible();
    await user.click(record("T-8").getByRole("row", { name: "9 candidate" }).getByRole("button"));
    await expect.poll(() => issuesOf("T-8").map((each) => each.estimated_hours)).toEqual([1, 8]);

    await user.click(count("Refused 1"));
    await expect(record("T-9")).toContainText("Subject cannot be blank");
    await sql("UPDATE tasks SET title = 'Named' WHERE no = 'T-9'");
    await user.press("Check again now");
    await expect.poll(() => issuesOf("T-9")).toMatchObject([{ subject: "Named" }]);

    await user.type(field(page, "Find a record"), "T-1");
    await expect(record("T-1")).toContainText("It was: Old title");

    const deleted = () => ["T-4", "T-5", "T-6", "T-7"].flatMap(issuesOf);
    expect(deleted()).toHaveLength(4);
    await user.press("Approve 4 deletions");
    await user.click(dialog.getByRole("button", { name: "Approve 4 deletions" }));
    await expect.poll(deleted).toEqual([]);
  });

  await test.step("undo the deletions after their plan", async () => {
    await expect(dialog).toBeHidden();
    await user.press("Undo");
    await expect(field(dialog, "Writes to undo")).toContainText("with 4 writes");
    await user.press("Show the plan");
    await user.click(dialog.getByRole("button", { name: "Created again: 4" }));
    await expectAccessible(page, '[role="dialog"]');
    expect(issuesOf("T-4")).toEqual([]);
    await user.press("Restore 4 records");
    await expect(dialog).toContainText("The undo has finished");
    expect(issuesOf("T-4")).toMatchObject([{ subject: "Task 4" }]);
    await user.press("Done");
  });

  await test.step("see invisible differences, and answer many records at once", async () => {
    const titles = ["<b>Pump</b> ", "New\u00a0valve", "PIPE"];
    for (const [index, title] of titles.entries()) {
      await sql(`UPDATE tasks SET title = '${title}' WHERE no = 'T-${index + 1}'`);
      issuesOf(`T-${index + 1}`)[0]!.subject = ["<b>Pump</b>", "New valve", "Pipe"][index];
    }
    await fix("differences left");
    await user.click(count("In conflict 3"));
    await expect(record("T-1").locator("td mark")).toHaveText(['"<b>Pump</b>␣"', '"<b>Pump</b>"']);
    await expect(record("T-2")).toContainText("U+00A0 NO-BREAK SPACE");
    await expect(record("T-3")).toContainText("upper and lower case");
    const many = page.getByRole("group", { name: "Answer many records" });
    async function answer(system: string, title: string) {
      const name = `Keep the values of application-sync-${system}`;
      await user.click(many.getByRole("button", { name }));
      await expect(dialog).toContainText(title);
      await user.click(dialog.getByRole("button", { name }));
      await expect(dialog).toBeHidden();
    }
    await user.click(field(page, "Select tasks T-3"));
    await expectAccessible(page);
    await answer("source", "Answer 1 record");
    await user.click(field(many, "Select all 2 in conflict"));
    await answer("target", "Answer 2 records");
    expect(await sql("SELECT title FROM tasks WHERE no <= 'T-3' ORDER BY no")).toEqual([
      [["<b>Pump</b>"], ["New valve"], ["PIPE"]],
    ]);
    expect(issuesOf("T-3")).toMatchObject([{ subject: "PIPE" }]);
  });

  await test.step("find a record by its match value, and undo a write from its history", async () => {
    await user.type(field(page, "Find a record"), "t-3");
    await user.click(record("T-3").getByRole("button", { name: "History" }));
    const write = record("T-3").getByRole("row", { name: "subject Pipe → PIPE" });
    await expect(write).toContainText("Updated in application-sync-target");
    await user.click(write.getByRole("button", { name: "Undo" }));
    await user.press("Restore 1 record");
    await expect.poll(() => issuesOf("T-3")[0]!.subject).toBe("Pipe");
    await page.reload();
  });

  await test.step("add lines, and only update the target", async () => {
    await sql("INSERT INTO projects VALUES (3, 'Secret')");
    for (const project of projects) project.members ??= [];
    await user.press("Edit");
    await user.click(page.getByRole("button", { name: /Keep two applications/ }).first());
    await user.press("Set up records and fields");
    await user.click(dialog.getByRole("tab", { name: "projects" }));
    await user.press("Add a list");
    const side = (name: string) => dialog.getByRole("group", { name: `${name} of lines` });
    await user.choose(field(side("Source"), "Where the lines are"), "In a table of their own");
    await user.click(side("Source").getByRole("combobox", { name: "Table" }));
    await user.click(page.getByRole("option", { name: "members", exact: true }));
    await user.click(side("Source").getByRole("combobox", { name: "Parent" }));
    await user.click(page.getByRole("option", { name: "project", exact: true }));
    await user.click(side("Target").getByRole("combobox", { name: "Field with the list" }));
    await user.click(page.getByRole("option", { name: "members", exact: true }));
    await user.press("Map the fields of lines");
    await connect({ login: "login", role: "role" });
    await user.click(field(dialog, "Match by login"));
    await user.choose(field(dialog, "Who adds and removes lines"), "Both sides");
    const missing = dialog.getByRole("radiogroup", {
      name: "If a record is missing in the target",
    });
    await user.click(field(missing, "Leave it out, and only update records"));
    await expectAccessible(page, '[role="dialog"]');
    await user.press("Show the plan");
    await expect(dialog).toContainText(/projects: 2 matched, 1 to update in .*, 1 left alone/);
    await deployAndStart();
    await expect.poll(() => projects[0]!.members.map(({ login }) => login)).toEqual(["ada", "bob"]);
    expect(projects).toHaveLength(2);
  });

  await test.step("read a conflict in a line", async () => {
    await sql("UPDATE members SET role = 'owner' WHERE login = 'ada'");
    projects[0]!.members[0]!.role = "retired";
    await fix("left");
    await user.press("Reveal records");
    const card = page.getByRole("article", { name: "projects 1" });
    const line = card.getByRole("table", { name: "Values of lines[ada]" });
    await expect(line.locator("mark")).toHaveText(["owner", "retired"]);
    await user.click(card.getByRole("button", { name: "1 other line" }));
    await user.click(page.getByRole("button", { name: /^Left out/ }));
    await expect(page.getByRole("article", { name: "projects 3" })).toContainText("creates none");
  });

  await test.step("the plan for a period writes nothing", async () => {
    const before = structuredClone(issues);
    await user.press("Undo");
    await user.choose(field(dialog, "Writes to undo"), "All writes of a period");
    await field(dialog, "From").fill("2020-01-01T00:00");
    await user.press("Show the plan");
    await expect(dialog).toContainText("Nothing has been written yet");
    await user.press("Cancel");
    expect(issues).toEqual(before);
  });

  await test.step("a long wait shows on the page", async () => {
    // The test cannot wait for half an hour.
    await page.route(/\/api\/v1\/syncs(\/dev\/application-sync)?(\?|$)/, async (route) => {
      const response = await route.fetch();
      const body = (await response.text()).replace(/"waits_long": ?false/, '"waits_long":true');
      await route.fulfill({ response, body });
    });
    await page.reload();
    await expect(page.getByText("has waited for more than 30 minutes")).toBeVisible();
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });
});
