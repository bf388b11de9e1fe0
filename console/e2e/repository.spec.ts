import { expect, expectAccessible, test, unique } from "./fixtures";

test("a failure links to its table, and an import shows the fix as drift", async ({
  page,
  open,
  api,
}, info) => {
  const environment = unique("git");
  const process = unique("enrich");
  const files = {
    [`processes/${process}.yaml`]: `molecule: 2\nprocess: ${process}\nsteps:\n  - {id: find, type: map, to: {name: '$table("lands", "XX", "name")'}}\n`,
    "tables/lands.csv": "code,name\nDE,Germany\n",
  };
  const settings = { [`environments/${environment}.yaml`]: `environment: ${environment}\n` };
  await api("POST", `/apply?environment=${environment}`, { files: { ...files, ...settings } });
  const { execution } = await api("POST", "/executions", { process, environment, input: {} });

  await open("admin", `/executions/${execution}`);
  const nextStep = page.getByRole("group", { name: "Next step" });
  await expect(nextStep).toContainText("Where: key XX");
  await nextStep.getByRole("link", { name: "Open table" }).click();
  await expect(page.getByText("Germany")).toBeVisible();

  await page.goto(`/environments/${environment}`);
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Download zip" }).click();
  const zip = info.outputPath("export.zip");
  await (await download).saveAs(zip);

  const fixed = { ...files, "tables/lands.csv": "code,name\nDE,Germany\nXX,Nowhere\n" };
  await api("POST", `/apply?environment=${environment}&process=${process}`, { files: fixed });
  await page.goto("/environments");
  await page.getByRole("button", { name: "Import", exact: true }).click();
  await page.locator("input[accept='.zip']").setInputFiles(zip);
  await expect(page.getByRole("group", { name: "Kept changes" })).toContainText("XX,Nowhere");
  await page.getByText("Discard these changes").click();
  await expect(page.getByRole("group", { name: "Changes to tables/lands.csv" })).toContainText(
    "XX,Nowhere",
  );
  await expect(page.getByRole("button", { name: "Apply" })).toBeDisabled();
  await expectAccessible(page);
  await page.getByText("Replace 1 change made in the console").click();
  await page.getByText("Continue although 1 past execution would now fail").click();
  await page.getByRole("button", { name: "Apply" }).click();
  await expect(page.getByText(`The files are applied to ${environment}.`)).toBeVisible();
  const active = await api("GET", `/environments/${environment}/files?fresh=true`);
  expect(active.files["tables/lands.csv"]).toBe(files["tables/lands.csv"]);
});
