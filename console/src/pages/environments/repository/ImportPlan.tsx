import type { Schema } from "@/api/client";
import { Prose } from "@/designer/forms/Hint";
import { FoldedGuarantees } from "@/designer/guarantees/Guarantees";
import { AffectedProcesses } from "@/pages/design/deploy/AffectedProcesses";
import { Destinations } from "@/pages/design/deploy/Destinations";
import { Badge, Card, DataTable, Notice } from "@/ui";
import type { Tone } from "@/ui";
import { DiffView } from "@/ui/DiffView";
import { withControlNames } from "@/ui/controlNames";
import { capitalize, formatList } from "@/ui/format";
import styles from "../environments.module.css";
import { sharedGrants } from "../grants";
import { SettingsTable } from "../SettingsTable";

type Plan = Schema<"ApplyPlanShape">;

const CHANGES: Record<string, [string, Tone]> = {
  new: ["New", "success"],
  changed: ["Changed", "accent"],
  switched: ["Trigger switched", "accent"],
  unchanged: ["Unchanged", "neutral"],
};

function describeTrigger(row: Schema<"PlannedProcess">): string {
  if (!row.has_trigger) return "None";
  const position = row.trigger_on ? "On" : "Off";
  const isSwitched = row.active_version && row.trigger_on !== row.trigger_was_on;
  return isSwitched ? `${position} (now ${row.trigger_was_on ? "on" : "off"})` : position;
}

/** Show what applying a whole repository would change, starting with the drift. */
export function ImportPlan({ plan }: { plan: Plan }) {
  const { environment, drift = [], left_alone: leftAlone } = plan;
  if (!plan.changes) {
    return (
      <Notice tone="success">
        {plan.kept?.length
          ? "These files have nothing new."
          : `${environment} already matches these files.`}
      </Notice>
    );
  }
  const problems = [
    ...sharedGrants(plan),
    ...new Set([...plan.processes.flatMap((each) => each.missing), ...plan.warnings]),
  ];
  const diff = drift.map((each) => each.diff ?? "").join("");
  const drifted = new Set(drift.map((each) => each.name));
  return (
    <>
      {drift.length > 0 && (
        <Notice tone="warning" title="Drift: these files undo changes made in the console">
          Applying replaces {formatList([...drifted])}. To keep the changes, export {environment}{" "}
          first and merge it into your files.
        </Notice>
      )}
      <div className={styles.importPlan} role="group" aria-label="Plan" tabIndex={0}>
        <div className="stack">
          {diff && <DiffView diff={diff} />}
          <SettingsTable
            label="Settings changed in the console"
            rows={drift.filter(({ kind }) => kind === "setting")}
            headers={["Set in the console", "In these files"]}
          />
          {plan.is_new && <Notice>The environment {environment} will be created.</Notice>}
          {problems.length > 0 && (
            <Notice tone="warning" title="You can apply, but check these first">
              {problems.map((problem) => (
                <p key={problem}>
                  <Prose text={capitalize(withControlNames(problem))} />
                </p>
              ))}
            </Notice>
          )}
          <Card flush>
            <DataTable
              label="Processes"
              rows={plan.processes}
              rowKey={(row) => row.process}
              empty={null}
              columns={[
                { header: "Process", cell: (row) => row.process },
                {
                  header: "Change",
                  cell({ change }) {
                    const [label, tone] = CHANGES[change] ?? [change, "neutral"];
                    return <Badge tone={tone}>{label}</Badge>;
                  },
                },
                { header: "Trigger", cell: describeTrigger },
                {
                  header: "Messages",
                  isHidden: !plan.processes.some((row) => row.batching),
                  cell: (row) => row.batching && <Prose text={capitalize(row.batching)} />,
                },
                {
                  header: "Guarantees",
                  isHidden: !plan.processes.some((row) => row.guarantees?.length),
                  cell: (row) => <FoldedGuarantees lines={row.guarantees ?? []} />,
                },
              ]}
            />
          </Card>
          <SettingsTable
            label="Changed settings"
            rows={plan.settings.filter(({ name }) => !drifted.has(name))}
          />
          <AffectedProcesses rows={plan.affected} />
          <Destinations plan={plan} />
          {leftAlone.length > 0 && (
            <p className="muted">
              Not in these files, and staying active: {formatList(leftAlone)}.
            </p>
          )}
        </div>
      </div>
    </>
  );
}
