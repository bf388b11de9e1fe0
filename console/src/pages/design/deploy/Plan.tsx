import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { inFormWords } from "@/designer/forms/advice";
import { Prose } from "@/designer/forms/Hint";
import { Guarantees } from "@/designer/guarantees/Guarantees";
import { CredentialDialog } from "@/pages/credentials/CredentialDialog";
import { PlannedVersion } from "@/pages/environments/changes";
import { sharedGrants } from "@/pages/environments/grants";
import { Review } from "@/pages/environments/review/Review";
import { SettingsTable } from "@/pages/environments/SettingsTable";
import { Card, DataTable, Facts, Notice } from "@/ui";
import { withControlNames } from "@/ui/controlNames";
import { DialogButton } from "@/ui/DialogButton";
import { capitalize } from "@/ui/format";
import type { Workspace } from "../draft/workspace";
import { environmentPath } from "../files";
import { AffectedProcesses } from "./AffectedProcesses";
import { Destinations } from "./Destinations";
import styles from "./deploy.module.css";
import { TestSummary } from "./TestSummary";
import { withStepName } from "./warnings";

const MISSING_CREDENTIAL = /^the credential (\S+) is not set in /;

function Problem({ text, environment }: { text: string; environment: string }) {
  const credential = MISSING_CREDENTIAL.exec(text)?.[1];
  if (!credential)
    return (
      <p>
        <Prose text={capitalize(inFormWords(withControlNames(text)))} />
      </p>
    );
  return (
    <p className="row">
      The credential {credential} is not set in {environment}, so steps that use it will fail.
      <DialogButton
        small
        need={{ permission: "credential.set", environment }}
        dialog={(onClose) => <CredentialDialog {...{ environment, credential, onClose }} />}
      >
        Set value
      </DialogButton>
    </p>
  );
}

interface Props {
  workspace: Workspace;
  plan: Schema<"ApplyPlanShape">;
  planned: Schema<"PlannedProcess">;
}

/** Show what deploying would change, and what the process would then send. */
export function Plan({ workspace, plan, planned }: Props) {
  const problems = [...planned.missing, ...sharedGrants(plan), ...plan.warnings];
  const { guarantees = [] } = planned;
  const unprotected = guarantees.filter(({ topic }) => topic === "unprotected");
  const guaranteed = guarantees.filter(({ topic }) => topic !== "unprotected");
  const isAppliedFromFiles = useAll("/processes", {
    query: { environment: plan.environment },
  }).data?.some((each) => each.source !== "console" && !each.deleted_at_ms);
  return (
    <>
      <Facts
        items={{
          Environment: `${plan.environment}${plan.is_new ? " (will be created)" : ""}`,
          Version: <PlannedVersion {...planned} />,
          Listener: planned.listener && <code>{planned.listener}</code>,
          Messages: planned.batching && <Prose text={capitalize(planned.batching)} />,
          "Test cases": <TestSummary {...{ workspace, plan }} />,
        }}
      />
      {problems.length > 0 && (
        <Notice tone="warning" title="You can deploy, but check these first">
          {problems.map((problem) => (
            <Problem
              key={problem}
              text={withStepName(problem, workspace.files)}
              environment={plan.environment}
            />
          ))}
        </Notice>
      )}
      {isAppliedFromFiles && plan.settings.length > 0 && (
        <Notice tone="warning" title={`${plan.environment} is also deployed from files`}>
          The next <code>molecule apply</code> keeps the settings below, but stops if its files
          change them too. To avoid that, export the environment after deploying and commit{" "}
          <code>{environmentPath(plan.environment)}</code>.
        </Notice>
      )}
      {/* The changes below scroll, and a first deployment hides them. */}
      {unprotected.length > 0 && <Guarantees lines={unprotected} />}
      <div className={styles.plan} role="group" aria-label="Changes" tabIndex={0}>
        <div className="stack">
          <Review
            diff={plan.diff ?? ""}
            replaced={[{ process: planned.process, version: planned.active_version }]}
            empty="The files are those of the active version."
          />
          <SettingsTable label="Changed settings" rows={plan.settings} />
          <AffectedProcesses
            rows={plan.affected?.filter((row) => row.process !== planned.process)}
          />
          {guaranteed.length > 0 && (
            <Card title="Guarantees">
              <Guarantees lines={guaranteed} />
            </Card>
          )}
          <Destinations plan={plan} />
          {planned.effects.length > 0 && (
            <Card flush>
              <DataTable
                label="Effects"
                rows={planned.effects}
                rowKey={(row) => row.step}
                empty={null}
                columns={[
                  { header: "Step with an effect", cell: (row) => row.step },
                  { header: "Type", cell: (row) => row.type },
                  { header: "Target", cell: (row) => <code>{row.address || row.connection}</code> },
                  {
                    header: "After a failure",
                    cell: (row) => (row.effect === "once" ? "Never repeated" : "Safe to repeat"),
                  },
                ]}
              />
            </Card>
          )}
        </div>
      </div>
    </>
  );
}
