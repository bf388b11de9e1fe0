import { control, expect, expectAccessible, showcase, test } from "./fixtures";
import { startPython } from "./startCluster";

const ORDERS = 12;

test("the cluster page follows a failover of the node that serves it", async ({
  page,
  api,
  expectedErrors,
}) => {
  // The browser logs the event stream that breaks, and any read that an election delays.
  expectedErrors.push(/net::ERR_.*\/api\/v1\/events/, /status of 50[34].*\/api\/v1\//);
  // The proxy sends every request to the first node, n1, until that node fails.
  const proxy = await startPython(["molecule", "console", "--print-url"], {
    MOLECULE_CONTEXT: showcase.context,
  });
  const node = (id: string) => page.getByRole("article", { name: `Node ${id}` });
  let executions: string[] = [];
  try {
    await api("POST", "/cluster/transfer", { to: "n1" });
    await page.goto(proxy.line);
    await page.getByRole("link", { name: "Cluster", exact: true }).click();
    await expect(node("n1")).toContainText("Leader");

    const { results } = await control("orders", { count: ORDERS, delay_ms: 55_000 });
    executions = results.map((result: { execution: string }) => result.execution);
    await expect(page.getByRole("link", { name: "fulfil-order: running" })).toHaveCount(ORDERS);
    await expect(node("n1").getByRole("link").first()).toBeVisible();
    // Once each payment is confirmed, the orders wait in a step that is safe to repeat.
    for (const id of executions) {
      const timeline = () => api("GET", `/executions/${id}/timeline`);
      await expect
        .poll(async () => (await timeline()).items)
        .toContainEqual(expect.objectContaining({ kind: "confirmed" }));
    }

    await control("kill/n1");
    try {
      await expect(node("n1")).toContainText("Down");
      await expect(
        page.getByRole("heading", { name: /n1 was lost, and its work moved/ }),
      ).toBeVisible();
      await expect(page.getByRole("img", { name: /moved from n1 to n[23]/ }).first()).toBeVisible();
      await expect(
        page.getByRole("link", { name: "fulfil-order: resumed here" }).first(),
      ).toBeVisible();
      const timeline = page.getByRole("list", { name: "Failover timeline" });
      await expect(timeline).toContainText(/n[23] became leader/);
      await expect(timeline).toContainText("Nothing lost");
      await expectAccessible(page);

      await page.getByRole("link", { name: "Failover report", exact: true }).click();
      await expect(
        page.getByRole("row", { name: /fulfil-order prod Resumed n[23]/ }).first(),
      ).toBeVisible();
      await expectAccessible(page);
      await page.goBack();
    } finally {
      await control("start/n1");
    }
    await expect(node("n1")).toContainText("Back up");
  } finally {
    await page.close();
    await proxy.stop();
    await Promise.all(executions.map((id) => api("POST", `/executions/${id}/cancel`, {})));
  }
});
