import { ChevronDown, FlaskConical, ListPlus, Maximize2, Minimize2, Play } from "lucide-react";
import { useState } from "react";
import { SamplePanel } from "@/designer/samples/SamplePanel";
import { useSamples } from "@/designer/samples/SampleProvider";
import { SiteChoice } from "@/designer/site/SiteChoice";
import { withholds } from "@/designer/site/withheld";
import { Badge, Button, EmptyState, ErrorNotice, IconButton } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import type { Workspace } from "../draft/workspace";
import { listCases } from "../testCases";
import { ContextDialog, SaveCaseDialog } from "./dialogs";
import { ConfirmWrite } from "./ConfirmWrite";
import { LiveOutcome } from "./LiveStep";
import { canBecomeCase, OUTCOMES } from "./outcome";
import { Responses } from "./Responses";
import styles from "./run.module.css";
import { RunResult } from "./RunResult";
import { Tests } from "./Tests";
import { TriggerSampleButton } from "./TriggerSample";
import type { Runner } from "./useRunner";

interface Props {
  workspace: Workspace;
  runner: Runner;
  selected?: string;
  onSelect: (path: string | undefined) => void;
}

function Result(props: Props) {
  const { live, start } = props.runner;
  // An earlier run would be mistaken for the result of a step that has not finished or has failed.
  const result = live.data?.result;
  const hasRun =
    live.isIdle || (result?.state === "DONE" && !withholds(result, "payloads") && !start.isPending);
  return (
    <>
      <LiveOutcome runner={props.runner} />
      {hasRun && <LastRun {...props} />}
    </>
  );
}

function LastRun({ runner, ...selection }: Props) {
  if (runner.start.error) return <ErrorNotice error={runner.start.error} />;
  if (runner.run) return <RunResult outcome={runner.run.outcome} runner={runner} {...selection} />;
  return (
    <EmptyState icon={FlaskConical} title={runner.start.isPending ? "Running…" : "Not run yet"}>
      A draft runs on the sample input and the pinned responses. Nothing is sent or stored.
    </EmptyState>
  );
}

function Input({ runner }: Props) {
  return (
    <>
      {(runner.model.trigger?.type ?? "manual") !== "manual" && (
        <div className="row">
          <TriggerSampleButton runner={runner} />
          <DialogButton small dialog={(close) => <ContextDialog runner={runner} onClose={close} />}>
            Set trigger data
          </DialogButton>
        </div>
      )}
      <SamplePanel />
    </>
  );
}

/** The bar below the editor that runs the draft, and opens one of four views. */
export function RunPanel(props: Props) {
  const { workspace, runner } = props;
  const { panel, setPanel, run, isCurrent, need } = runner;
  const [isTall, setTall] = useState(false);
  const views = [
    { id: "input", label: "Input", count: useSamples().documents.length, View: Input },
    {
      id: "responses",
      label: "Responses",
      count: Object.keys(runner.data.answers ?? {}).length,
      View: Responses,
    },
    { id: "result", label: "Result", count: 0, View: Result },
    { id: "tests", label: "Tests", count: listCases(workspace.files).length, View: Tests },
  ];
  const open = views.find(({ id }) => id === panel);
  const state = run && (isCurrent ? OUTCOMES[run.outcome.state] : undefined);
  return (
    <section className={styles.panel} aria-labelledby="run-heading">
      <h2 id="run-heading" className="visually-hidden">
        Test the draft
      </h2>
      <div className={styles.bar}>
        <Button
          small
          variant="primary"
          icon={Play}
          need={need}
          busy={runner.start.isPending}
          onClick={() => runner.start.mutate({})}
        >
          Run draft
        </Button>
        {views.map(({ id, label, count }) => (
          <Button
            key={id}
            small
            variant="quiet"
            aria-pressed={id === panel}
            onClick={() => setPanel(id === panel ? "" : id)}
          >
            {label} {count > 0 && <span className={styles.count}>{count}</span>}
          </Button>
        ))}
        <span className={styles.state} role="status">
          {run && <Badge tone={state?.tone}>{state?.label ?? "Changed since the run"}</Badge>}
        </span>
        <SiteChoice environment={workspace.environment} onChange={runner.live.reset} />
        {run && isCurrent && canBecomeCase(run.outcome) && (
          <DialogButton
            small
            icon={ListPlus}
            need={{ ...need, permission: "payload.read" }}
            dialog={(close) => (
              <SaveCaseDialog
                {...{ workspace, run }}
                onSaved={() => setPanel("tests")}
                onClose={close}
              />
            )}
          >
            Save as test case
          </DialogButton>
        )}
        {open && (
          <IconButton
            small
            icon={isTall ? Minimize2 : Maximize2}
            label={isTall ? "Shrink panel" : "Enlarge panel"}
            onClick={() => setTall(!isTall)}
          />
        )}
        {open && (
          <IconButton small icon={ChevronDown} label="Close panel" onClick={() => setPanel("")} />
        )}
      </div>
      {open && (
        <div
          className={styles.view}
          data-tall={isTall || undefined}
          role="group"
          aria-label={`${open.label} panel`}
          tabIndex={0}
        >
          <open.View {...props} />
        </div>
      )}
      <ConfirmWrite runner={runner} />
    </section>
  );
}
