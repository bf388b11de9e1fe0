import { MousePointerClick } from "lucide-react";
import { useMemo } from "react";
import type { Schema } from "@/api/client";
import { isWithheld } from "@/api/site";
import { useShares } from "@/app/session";
import { ProcessDiagram } from "@/diagram/ProcessDiagram";
import type { Annotation } from "@/diagram/ProcessDiagram";
import { ErrorText } from "@/pages/failures/Advice";
import { TRIGGER } from "@/process/model";
import { Badge, Button, Card, DataTable, EmptyState, ErrorNotice, Facts } from "@/ui";
import { Loaded, Loading, Notice, Time, useUrlState } from "@/ui";
import type { Tone } from "@/ui";
import { formatCount, formatDuration, plural } from "@/ui/format";
import type { Execution } from "../execution";
import { Attempts } from "./Attempts";
import styles from "./detail.module.css";
import { Sample } from "./Documents";
import { FailedStep } from "./FailedStep";
import { processText, useBalanceLines, useSteps, useVersion } from "./reads";

/** `leftOut` counts the records that a write has passed on without sending or changing them. */
type Totals = Schema<"StepTotals"> & { leftOut?: { count: number; sent: number } };

const COMPACT = new Intl.NumberFormat("en", { notation: "compact" });
const STEP_STATES: Record<Totals["state"], { status: string; tone: Tone }> = {
  completed: { status: "Completed", tone: "success" },
  failed: { status: "Failed", tone: "danger" },
  running: { status: "Running", tone: "info" },
  waiting: { status: "Waiting", tone: "accent" },
  in_doubt: { status: "In doubt", tone: "warning" },
  interrupted: { status: "Interrupted", tone: "neutral" },
};

function stateOf(step: Totals): { status: string; tone: Tone } {
  const isPartial = step.state === "failed" && step.documents_out > 0;
  return isPartial ? { status: "Some failed", tone: "warning" } : STEP_STATES[step.state];
}

function figuresOf(step: Totals): string[] {
  if (!step.runs) return [];
  return [countsOf(step, formatCount), formatDuration(step.duration_us / 1000)];
}

function countsOf({ leftOut, ...step }: Totals, format: (count: number) => string): string {
  if (leftOut) return `${format(leftOut.sent)} sent, ${format(leftOut.count)} left out`;
  return `${format(step.documents_in)} → ${format(step.documents_out)}`;
}

/** A card has room for about 28 characters, so its words and counts are shortened. */
function annotation(step: Totals | undefined): Annotation {
  if (!step) return { dimmed: true };
  const { status, tone } = stateOf(step);
  const counts = countsOf(step, COMPACT.format);
  const figures = step.leftOut ? [counts] : [counts, formatDuration(step.duration_us / 1000)];
  return {
    tone,
    status: { Completed: "Done", "Some failed": "Errors" }[status] ?? status,
    figures: step.runs ? figures : [],
  };
}

function StepBadge({ step }: { step: Totals }) {
  return <Badge tone={stateOf(step).tone}>{stateOf(step).status}</Badge>;
}

/** Draw an execution on the diagram of its own version, beside the selected step's details. */
export function Steps({ execution }: { execution: Execution }) {
  const summary = useSteps(execution);
  const version = useVersion(execution);
  const files = version.data?.files;
  const text = useMemo(() => processText(files, execution.process), [files, execution.process]);
  const targets = useBalanceLines(execution).filter(({ role }) => role === "target");
  const steps = new Map(
    summary.data?.items.map((item): [string, Totals] => {
      const line = targets.find(({ step, filtered }) => step === item.step && filtered);
      return [
        item.step,
        { ...item, leftOut: line && { count: line.filtered, sent: line.delivered } },
      ];
    }),
  );
  const stoppedAt = [...steps.values()].findLast(({ state }) => state !== "completed")?.step;
  const [selected, select] = useUrlState("step", execution.step || stoppedAt);
  return (
    <Loaded query={summary}>
      {({ attempts, truncated, purged }) => (
        <>
          {purged && <Notice>The timeline was purged, so the steps have no figures.</Notice>}
          {truncated && <Notice>The timeline is full, so the figures are lower bounds.</Notice>}
          <ErrorNotice error={version.error} retry={version.refetch} />
          <div className={styles.steps}>
            <Card flush>
              {version.isLoading ? (
                <Loading />
              ) : text ? (
                <ProcessDiagram
                  text={text}
                  environment={execution.environment}
                  files={files}
                  height="max(520px, 100dvh - 380px)"
                  selected={selected}
                  onSelect={(path) => select(path ?? "")}
                  annotate={({ path }) => (purged ? undefined : annotation(steps.get(path)))}
                />
              ) : (
                <StepTable steps={[...steps.values()]} onSelect={select} />
              )}
            </Card>
            <div className="stack">
              <StepPanel
                key={`${execution.id}/${selected}`}
                {...{ execution, selected }}
                step={steps.get(selected)}
              />
              <Attempts attempts={attempts} />
            </div>
          </div>
        </>
      )}
    </Loaded>
  );
}

/** List the steps for a user who may not read the process definition. */
function StepTable({ steps, onSelect }: { steps: Totals[]; onSelect: (path: string) => void }) {
  return (
    <DataTable
      label="Steps"
      rows={steps}
      rowKey={(row) => row.step}
      columns={[
        {
          header: "Step",
          cell: ({ step }) => (
            <Button small variant="quiet" onClick={() => onSelect(step)}>
              {step}
            </Button>
          ),
        },
        { header: "State", cell: (row) => <StepBadge step={row} /> },
        { header: "Documents", kind: "number", cell: (row) => figuresOf(row)[0] },
        { header: "Duration", kind: "number", cell: (row) => figuresOf(row)[1] },
      ]}
      empty={<p className="card-body muted">No step has finished yet.</p>}
    />
  );
}

function StepPanel(props: { execution: Execution; selected: string; step: Totals | undefined }) {
  const { execution, selected, step } = props;
  // Unless the execution completed, its page already says that the site keeps the documents.
  const hasDocuments = useShares()("payloads") || execution.state === "COMPLETED";
  if (!selected) {
    return (
      <Card flush>
        <EmptyState icon={MousePointerClick} title="Select a step">
          Each step shows its documents in and out, and its duration. Select one for its details, or
          the trigger for the input.
        </EmptyState>
      </Card>
    );
  }
  if (selected === TRIGGER) {
    return (
      <Card title="Input">
        <Sample execution={execution} />
      </Card>
    );
  }
  if (!step) {
    return (
      <Card title={selected}>
        <p className="muted">
          No run of this step has been recorded.
          {execution.resumed_at && " It may have run before the execution was resumed."}
        </p>
        {execution.step === selected && hasDocuments && (
          <FailedStep execution={execution} step={selected} />
        )}
      </Card>
    );
  }
  return (
    <Card title={selected} actions={<StepBadge step={step} />}>
      {step.failures > 0 && (
        <Notice tone="danger" title={`Error code ${step.error_code}`}>
          {isWithheld(step.error) ? (
            step.failures > 1 && `It is the latest of ${plural(step.failures, "error")}.`
          ) : (
            <>
              {step.failures > 1 && `The latest of ${plural(step.failures, "error")}: `}
              <ErrorText text={step.error} />
            </>
          )}
        </Notice>
      )}
      {step.failures > 0 && hasDocuments && <FailedStep execution={execution} step={selected} />}
      <Facts
        items={{
          [step.leftOut ? "Records" : "Documents in → out"]: figuresOf(step)[0],
          Duration: figuresOf(step)[1],
          Started: step.started_at_ms > 0 && <Time ms={step.started_at_ms} exact />,
          Node: step.nodes.join(", "),
          Runs: step.runs > 1 && formatCount(step.runs),
          Retries: step.retries > 0 && formatCount(step.retries),
          Attempt: execution.attempts > 1 && step.attempts.join(", "),
        }}
      />
      {step.documents_out > 0 && hasDocuments && <Sample execution={execution} step={selected} />}
    </Card>
  );
}
