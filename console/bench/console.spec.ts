/** The browser's part of the `console` benchmark. `tests/bench/browser.py` runs it and reads the samples. */

import { appendFileSync } from "node:fs";
import { expect, test } from "../e2e/fixtures";
import { paintedAt, timeKey } from "./timing";

const job: {
  /** The file that receives one line of JSON per sample. */
  output: string;
  executions: Record<string, { id: string; documents: number }>;
} = JSON.parse(process.env.BENCH_JOB!);

const EDITS = 9;
/** The pause between edits, which is about that of a fast typist. */
const PAUSE_MS = 150;

function record(figure: string, value: number) {
  appendFileSync(job.output, `${JSON.stringify([figure, value])}\n`);
}

function fourSteps(index: number): string {
  return `
  - id: shape-${index}
    type: map
    to: {number: number, total: $sum(lines.price)}
  - id: check-${index}
    type: decision
    if: total > ${index}
    then:
      - {id: note-${index}, type: log, message: "order \${number}"}
    else:
      - {id: refuse-${index}, type: raise, code: too_small, message: The total is too small}`;
}

test("scripts of the overview", async ({ page, open }) => {
  await open("admin", "/");
  const sizes = await page.evaluate(() =>
    (performance.getEntriesByType("resource") as PerformanceResourceTiming[])
      .filter(({ name }) => name.endsWith(".js"))
      .map(({ encodedBodySize }) => encodedBodySize),
  );
  expect(sizes).not.toEqual([]);
  record("scripts", sizes.reduce((sum, size) => sum + size) / 1000);
});

test("search", async ({ page, open }) => {
  for (const text of ["PO-000001", "PO-000777", "000010 was declined"]) {
    await open("admin", "/executions");
    await page.getByRole("searchbox").fill(`${text}#`);
    await expect(page.getByText(/No execution matches|This list is incomplete/)).toBeVisible();
    const onlyRow = { selector: "tbody tr:only-child", text: "orders" };
    record("search", await timeKey(page, "Backspace", onlyRow));
  }
});

for (const [figure, { id, documents }] of Object.entries(job.executions)) {
  test(`execution: ${figure}`, async ({ page, open }) => {
    await open("admin", "/");
    const figures = {
      selector: "[data-step]",
      text: documents.toLocaleString("en-US", { notation: "compact" }),
    };
    for (let load = 0; load < 3; load++) {
      await page.goto(`/executions/${id}`, { waitUntil: "commit" });
      record(figure, await paintedAt(page, figures));
    }
  });
}

test("edits of a 200-step draft", async ({ page, open, api }) => {
  const steps = Array.from({ length: 50 }, (_, index) => fourSteps(index)).join("");
  const text = `molecule: 2\nprocess: large\ntrigger: {type: manual}\nsteps:${steps}\n`;
  const files = { "processes/large.yaml": text };
  const { id } = await api("POST", "/drafts", { environment: "dev", process: "large", files });
  await open("admin", `/drafts/${id}`);
  const card = '[data-step="shape-1"]';
  const typeLabel = async (figure: string, key: string) => {
    for (let count = 1; count <= EDITS; count++) {
      await page.waitForTimeout(PAUSE_MS);
      record(figure, await timeKey(page, key, { selector: card, text: key.repeat(count) }));
    }
  };

  await page.getByRole("button", { name: "YAML", exact: true }).click();
  await page.locator(card).click();
  await page.getByRole("textbox", { name: /^Label/ }).click();
  await typeLabel("form", "q");
  await page.getByRole("textbox", { name: "Process YAML" }).getByText("qqq").click();
  await typeLabel("yaml", "z");

  for (let count = 1; count <= EDITS; count++) {
    await page.locator(card).click();
    await page.keyboard.press("a");
    await page.getByRole("dialog").getByRole("textbox", { name: "Search" }).fill("log");
    await expect(page.getByRole("menuitem").first()).toHaveAttribute("data-focused");
    await page.waitForTimeout(PAUSE_MS);
    const added = { selector: `[data-step="${count > 1 ? `log-${count}` : "log"}"]`, text: "Log" };
    record("insert", await timeKey(page, "Enter", added));
  }
});

test("the mapper between two schemas of 5,000 fields", async ({ page, open, api }) => {
  const numbered = (prefix: string, count: number, value: (at: number) => unknown) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [prefix + at, value(at)]));
  const fields = numbered("part", 100, (at) => ({ fields: numbered(`p${at}f`, 50, () => "text") }));
  const files = {
    "schemas/wide.yaml": JSON.stringify({ fields }),
    "processes/wide.yaml": `molecule: 2
process: wide
steps:
  - {id: read, type: split, format: json, schema: wide}
  - {id: convert, type: map, schema: wide, to: {part0: {p0f0: part0.p0f0}}}
`,
  };
  const { id } = await api("POST", "/drafts", { environment: "dev", process: "wide", files });
  await open("admin", `/drafts/${id}?step=convert`);
  await page.getByRole("button", { name: "Open data mapper" }).click();
  const tree = (side: string) => page.getByRole("tree", { name: `${side} fields` });
  const time = async (figure: string, key: string, selector: string, text: string) => {
    await page.waitForTimeout(4 * PAUSE_MS);
    record(figure, await timeKey(page, key, { selector, text }));
  };
  for (const side of ["Source", "Target"]) await expect(tree(side)).toContainText("part9");

  for (let count = 1; count <= EDITS; count++) {
    const name = `p9${count}f49`;
    for (const side of ["source", "target"]) {
      await page.getByLabel(`Search ${side} fields`).fill(`${name}#`);
      await time("mapper-search", "Backspace", `[data-side="${side}"] [role="treeitem"]`, name);
    }
    await tree("Source").getByRole("treeitem", { name }).click();
    await tree("Target").press("End");
    await time("mapper-connect", "Enter", '[role="status"]', `Connected part9${count}`);
    await page.getByRole("button", { name: "Suggest mappings" }).focus();
    await time("mapper-suggest", "Enter", "h3", "100 suggestions");
    await time("mapper-accept", "Enter", '[role="status"]', "Connected 100 fields");
  }
});
