import type { Schema } from "@/api/client";
import { Badge } from "@/ui";
import type { Tone } from "@/ui";
import { plural } from "@/ui/format";
import { shortVersion } from "./stages";

/** A promotion request or a past deployment. */
export type Change = Schema<"ChangeSetShape">;

const STATUSES: Record<Change["status"], [string, Tone]> = {
  pending: ["Awaits approval", "warning"],
  outdated: ["Outdated", "neutral"],
  approved: ["Approved", "info"],
  deployed: ["Deployed", "success"],
  rejected: ["Rejected", "danger"],
  withdrawn: ["Withdrawn", "neutral"],
};
const VERBS: Record<string, string> = {
  promote: "Promote",
  rollback: "Roll back",
  delete: "Undeploy",
};

export function ChangeStatus({ status }: Pick<Change, "status">) {
  const [label, tone] = STATUSES[status];
  return <Badge tone={tone}>{label}</Badge>;
}

export function describeChange({ action, processes }: Change): string {
  const subject =
    processes.length > 1
      ? plural(processes.length, "process", "processes")
      : (processes[0]?.process ?? "settings");
  return `${VERBS[action] ?? "Deploy"} ${subject}`;
}

export function VersionChange({ version, previous_version }: Schema<"ProcessChangeShape">) {
  const before = previous_version === version ? "" : shortVersion(previous_version) || "new";
  return (
    <span className="mono">
      {before && <span className="muted">{before} → </span>}
      {shortVersion(version) || "removed"}
    </span>
  );
}
