import { expect, expectAccessible, showcase, test, unique } from "./fixtures";

const FIRST_MATCHES = {
  cron: "Schedule",
  csv: "Folder: Read a file",
  excel: "Folder: Read a file",
  postgres: "Database: Query rows",
  loop: "For each",
  if: "If",
  webhook: "Webhook",
};

test("a designer finds a webhook, captures a test call and calls it with a new token", async ({
  page,
  open,
  api,
  request,
}) => {
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const text = (name: string) => page.getByRole("group", { name, exact: true }).innerText();
  const [search, first] = [
    page.getByLabel("Search", { exact: true }),
    page.getByRole("menuitem").first(),
  ];
  const process = unique("intake");
  const path = `processes/${process}.yaml`;
  const steps = "steps:\n  - {id: map, type: map, to: {number: order}}\n";
  const files = { [path]: `molecule: 2\nprocess: ${process}\nowner: shop\n${steps}` };
  const { id } = await api("POST", "/drafts", { environment: "dev", process, files });
  const draft = () => api("GET", `/drafts/${id}`);
  await open("designer", `/drafts/${id}`);
  await expect(page.locator('[data-step="map"]')).toContainText("Map fields");
  await expect(button("YAML")).toHaveAttribute("aria-pressed", "false");

  await button("Add step").click();
  await search.fill("write excel");
  await first.click();
  await expect.poll(async () => (await draft()).files[path]).toContain("format: excel");
  await button("Undo").click();
  await button("Add step").click();
  for (const [word, title] of Object.entries(FIRST_MATCHES)) {
    await search.fill(word);
    await expect(first).toHaveAccessibleName(title);
  }
  await first.click();
  const url = await text("URL");
  expect(url).toBe(`${showcase.nodes.n1}/in/dev/${process}`);

  await button("Listen for a test call").click();
  const otherNode = Object.values(showcase.nodes).at(-1);
  const testUrl = otherNode + new URL(await text("test URL")).pathname;
  await expectAccessible(page);
  const call = { data: { order: "A-1" }, headers: { "x-api-key": "hidden", "x-shop": "lyon" } };
  await expect(await request.post(testUrl, call)).toBeOK();
  await expect(page.getByRole("dialog")).toHaveCount(0);
  await expect.poll(async () => (await draft()).sample_data.sample?.origin).toBe("A test call");
  const { sample } = (await draft()).sample_data;
  expect(sample.documents).toEqual([{ value: call.data }]);
  expect(sample.trigger.headers["x-shop"]).toBe("lyon");
  expect(JSON.stringify(sample)).not.toContain("hidden");

  await button("Create a token").click();
  const headers = { authorization: `Bearer ${await text("token")}` };
  expect(await text("curl command")).toContain(headers.authorization);
  await expectAccessible(page);
  await api("POST", `/apply?environment=dev&process=${process}&trigger_on=true`, {
    files: (await draft()).files,
  });
  const reply = await request.post(url, { data: call.data, headers });
  expect(await reply.json()).toEqual([{ number: "A-1" }]);
  expect((await request.get("/api/v1/executions", { headers })).status()).toBe(403);

  await button("YAML").click();
  await page.reload();
  await expect(page.getByRole("textbox", { name: "Process YAML" })).toBeVisible();
  await page.goto("/triggers?environment=dev");
  await page
    .getByRole("row", { name: process })
    .getByRole("button", { name: "How to call" })
    .click();
  expect(await text("URL")).toBe(url);
  await api("DELETE", `/drafts/${id}`);
});
