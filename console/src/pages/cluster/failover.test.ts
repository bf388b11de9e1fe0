import { expect, test } from "vitest";
import { destinations, featuredReport, headline, milestones } from "./failover";
import type { Report } from "./failover";
import type { Cluster } from "./health";

const moved = (became: string, node = "", atMs = 0) => ({
  became,
  resumed_on: node,
  resumed_at_ms: atMs,
});
const report = {
  node: "n1",
  incarnation: 4,
  reason: "lease_expired",
  silent_for_ms: 3_000,
  at_ms: 10_000,
  epoch: 2,
  led: true,
  without_leader_ms: 412,
  moved: 5,
  effects_in_doubt: 1,
  executions: [
    moved("PENDING", "n3", 10_020),
    moved("PENDING", "n2", 10_040),
    moved("PENDING", "n3", 10_020),
    moved("PENDING"),
    moved("IN_DOUBT"),
  ],
} as Report;
const cluster = (changes: object) =>
  ({ leader: "n2", epoch: 2, accepted: 90, conservation_gap: 0, ...changes }) as Cluster;
const titles = (changes: object) => milestones(report, cluster(changes)).map(({ title }) => title);

test("a report becomes counts by destination and a timeline", () => {
  expect(Object.fromEntries(destinations(report))).toEqual({ n2: 1, n3: 2 });
  expect(headline(report)).toBe("n1 was lost, and its work moved to n2 and n3");
  expect(milestones(report, cluster({})).map(({ title, text }) => `${title}: ${text}`)).toEqual([
    "n1 lost: No heartbeat for 3 s",
    "n2 became leader: After 412 ms without one",
    "3 executions resumed: Within 40 ms of detection, 1 queued",
    "1 step in doubt: Never repeated without a check",
    "Nothing lost: All 90 accepted are accounted for",
  ]);
});

test("the timeline claims only what the cluster status proves", () => {
  expect(titles({ epoch: 3 })).toContain("New leader elected");
  expect(titles({ accepted: null })).not.toContain("Nothing lost");
  expect(titles({ conservation_gap: 2 }).at(-1)).toBe("2 executions unaccounted for");
});

test("a failover is featured while its node is down, and briefly after it returns", () => {
  const featured = (node: object, nowMs: number) =>
    featuredReport([report], cluster({ nodes: [{ id: "n1", ...node }] }), nowMs);
  expect(featured({ up: false, incarnation: 4 }, 9e9)).toBe(report);
  expect(featured({ up: true, incarnation: 5 }, 20_000)).toBe(report);
  expect(featured({ up: true, incarnation: 5 }, 9e9)).toBeUndefined();
  expect(featured({ id: "n9", up: false }, 20_000)).toBeUndefined();
});
