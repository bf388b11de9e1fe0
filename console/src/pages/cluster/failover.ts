/** Turn a failover report into the figures and sentences that the cluster pages show. */

import type { Schema } from "@/api/client";
import type { Tone } from "@/ui";
import { formatCount, formatDuration, formatList, plural } from "@/ui/format";
import type { Cluster } from "./health";

export type Report = Schema<"Postmortem">;

export interface Milestone {
  kind: "lost" | "leader" | "resumed" | "doubt" | "safe";
  title: string;
  text: string;
  tone: Tone;
  href?: string;
}

const FEATURED_MS = 10 * 60_000;
const CAUSES: Record<string, string> = {
  lease_expired: "Its heartbeats stopped",
  node_dead: "Its process exited",
  higher_incarnation: "It restarted",
};

/** Return the failover to draw on the live view: one whose node is still down, or a recent one. */
export function featuredReport(reports: Report[], cluster: Cluster, nowMs: number) {
  return reports.find((report) => {
    const node = cluster.nodes.find(({ id }) => id === report.node);
    if (!node) return false;
    if (!node.up) return node.incarnation === report.incarnation;
    return report.moved > 0 && nowMs - report.at_ms < FEATURED_MS;
  });
}

/** Count the executions that resumed on each node, in the order of the nodes' names. */
export function destinations(report: Report): Map<string, number> {
  const nodes = report.executions.flatMap(({ resumed_on: node }) => (node ? [node] : []));
  const counts = new Map<string, number>();
  for (const node of nodes.sort()) counts.set(node, (counts.get(node) ?? 0) + 1);
  return counts;
}

export function describeCause({ reason, silent_for_ms: silentMs }: Report): string {
  if (reason === "lease_expired" && silentMs) return `No heartbeat for ${formatDuration(silentMs)}`;
  return CAUSES[reason] ?? reason.replaceAll("_", " ");
}

export function headline(report: Report): string {
  const nodes = [...destinations(report).keys()];
  if (!report.moved) return `${report.node} was lost while it ran no executions`;
  if (!nodes.length) return `${report.node} was lost with ${plural(report.moved, "execution")}`;
  return `${report.node} was lost, and its work moved to ${formatList(nodes)}`;
}

function leadership(report: Report, cluster?: Cluster): Milestone {
  const step = { kind: "leader", tone: "accent" } as const;
  if (!report.led) return { ...step, title: "Leader unchanged", text: "No election was needed" };
  // A report does not name the new leader, but it still leads if the epoch is the same.
  const leader = cluster?.epoch === report.epoch && cluster.leader;
  const gapMs = report.without_leader_ms;
  return {
    ...step,
    title: leader ? `${leader} became leader` : "New leader elected",
    text: gapMs ? `After ${formatCount(gapMs)} ms without one` : "Elected by the other voters",
  };
}

function resumption(report: Report): Milestone {
  const resumed = report.executions.filter(({ resumed_on: node }) => node);
  const lastMs = Math.max(report.at_ms, ...resumed.map(({ resumed_at_ms: ms }) => ms ?? 0));
  const count = (state: string) =>
    report.executions.filter(({ became, resumed_on: node }) => !node && became === state).length;
  const unlisted = report.moved - report.executions.length;
  const notes = [
    resumed.length && `Within ${formatDuration(Math.max(1, lastMs - report.at_ms))} of detection`,
    count("PENDING") && `${count("PENDING")} queued`,
    count("HELD") && `${count("HELD")} held for ${report.node}`,
    count("FAILED") && `${count("FAILED")} failed`,
    unlisted && `${formatCount(unlisted)} more not listed`,
  ].filter(Boolean);
  return {
    kind: "resumed",
    title: `${plural(resumed.length, "execution")} resumed`,
    text: notes.join(", ") || "None had to continue elsewhere",
    tone: "accent",
  };
}

function doubts({ effects_in_doubt: count }: Report): Milestone {
  const step = { kind: "doubt", title: `${plural(count, "step")} in doubt` } as const;
  if (!count) return { ...step, text: "No outcome is unknown", tone: "success" };
  const href = "/failures?tab=in-doubt";
  return { ...step, text: "Never repeated without a check", tone: "warning", href };
}

/** Only a user who may see the whole cluster gets the totals that prove that nothing was lost. */
function conservation(cluster?: Cluster): Milestone[] {
  if (cluster?.accepted == null) return [];
  const gap = Math.abs(cluster.conservation_gap);
  if (gap) {
    const title = `${plural(gap, "execution")} unaccounted for`;
    return [{ kind: "safe", title, text: "See the alert", tone: "danger", href: "/alerts" }];
  }
  const text = `All ${formatCount(cluster.accepted)} accepted are accounted for`;
  return [{ kind: "safe", title: "Nothing lost", text, tone: "success" }];
}

export function milestones(report: Report, cluster?: Cluster): Milestone[] {
  return [
    { kind: "lost", title: `${report.node} lost`, text: describeCause(report), tone: "danger" },
    leadership(report, cluster),
    resumption(report),
    doubts(report),
    ...conservation(cluster),
  ];
}
