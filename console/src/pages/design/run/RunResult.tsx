import { Pin } from "lucide-react";
import type { Schema } from "@/api/client";
import { Button, Notice } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { capitalize, formatList, plural } from "@/ui/format";
import { Findings } from "../Findings";
import { PinDialog } from "./dialogs";
import { RunStepButton } from "./LiveStep";
import { callsTarget, pinName, recordOf } from "./outcome";
import type { Outcome } from "./outcome";
import { RefusedRows } from "./RefusedRows";
import styles from "./run.module.css";
import { TriggerSampleButton } from "./TriggerSample";
import type { Runner } from "./useRunner";
import { Part, Values, ValueView } from "./Values";

interface Props {
  outcome: Outcome;
  runner: Runner;
  selected?: string;
  onSelect: (path: string | undefined) => void;
}

function Documents({ title, sample }: { title: string; sample: Schema<"RunSample"> }) {
  const values = sample.documents.map(({ value }) => value);
  return <Values title={title} values={values} total={sample.total} />;
}

function Problems({ outcome, runner, selected, onSelect }: Props) {
  const { findings, error, missing_response: missing, reason, assumed } = outcome;
  const name = pinName(runner.model, missing?.step ?? "");
  const step = runner.model.byPath.get(missing?.step ?? "");
  const until = runner.run?.body.until ?? undefined;
  const pin = (
    <span className="row">
      {missing?.is_write && (
        <Button
          small
          variant="primary"
          busy={runner.start.isPending}
          onClick={() => runner.assume(until)}
        >
          Assume a response
        </Button>
      )}
      {missing && (!step || callsTarget(step)) && (
        <RunStepButton
          variant={missing.is_write ? undefined : "primary"}
          step={missing.step}
          {...{ runner, until }}
        >
          Get the real response
        </RunStepButton>
      )}
      <DialogButton
        small
        icon={Pin}
        dialog={(close) => <PinDialog {...{ runner, name }} onClose={close} />}
      >
        Pin a response
      </DialogButton>
    </span>
  );
  return (
    <>
      <Findings
        title="Fix these errors to run the draft"
        findings={findings}
        editor={{ files: runner.files, onSelect }}
      />
      {error && (
        <Notice
          tone="danger"
          title={error.step ? `The step ${error.step} failed` : "The run failed"}
          action={
            error.step !== selected &&
            runner.model.byPath.has(error.step) && (
              <Button small onClick={() => onSelect(error.step)}>
                Go to the step
              </Button>
            )
          }
        >
          {capitalize(error.message)} <code>{error.code}</code>
        </Notice>
      )}
      {missing && (
        <Notice tone="warning" title={`${name || "A step"} needs a response`} action={name && pin}>
          {capitalize(missing.message)}
          {missing.is_write && ". A draft run writes nothing, so the response is not known."}
        </Notice>
      )}
      {outcome.state === "COMPLETED" &&
        !runner.run?.body.documents &&
        !Object.keys(outcome.steps).length && (
          <Notice
            action={
              <span className="row">
                <TriggerSampleButton runner={runner} />
                <Button small onClick={() => runner.setPanel("input")}>
                  Add input
                </Button>
              </span>
            }
          >
            No step ran, because the run had no input document.
          </Notice>
        )}
      {outcome.state === "WAITING" && <Notice>The execution would wait: {reason}</Notice>}
      {outcome.warnings?.map((warning) => (
        <Notice key={warning} tone="warning">
          {capitalize(warning)}
        </Notice>
      ))}
      {assumed.length > 0 && (
        <Notice>The first choice was assumed for {formatList(assumed)}.</Notice>
      )}
      {outcome.truncated && (
        <Notice>The run is large, so only the start of each list is shown.</Notice>
      )}
    </>
  );
}

/** Show the whole run, or only the part of the selected step. */
export function RunResult({ outcome, runner, selected, onSelect }: Props) {
  const record = recordOf(outcome.steps, selected);
  const isShown = ({ step }: { step: string }) => !record || step === selected;
  const effects = outcome.effects.filter(isShown);
  const rejected = outcome.dead_letters.filter(isShown);
  const { answer, state } = outcome;
  return (
    <>
      <Problems {...{ outcome, runner, selected, onSelect }} />
      {effects.length > 0 && <RefusedRows model={runner.model} effects={effects} />}
      {record ? (
        <div className="row">
          <span>
            Step <strong>{selected}</strong>
          </span>
          <Button small onClick={() => onSelect(undefined)}>
            Show the whole run
          </Button>
        </div>
      ) : (
        state !== "INVALID" && (
          <small>
            {runner.model.byPath.has(selected ?? "")
              ? `The last run did not reach ${selected}.`
              : "Select a step to see its input and output."}
          </small>
        )
      )}
      <div className={styles.parts}>
        {record && <Documents title="Input" sample={record.input} />}
        {record && <Documents title="Output" sample={record.output} />}
        {!record && state === "COMPLETED" && <Values title="Result" values={outcome.result} />}
        {!record && answer && (
          <Part title="Response to the caller" note={`Status ${answer.status}`}>
            <ValueView label="Response to the caller" value={answer.body} />
          </Part>
        )}
        {effects.length > 0 && (
          <Part title="Would be sent" note={plural(effects.length, "effect")}>
            {effects.map(({ step, target, key, sent }, index) => (
              <div key={index} className={styles.part}>
                <span className="row">
                  <code>{`${target} ${key}`}</code>
                  <small>{step}</small>
                </span>
                {sent != null && <ValueView label={`Sent by ${step}`} value={sent} />}
              </div>
            ))}
          </Part>
        )}
        {rejected.length > 0 && (
          <Part title="Dead letters" note={plural(rejected.length, "document")}>
            {rejected.map(({ step, message, document }, index) => (
              <div key={index} className={styles.part}>
                <span>
                  {capitalize(message)} <small>{step}</small>
                </span>
                <ValueView label={`Dead letter of ${step}`} value={document} />
              </div>
            ))}
          </Part>
        )}
      </div>
    </>
  );
}
