import type { Schema } from "@/api/client";
import { Badge } from "@/ui";
import type { Tone } from "@/ui";
import { plural } from "@/ui/format";
import { Version, versionName } from "@/ui/Version";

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

export function VersionChange(change: Schema<"ProcessChangeShape">) {
  const { version, version_number, previous_version, previous_number } = change;
  const before =
    previous_version === version ? "" : versionName(previous_version, previous_number) || "new";
  return (
    <span title={version}>
      {before && <span className="muted">{before} → </span>}
      {versionName(version, version_number) || "removed"}
    </span>
  );
}

/** Describe a version that gets its number only when it is deployed. */
export function PlannedVersion({ process, version, active_version }: Schema<"PlannedProcess">) {
  if (!active_version) return "New";
  return (
    <>
      {version === active_version ? "Stays" : "Replaces"}{" "}
      <Version process={process} version={active_version} />
    </>
  );
}
