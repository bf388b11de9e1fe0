import type { Page } from "@playwright/test";
import { expect, expectAccessible, test, unique } from "./fixtures";

const STEPS = `steps:
  # Reject empty orders.
  - id: check
    type: decision
    if: total > 0   # in euros
    then:
      - {id: note, type: log, message: accepted}
  - {id: finish, type: map, to: {total: total}}
`;

const editorTest = test.extend<{ saved: () => Promise<string> }>({
  // Opens a draft with a BOM and CRLF, and reads the steps that were saved to it.
  saved: [
    async ({ api, open, page }, use) => {
      const process = unique("edit");
      const path = `processes/${process}.yaml`;
      const head = `\ufeffmolecule: 2\r\nprocess: ${process}\r\nowner: shop\r\ntrigger: {type: manual}\r\n`;
      const files = { [path]: head + STEPS.replaceAll("\n", "\r\n") };
      const { id } = await api("POST", "/drafts", { environment: "dev", process, files });
      await open("designer", `/drafts/${id}`);
      await page.getByRole("button", { name: "YAML", exact: true }).click();
      await use(async () => (await api("GET", `/drafts/${id}`)).files[path].replace(head, ""));
      await page.close();
      await api("DELETE", `/drafts/${id}`);
    },
    { auto: true },
  ],
});

const card = (page: Page, path: string) => page.locator(`[data-step="${path}"]`);
const yaml = (page: Page) => page.getByRole("textbox", { name: "Process YAML" });

async function expectSteps(page: Page, paths: string[]) {
  const cards = page.locator("[data-step]:not([data-trigger])");
  await expect
    .poll(() => cards.evaluateAll((all) => all.map((each) => each.getAttribute("data-step"))))
    .toEqual(paths);
}

async function choose(page: Page, query: string) {
  await page.getByRole("dialog").getByRole("textbox", { name: "Search" }).fill(query);
  await page.getByRole("menuitem").first().click();
  await expect(page.getByRole("dialog")).toHaveCount(0);
}

editorTest("edits steps by keyboard and mouse, with one undo stack", async ({ page, saved }) => {
  await card(page, "check").click();
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("a");
  await expectAccessible(page);
  await page.keyboard.type("stop", { delay: 20 });
  await expect(page.getByRole("menuitem").first()).toHaveAttribute("data-focused");
  await page.keyboard.press("Enter");
  await expect(card(page, "check/stop")).toBeFocused();
  await page.keyboard.press("Alt+ArrowDown");
  await expect(card(page, "stop")).toBeFocused();
  await page.keyboard.press("Delete");
  await expect(card(page, "finish")).toBeFocused();
  await page.keyboard.press("Control+c");
  await page.keyboard.press("Control+v");
  await expect(card(page, "finish-2")).toBeFocused();

  await card(page, "finish-2").click({ button: "right" });
  await page.getByRole("menuitem", { name: "Wrap in" }).click();
  await choose(page, "foreach");
  await expectSteps(page, ["check", "check/note", "finish", "foreach", "foreach/finish-2"]);
  await yaml(page).press("Control+z");

  const target = (await page.getByLabel("at the start of else in check").boundingBox())!;
  await card(page, "finish-2").hover();
  await page.mouse.down();
  await page.mouse.move(target.x, target.y, { steps: 4 });
  await expect(page.locator("[data-drop]").first()).toBeVisible();
  await page.mouse.move(target.x + 10, target.y + 10, { steps: 2 });
  await page.mouse.up();
  await expectSteps(page, ["check", "check/note", "check/finish-2", "finish"]);

  const id = page.getByRole("region", { name: "Settings" }).getByRole("textbox", { name: /^ID/i });
  await id.fill("");
  await id.pressSequentially("other");
  await expect(card(page, "check/other")).toHaveAttribute("aria-pressed", "true");
  const added = "    else:\n      - {id: other, type: map, to: {total: total}}\n";
  const expected = STEPS.replace("  - {id: finish", `${added}$&`).replaceAll("\n", "\r\n");
  await expect.poll(saved).toBe(expected);
});

editorTest(
  "completes and lints YAML, and keeps the diagram while it is invalid",
  async ({ page }) => {
    await yaml(page).getByText("accepted").click();
    await expect(card(page, "check/note")).toHaveAttribute("aria-pressed", "true");

    await page.keyboard.press("Control+End");
    await page.keyboard.type("  - {id: ask, type: sql.que");
    await expect(page.getByText("The diagram shows the last valid version")).toBeVisible();
    await expect(card(page, "finish")).toBeVisible();
    await page.getByRole("option", { name: "sql.query" }).click();
    await page.keyboard.type(", connection: ");
    await page.getByRole("option", { name: "warehouse" }).click();
    await page.keyboard.type("}");

    await expect(card(page, "ask").getByRole("img", { name: "Error" })).toBeVisible();
    await page.getByRole("button", { name: /^\d+ errors?/ }).click();
    await expect(page.getByRole("region", { name: "Problems" })).toContainText("statement");
    await expect(page.locator(".cm-lintRange-error").first()).toBeVisible();
    await expectAccessible(page);
    await page.getByRole("button", { name: "Delete step" }).click();
    await expect(page.getByRole("button", { name: "No problems" })).toBeVisible();
  },
);

editorTest("a new procedure or search keeps its result", async ({ page, saved }) => {
  const result = page.getByRole("combobox", { name: "What to do with the result" });
  await card(page, "finish").click();
  await page.keyboard.press("a");
  await choose(page, "stored procedure");
  await expect(result).toHaveValue("into");
  await card(page, "finish").click();
  await page.keyboard.press("a");
  await choose(page, "graphql");
  await expect.poll(saved).toMatch(/method: POST\s+effect: pure\s+output: replace/);
  await result.selectOption("");
  await expect(result).toContainText("Default (discard it");
});
