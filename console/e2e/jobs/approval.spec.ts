/** A manager follows the link in a notification on a phone, signs in and decides. */

import { expect, expectAccessible } from "../fixtures";
import { PASSWORD, signIn, test } from "./newUser";

const PROCESS = `molecule: 2
process: purchase
owner: shop@example.com
trigger: {type: manual}
steps:
  - id: review
    type: approval
    question: "May \${requester} buy a \${item}?"
    show: {Item: item, Amount: amount, Bank account: iban}
    notify: managers
    notify_values: [Item, Amount]
    from: ["user:maria"]
    timeout: 2d
    on_timeout: reject
`;

test.use({ viewport: { width: 375, height: 740 } });

test("a manager decides from a link", async ({
  page,
  cluster,
  admin: { molecule, api, apply },
  arrived,
  expectedErrors,
}) => {
  test.setTimeout(300_000);
  expectedErrors.push(/40[34].*\/approvals\//);
  const files = {
    "processes/purchase.yaml": PROCESS,
    "connections/chat.yaml": `connection: chat
connector: http
auth: {type: api_key, header: X-API-Key}`,
    "environments/dev.yaml": `environment: dev
connections: {chat: {base_url: "${cluster.systems}/api", credential: key}}
routes: {managers: {by: slack, connection: chat, credential: path, group: 0s}}`,
  };
  molecule("credential set key --file - --environment dev", cluster.apiKey);
  molecule("credential set path --file - --environment dev", `${cluster.systems}/api/orders`);
  apply(files);
  const permissions = "approval.list,approval.read,approval.decide";
  molecule(`role create approver --permission ${permissions},payload.read`);
  molecule(`role create blind --permission ${permissions}`);
  for (const [name, role] of Object.entries({ maria: "approver", bo: "approver", cy: "blind" })) {
    const scope = { environment: "dev", process: "purchase" };
    await api("/users", { name, role, password: PASSWORD, ...scope });
  }

  const messages = async () => ((await arrived("orders")) as { text: string }[]).map((m) => m.text);
  async function ask(item: string) {
    const count = (await messages()).length;
    const input = { requester: "Ada", item, amount: 1450, iban: "DE02120300000000202051" };
    const { execution } = await api("/executions", {
      process: "purchase",
      environment: "dev",
      input,
    });
    await expect.poll(messages).toHaveLength(count + 1);
    const text = (await messages())[count]!;
    return { execution, text, link: /https:\S+/.exec(text)![0] };
  }
  const first = await ask("laptop");
  const second = await ask("<b>desk</b>");
  expect(first.text).toContain("May Ada buy a laptop?\n\nItem: laptop\nAmount: 1450\n");
  expect(first.text).not.toContain("DE02");

  const approve = page.getByRole("button", { name: "Approve" });
  await signIn(page, "cy", first.link);
  await expect(page.getByText("You may not see the details")).toBeVisible();
  await expect(approve).toBeDisabled();
  await expect(page.getByRole("main")).not.toContainText("laptop");
  await page.getByLabel("Decide without seeing the details").check();
  await expect(approve).toBeEnabled();

  await signIn(page, "bo", first.link);
  await approve.click();
  await expect(page.getByRole("alert")).toContainText("may not decide");
  await page.getByRole("link", { name: "All approvals" }).click();
  await page.getByRole("button", { name: "Reveal details" }).click();
  await expect(page.getByRole("row", { name: "May Ada buy a <b>desk</b>?" })).toBeVisible();
  await page.getByRole("row", { name: "laptop" }).getByRole("button", { name: "Review" }).click();
  await expect(page.getByRole("dialog")).toContainText("DE02120300000000202051");
  await page.screenshot({ path: test.info().outputPath("dialog.png") });

  await signIn(page, "maria", first.link);
  await expect(page.getByText("DE02120300000000202051")).toBeVisible();
  await expectAccessible(page);
  await expect(approve).toBeInViewport({ ratio: 1 });
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(375);
  await page.screenshot({ path: test.info().outputPath("phone.png") });
  expect((await api("/approvals")).items).toHaveLength(2);
  await page.getByLabel("Comment").fill("Within budget");
  await approve.click();
  await expect(page.getByText("Approved by maria")).toBeVisible();
  const { items } = await api(`/executions/${first.execution}/timeline?fresh=true`);
  expect(items.find(({ kind }: { kind: string }) => kind === "decided").facts).toMatchObject({
    choice: "approve",
    comment: "Within budget",
    actor: "user:maria",
  });
  await expect.poll(async () => (await messages())[2]).toMatch(/^Approved by maria on /);
  await page.reload();
  await expect(page.getByText("Approved by maria")).toBeVisible();

  await api(`/executions/${second.execution}/cancel`, {});
  await expect.poll(async () => (await messages())[3]).toContain("No person decided it");
  await page.goto(second.link);
  await expect(page.getByText("This request is not open")).toBeVisible();
  await expect(approve).toHaveCount(0);
});
