import { Pin, Trash2 } from "lucide-react";
import { valueAt } from "@/process/document";
import type { Fields } from "@/process/document";
import { withValue } from "@/process/edit";
import { DataTable, EmptyState, IconButton } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { PinDialog } from "./dialogs";
import { RunStepButton } from "./LiveStep";
import { callsTarget, findStep, pinName, takesResponse } from "./outcome";
import styles from "./run.module.css";
import type { Runner } from "./useRunner";

const PREVIEW_LENGTH = 200;

function RunAgain({ runner, name }: { runner: Runner; name: string }) {
  const step = findStep(runner.model, name);
  if (!step || !callsTarget(step)) return null;
  return (
    <RunStepButton
      runner={runner}
      step={step.path}
      until={step.path}
      aria-label={`Run ${name} for real`}
    >
      Run
    </RunStepButton>
  );
}

export function Responses({ runner }: { runner: Runner }) {
  const { model, data } = runner;
  const names = model.steps.filter(takesResponse).map(({ path }) => pinName(model, path));
  const preview = (name: string): string | undefined =>
    JSON.stringify(valueAt(data.answers, [name]))?.slice(0, PREVIEW_LENGTH);
  const unpin = (name: string) =>
    runner.remember({
      answers: withValue(data.answers, [name], undefined) as Fields,
      answer_types: withValue(data.answer_types ?? {}, [name], undefined) as Fields,
    });
  return (
    <DataTable
      label="Pinned responses"
      rows={[...new Set([...names, ...Object.keys(data.answers ?? {})])]}
      rowKey={(name) => name}
      empty={
        <EmptyState icon={Pin} title="No step calls another system">
          When a step does, run it once to pin its real response for draft runs.
        </EmptyState>
      }
      columns={[
        { header: "Step", cell: (name) => name },
        {
          header: "Pinned response",
          cell: (name) =>
            preview(name) ? (
              <code className={`truncate ${styles.preview}`}>{preview(name)}</code>
            ) : (
              <span className="muted">None</span>
            ),
        },
        {
          header: "Actions",
          kind: "actions",
          cell: (name) => (
            <>
              {preview(name) && (
                <IconButton
                  small
                  icon={Trash2}
                  label={`Unpin ${name}`}
                  onClick={() => unpin(name)}
                />
              )}
              <RunAgain {...{ runner, name }} />
              <DialogButton
                small
                aria-label={`${preview(name) ? "Edit" : "Pin"} the response of ${name}`}
                dialog={(close) => <PinDialog {...{ runner, name }} onClose={close} />}
              >
                {preview(name) ? "Edit" : "Pin"}
              </DialogButton>
            </>
          ),
        },
      ]}
    />
  );
}
