/** Open every page with data and press every action once. A new page or button needs no entry. */

import { expect, test as base } from "../fixtures";
import { startPython } from "../startCluster";
import { PATTERNS, Walker } from "./walker";

/** The refusals that the sample data provokes. */
const EXPECTED = [
  /409 .* is pending until a user other than/,
  /409 .* prod has a promotion rule that a draft has not met/,
  /409 .*drain no other node is accepting work/,
  /409 .*acknowledge .* is no longer active/,
  /409 .*rewind the trigger of load-prices is disabled/,
  /409 .* would leave the cluster without an admin/,
];
/** A report needs a lost node, which `failover.spec.ts` covers. */
const WITHOUT_DATA = ["/cluster/reports/:id"];
/** The slowest page, whose controls are the same on a hub. `e2e/hybrid` designs at a site. */
const DESIGNER = "/drafts/:id";
const HUB_ONLY = ["/sites/:name", "/environments/:name/sites"];

const test = base.extend<{ isHub: boolean; cluster: { url: string; token: string } }>({
  isHub: [false, { option: true }],
  cluster: [
    async ({ isHub }, use) => {
      const { line, stop } = await startPython([
        "tests.console.every_page",
        ...(isHub ? ["--hub"] : []),
      ]);
      await use(JSON.parse(line));
      await stop();
    },
    { timeout: 300_000 },
  ],
  baseURL: ({ cluster }, use) => use(cluster.url),
  // Unlike a session, the admin token survives the actions that end sessions and delete users.
  extraHTTPHeaders: ({ cluster }, use) => use({ authorization: `Bearer ${cluster.token}` }),
});

test.use({
  viewport: { width: 1280, height: 720 },
  contextOptions: { reducedMotion: "reduce" },
  permissions: ["clipboard-read", "clipboard-write"],
});

for (const isHub of [false, true]) {
  test.describe(isHub ? "a hub" : "an ordinary cluster", () => {
    test.use({ isHub });

    test("every page opens and every action works", async ({ page, request, expectedErrors }) => {
      test.setTimeout(600_000);
      expectedErrors.push(/^Failed to load resource/); // The walker judges the responses.
      const read = async (path: string) =>
        (await (await request.get(`/api/v1${path}`)).json()).items;
      async function countWork() {
        const [running, bulk] = await Promise.all([
          read("/executions?state=ASSIGNED"),
          read("/bulk-actions"),
        ]);
        return (
          running.length + bulk.filter(({ state }: { state: string }) => state === "running").length
        );
      }
      const walker = new Walker(page, () => expect.poll(countWork, { intervals: [50] }).toBe(0));
      const [approval] = await read("/approvals");
      await walker.run([`/approvals/${approval.id}`], isHub ? [DESIGNER] : []);
      await test.info().attach("pressed", { body: [...walker.pressed].join("\n") });

      expect(walker.problems.filter((each) => !EXPECTED.some((one) => one.test(each)))).toEqual([]);
      const unreachable = [...WITHOUT_DATA, ...(isHub ? [] : HUB_ONLY)];
      const missed = PATTERNS.filter(
        (each) => !walker.opened.has(each) && !unreachable.includes(each),
      );
      expect(missed, "pages that no link leads to; add data in every_page.py").toEqual([]);
      expect(walker.pressed.size, "the number of actions").toBeGreaterThan(100);
    });
  });
}
