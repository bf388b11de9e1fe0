import { NOTATIONS } from "../src/designer/mapper/recipes/numbers";
import { exampleOf, OUTPUT_FORMATS, SOURCE_FORMATS } from "../src/designer/mapper/recipes/dates";
import { writeRecipe } from "../src/designer/mapper/recipes/recipe";
import type { Conversion } from "../src/designer/mapper/recipes/recipe";
import { expect, expectAccessible, test, unique } from "./fixtures";

const ORDER = { id: "A-1", day: "31.12.2026", country: "DE", lines: [{ qty: 2 }, { qty: 20 }] };

test("maps with typed fields, a date format, a lookup and a condition, across a reload", async ({
  api,
  open,
  page,
}) => {
  const process = unique("forms");
  const text = `molecule: 2\nprocess: ${process}\nsteps: [{id: order, type: map}]\n`;
  const { id } = await api("POST", "/drafts", {
    environment: "dev",
    process,
    files: { [`processes/${process}.yaml`]: text },
    sample_data: { sample: { origin: "order.json", documents: [{ value: ORDER }] } },
  });
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const target = (name: string) =>
    page
      .getByRole("tree", { name: "Target fields" })
      .getByRole("treeitem", { name: new RegExp(`^${name}\\b`) });
  const saved = async () => JSON.stringify(await api("GET", `/drafts/${id}`));
  await open("admin", `/drafts/${id}?step=order`);

  await button("Open data mapper").click();
  await expect(page.getByLabel("New target fields")).toBeFocused();
  await page.keyboard.type("day, buyer.country, lines[].qty, note\n");
  await button("Suggest mappings").click();
  await button("Accept 3 suggestions").click();
  await target("day").click();
  await button("Date").click();
  await page.getByLabel("Output format").selectOption({ label: "12/31/2026" });
  await target("country").click();
  await button("Lookup").click();
  // The dialog opens by itself if the environment has no table.
  const choices = await page
    .getByRole("group", { name: "Lookup" })
    .getByLabel("Table", { exact: true })
    .locator("option")
    .count();
  if (choices > 1) await button("New table").click();
  await expect(page.getByLabel("Row 1, key")).toBeFocused();
  await page.keyboard.type("DE\nGermany\nFR\nFrance");
  await page.getByLabel("Table name").fill(process);
  await expectAccessible(page);
  await button("Save table").click();
  await target("qty").click();
  await button("Condition").click();
  await page.getByRole("combobox", { name: "If 1: field" }).fill("qty");
  await page.keyboard.press("Tab");
  await page.getByLabel("If 1: operator").selectOption("is more than");
  await page.getByRole("combobox", { name: "If 1: value" }).fill("10");
  await page.getByRole("textbox", { name: "Then" }).fill("many");
  await expect.poll(saved).toContain("many");

  await page.reload();
  await page.getByRole("textbox", { name: "ID", exact: true }).fill("renamed");
  await expect(page.getByText("changes that are not applied")).toBeVisible();
  await button("Open data mapper").click();
  await expect(target("note")).toBeVisible();
  await target("day").click();
  await expect(page.getByLabel("Output format")).toHaveValue("[M01]/[D01]/[Y0001]");
  await expect(page.getByLabel("Mapped document")).toContainText("Germany");
  expect(JSON.parse(await page.getByLabel("Mapped document").innerText())).toEqual({
    day: "12/31/2026",
    buyer: { country: "Germany" },
    lines: [{ qty: 2 }, { qty: "many" }],
  });
  await expectAccessible(page);
  await button("Apply mapping").click();
  await expect.poll(saved).not.toContain("unapplied");
  const { files } = await api("GET", `/drafts/${id}`);
  expect(files[`tables/${process}.csv`]).toBe("key,country\nDE,Germany\nFR,France\n");
  expect(files[`processes/${process}.yaml`]).toContain("$table(");
  await page.close();
  await api("DELETE", `/drafts/${id}`);
});

test("the runtime gives each format the result that its example promises", async ({ api }) => {
  const example = (format: string) => exampleOf(format).replace(/ \(.*/, "");
  const cases: [input: unknown, Conversion, output: unknown][] = [];
  for (const from of SOURCE_FORMATS) {
    cases.push([
      example(from),
      { kind: "date", from, to: "[D01].[M01].[Y0001]", zone: "UTC" },
      "31.12.2026",
    ]);
  }
  for (const to of OUTPUT_FORMATS) {
    const zone = to.includes("[Z") ? "Europe/Berlin" : "UTC";
    const output = to.endsWith("seconds") ? Number(example(to)) : example(to);
    cases.push(["2026-12-31 14:05:09", { kind: "date", from: "iso", to, zone }, output]);
  }
  for (const each of Object.keys(NOTATIONS)) {
    cases.push([each, { kind: "number", from: each, to: "number" }, 1234.56]);
    cases.push([1234.555, { kind: "number", from: "1234.56", to: each, decimals: 2 }, each]);
  }
  cases.push(
    [
      "2026-03-01T00:30:00+01:00",
      { kind: "date", from: "iso", to: "[D01] [H01]", zone: "as written" },
      "01 00",
    ],
    ["12.5", { kind: "number", from: "1.234,56", to: "number", isUnchecked: true }, 12.5],
    ["1\u00a0234,5", { kind: "number", from: "1 234,56", to: "number" }, 1234.5],
    ...["0.125", "12.50", "1234.567"].flatMap((text) =>
      ["1.234,56", "1234,56", "1 234,56"].map((from): (typeof cases)[0] => [
        text,
        { kind: "number", from, to: "number" },
        expect.objectContaining({ message: expect.stringContaining("a string in the format") }),
      ]),
    ),
    [0, { kind: "number", from: "1234.56", to: "1,234.56", decimals: 0 }, "0"],
    ...["", null, undefined].map((empty): (typeof cases)[0] => [
      empty,
      { kind: "number", from: "1,234.56", to: "number" },
      "none",
    ]),
  );
  const { results } = await api("POST", "/expressions/evaluate", {
    document: Object.fromEntries(cases.map(([input], at) => [`v${at}`, input])),
    expressions: cases.map(([, conversion], at) => ({
      source: writeRecipe({ rules: [], value: `v${at}`, conversion, fallback: '"none"' }),
    })),
  });
  expect(results.map(({ value, error }: Record<string, unknown>) => error ?? value)).toEqual(
    cases.map(([, , output]) => output),
  );
});
