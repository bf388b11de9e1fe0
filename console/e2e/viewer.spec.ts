import { expect, loaded, showcase, test, unique, visitPages } from "./fixtures";

test("a viewer sees no payload or secret, and learns which permissions are missing", async ({
  page,
  open,
  api,
}) => {
  const seen: Promise<string>[] = [];
  page.on("requestfinished", (request) => {
    if (request.resourceType() !== "fetch") return;
    const body = request.response().then((response) => response?.text());
    // The browser discards a body when the page is replaced.
    seen.push(body.then(String, () => ""));
  });
  const record = async () => {
    await loaded(page);
    seen.push(Promise.resolve(await page.content()));
  };
  await open("viewer", "/");
  await visitPages(page, async (href) => {
    expect(href).not.toBe("/audit");
    await record();
  });

  const { items } = await api("GET", "/executions?process=import-customers&environment=prod");
  const execution = `/executions/${items.at(-1).id}`;
  const missing = [
    ["/failures?tab=dead-letters"],
    [execution],
    [`${execution}?tab=timeline`],
    [`${execution}?tab=data`, "Reveal input", "payload.read in prod"],
    ["/tables/keys/prod/shipments", "Reveal rows", "payload.read in prod"],
    ["/connections/prod/payments", "Pause", "connection.override in prod"],
    ["/credentials?environment=prod", "Replace", "credential.set in prod"],
    ["/environments/prod", "Edit rule", "environment.set_promotion_rule for the whole cluster"],
  ] as const;
  for (const [path, name, permission] of missing) {
    // Unlike `goto`, this keeps the responses that are still being read.
    await page.evaluate((path) => history.pushState(null, "", path), path);
    await record();
    if (!name) continue;
    const button = page.getByRole("button", { name }).first();
    await expect(button).toBeDisabled();
    await expect(button).toHaveAccessibleDescription(new RegExp(`permission ${permission}`));
  }

  const texts = await Promise.all(seen);
  const containing = (marker: string) => texts.filter((text) => text.includes(marker));
  expect(containing("[redacted: needs payload.read]")).not.toEqual([]);
  expect(containing(showcase.payloadMarker)).toEqual([]);
  expect(containing(showcase.secretMarker)).toEqual([]);
});

test("an operator reveals and edits a row, and the audit log records the view", async ({
  page,
  open,
  api,
}) => {
  const table = unique("notes");
  const path = `/tables/dev/${table}/first`;
  await api("PUT", path, { value: showcase.payloadMarker });
  const views = async () =>
    (await api("GET", `/audit?action=payload.read&actor=operator&target=*${table}*&fresh=true`))
      .items;
  await open("operator", `/tables/keys/dev/${table}`);
  expect(await views()).toEqual([]);
  await page.getByRole("button", { name: "Reveal rows" }).click();
  await expect(page.getByText(showcase.payloadMarker)).toBeVisible();
  expect(await views()).toMatchObject([{ actor: "user:operator", outcome: "succeeded" }]);

  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByLabel("Value (JSON)").fill('{"id": 12345678901234567890}');
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("cell", { name: '{"id":12345678901234567890}' })).toBeVisible();
  await api("DELETE", path);
});

test("a table whose last row is deleted is empty, and takes a new row", async ({
  page,
  open,
  api,
  expectedErrors,
}) => {
  const table = unique("notes");
  const click = (name: string) => page.getByRole("button", { name, exact: true }).last().click();
  await api("PUT", `/tables/dev/${table}/first`, { value: 1 });
  await open("admin", `/tables/keys/dev/${table}`);
  await click("Reveal rows");
  expectedErrors.push(new RegExp(`404.*/tables/dev/${table}$`));
  await click("Delete");
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await expect(page.getByText("This table has no rows")).toBeVisible();
  await expect(page.getByRole("alert")).toHaveCount(0);

  await click("Add row");
  await page.getByLabel("Key").fill("second");
  await page.getByLabel("Value (JSON)").fill("2");
  await click("Save");
  await expect(page.locator("tbody tr")).toHaveText([/^second2/]);
  await api("DELETE", `/tables/dev/${table}/second`);
});
