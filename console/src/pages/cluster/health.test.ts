import { expect, test } from "vitest";

import { type Cluster, type Node, clusterHealth, nodeHealth } from "./health";

test("a voter with a slow disk is named, although all nodes are up", () => {
  const slow = {
    id: "n3",
    up: true,
    stalled: "its disk is slow",
    stall_cause: "slow_disk",
  } as Node;
  const nodes = [{ id: "n1", up: true }, { id: "n2", up: true }, slow];
  const cluster = { leader: "n1", voters: ["n1", "n2", "n3"], may_lose_voters: 0, nodes };

  expect(nodeHealth(slow).label).toBe("Slow disk");
  expect(clusterHealth(cluster as Cluster)).toEqual({
    title: "1 of 3 voters stalled",
    text: "n3 is stalled: its disk is slow. The cluster stops if another voter is lost.",
    tone: "danger",
  });
});
