/** Describe the health of the cluster and its nodes. */

import type { Schema } from "@/api/client";
import type { Tone } from "@/ui";
import { plural } from "@/ui/format";

export type Cluster = Schema<"ClusterShape">;
export type Node = Schema<"NodeShape">;

export interface Maintenance {
  mode: "off" | "accept" | "refuse";
  until_ms: number;
  actor: string;
  reason: string;
}

export function maintenanceOf(cluster: Cluster): Maintenance {
  return { mode: "off", until_ms: 0, actor: "", reason: "", ...cluster.maintenance };
}

export function nodeHealth(node: Node): { label: string; tone: Tone } {
  if (!node.up) return { label: "Down", tone: "danger" };
  if (node.stall_cause === "slow_disk") return { label: "Slow disk", tone: "danger" };
  if (node.stall_cause === "lag") return { label: "Lagging", tone: "danger" };
  if (node.drained) return { label: "Drained", tone: "neutral" };
  if (node.draining) return { label: "Draining", tone: "warning" };
  if (node.unhealthy || node.stalled) return { label: "Unhealthy", tone: "danger" };
  if (node.cannot_reach?.length) return { label: "Rerouting", tone: "warning" };
  return { label: "Healthy", tone: "success" };
}

export function nodeRole(node: Node, cluster: Cluster): string {
  if (node.up && node.id === cluster.leader) return "Leader";
  if (cluster.learners.some(({ id }) => id === node.id)) return "Joining";
  if (node.standby) return "Standby";
  if (node.witness) return "Witness";
  return node.voter ? "Voter" : "Worker node";
}

function describeTolerance({ may_lose_voters: spare, voters }: Cluster): string {
  if (spare) return `The cluster can lose ${plural(spare, "voter")} and keep running.`;
  return voters.length < 3
    ? "Three voters are needed to survive the loss of one."
    : "The cluster stops if another voter is lost.";
}

export function clusterHealth(cluster: Cluster): { title: string; text: string; tone: Tone } {
  const count = cluster.nodes.length;
  const down = cluster.nodes.filter(({ up }) => !up);
  if (cluster.stale_view) {
    const text = `This is the last known state, because ${cluster.stale_view.reason}.`;
    return { title: "The cluster's health is unknown", text, tone: "warning" };
  }
  if (!cluster.leader) {
    const text = "Accepted work is safe. It continues once a majority of the voters is connected.";
    return { title: "Electing a leader", text, tone: "warning" };
  }
  const text = describeTolerance(cluster);
  if (down.length) {
    const title = `${count - down.length} of ${count} nodes are up`;
    return { title, text, tone: "danger" };
  }
  const stalled = cluster.nodes.filter((node) => node.stalled);
  if (stalled.length) {
    const causes = stalled.map((node) => `${node.id} is stalled: ${node.stalled}.`).join(" ");
    const title = `${stalled.length} of ${plural(cluster.voters.length, "voter")} stalled`;
    return { title, text: `${causes} ${text}`, tone: "danger" };
  }
  return {
    title: count === 1 ? "The node is up" : `All ${count} nodes are up`,
    text,
    tone: "success",
  };
}
