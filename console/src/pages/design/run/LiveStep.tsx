/** Run a step for real, and show what happened. */

import { Zap } from "lucide-react";
import { inFormWords } from "@/designer/forms/advice";
import { Prose } from "@/designer/forms/Hint";
import { withheldHint, withholds } from "@/designer/site/withheld";
import { WithheldValues } from "@/designer/site/WithheldValues";
import { CredentialDialog } from "@/pages/credentials/CredentialDialog";
import { isFields } from "@/process/document";
import { Button, ErrorNotice, JsonView, Notice } from "@/ui";
import type { ButtonProps } from "@/ui/Button";
import { DialogButton } from "@/ui/DialogButton";
import { capitalize, formatList, plural } from "@/ui/format";
import { Findings } from "../Findings";
import type { LiveRun } from "./requests";
import styles from "./run.module.css";
import { TriggerSampleButton } from "./TriggerSample";
import type { Runner } from "./useRunner";

interface Props {
  runner: Runner;
}

export function RunStepButton(props: Props & ButtonProps & { step: string; until?: string }) {
  const { runner, step, until, ...button } = props;
  const { live } = runner;
  return (
    <Button
      small
      icon={Zap}
      need={runner.liveNeed}
      busy={live.isPending && live.variables.step === step}
      disabled={live.isPending}
      onClick={() => live.mutate({ step, until })}
      {...button}
    />
  );
}

const MISSING_CREDENTIAL = /^connection (\S+) needs the credential (\S+), which is not set /;

function Failure({ runner, run: { step, result } }: Props & { run: LiveRun }) {
  const { error, state } = result;
  if (!error) return null;
  if (state === "IN_DOUBT") {
    return (
      <Notice tone="warning" title={`The request of ${step} may have taken effect`}>
        <p>{capitalize(error.message)}</p>
        <p>It was not repeated. Check the target before you send it again.</p>
      </Notice>
    );
  }
  if (state === "ALREADY_SENT" || error.code === "needs_key") {
    const proceed = (
      <Button small onClick={() => runner.assume(runner.live.variables?.until)}>
        Continue without sending
      </Button>
    );
    return (
      <Notice title={`${step} sends each record only once`} action={proceed}>
        {capitalize(inFormWords(error.message))}.
      </Notice>
    );
  }
  const [, connection, credential] = MISSING_CREDENTIAL.exec(error.message) ?? [];
  if (credential && error.code === "credential_unavailable") {
    const { environment } = runner.need;
    const setValue = (
      <DialogButton
        small
        need={{ permission: "credential.set", environment }}
        dialog={(onClose) => <CredentialDialog {...{ environment, credential, onClose }} />}
      >
        Set value
      </DialogButton>
    );
    return (
      <Notice tone="warning" title={`${connection} needs a credential`} action={setValue}>
        Set the value of {credential} in {environment}, and then run the step again.
      </Notice>
    );
  }
  const isUnreached = error.code === "not_reached";
  const addInput = (
    <span className="row">
      <TriggerSampleButton runner={runner} />
      <Button small onClick={() => runner.setPanel("input")}>
        Add input
      </Button>
    </span>
  );
  return (
    <Notice
      tone={isUnreached ? "warning" : "danger"}
      title={isUnreached ? `${step} did not run` : `The step ${error.step || step} failed`}
      action={isUnreached && addInput}
    >
      {withholds(result, "error_messages") ? (
        <Prose text={withheldHint("error_messages", runner.need.environment)} />
      ) : (
        capitalize(error.message)
      )}{" "}
      {!isUnreached && <code>{error.code}</code>}
    </Notice>
  );
}

/** Show the HTTP response on which a step failed. */
export function FailedResponse({ response }: { response: unknown }) {
  if (!isFields(response) || !response.status) return null;
  return (
    <div className={styles.part}>
      <h3>
        Response <small>HTTP {String(response.status)}</small>
      </h3>
      <JsonView label="Response" value={response.body ?? response} />
    </div>
  );
}

export function LiveOutcome({ runner }: Props) {
  const { data: run, error, variables, isPending } = runner.live;
  if (isPending) return <Notice>Running {variables.step} for real…</Notice>;
  if (error && variables.confirmed) {
    return (
      <Notice tone="danger" title="The request was not confirmed as sent">
        {capitalize(error.message)} It is not repeated automatically.
      </Notice>
    );
  }
  if (!run) return <ErrorNotice error={error} />;
  const { state, findings, notes, calls, destinations, answers } = run.result;
  const where = destinations.length ? ` to ${formatList(destinations)}` : "";
  const isWithheld = withholds(run.result, "payloads");
  const isPinned = Object.hasOwn(answers, run.step);
  const requests = `${variables.confirmed ? "Sent" : "Made"} ${plural(calls, "real request")}${where}.`;
  const ending = variables.rollsBack ? "rolled it back, so no row was changed" : "committed it";
  const isTransaction = variables.confirmed?.result.request?.is_transaction;
  return (
    <>
      <Findings title="Fix these errors to run the step" findings={findings} />
      <Failure {...{ runner, run }} />
      <FailedResponse response={run.result.response} />
      {state === "DONE" && (
        <Notice tone="success">
          {isTransaction ? `Ran the whole transaction and ${ending}.` : requests}{" "}
          {isPinned && "The result is pinned for draft runs."} {notes.join(" ")}
        </Notice>
      )}
      {isWithheld && state === "NEEDS_CONFIRMATION" && (
        <Notice tone="success">
          The site ran the draft up to {run.step} and prepared its request. Nothing was sent.
        </Notice>
      )}
      {isWithheld && !run.result.error && !findings.length && (
        <WithheldValues environment={runner.need.environment} structure={run.result.structure} />
      )}
    </>
  );
}
