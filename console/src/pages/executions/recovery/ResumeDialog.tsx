import { Pencil, RotateCw } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { useCan } from "@/app/session";
import { Consents } from "@/pages/failures/Consents";
import type { Consent } from "@/pages/failures/Consents";
import { ActionDialog, Button, CancelButton, Dialog, Loaded, Notice } from "@/ui";
import { Version } from "@/ui/Version";
import { RetriedNotice } from "../detail/RetriedNotice";
import { needs } from "../execution";
import { executionHref } from "../links";
import { useRepeats, useResumePlan } from "./plans";
import type { RecoveryProps } from "./plans";
import { RecoveryAdvice } from "./RecoveryAdvice";

const TITLE = "Resume from the failed step";

/** Continue a failed execution where it stopped, or explain why only a retry is possible. */
export function ResumeDialog(props: RecoveryProps) {
  const { execution, onSwitch, onClose } = props;
  const [, navigate] = useLocation();
  const [consent, setConsent] = useState<Consent>({});
  const plan = useResumePlan(execution, consent.overwrite);
  const consents = <Consents risks={["overwrite"]} value={consent} onChange={setConsent} />;
  if (plan.data?.refused)
    return (
      <Refusal {...props} reason={plan.data.refused}>
        {consents}
      </Refusal>
    );
  async function resume(reason: string) {
    const started = await request("post", "/executions/{execution}/resume", {
      path: { execution: execution.id },
      body: { ...consent, reason },
    });
    navigate(executionHref(started.execution));
  }
  return (
    <ActionDialog
      label="Resume"
      title={TITLE}
      isBlocked={!plan.data}
      run={resume}
      renderError={(text) => (
        <RecoveryAdvice
          {...{ text, execution, onSwitch }}
          offered={consent.overwrite ? ["overwrite"] : []}
        />
      )}
      done="Resumed as a new execution."
      onClose={onClose}
    >
      <Loaded query={plan}>
        {({ step, version }) => (
          <>
            <p>
              A new execution continues at step <code>{step}</code>, with the current connections,
              credentials and values. Steps that succeeded are not repeated, and every other
              document continues where it was.
            </p>
            {version !== execution.version && (
              <Notice title="A newer version continues">
                Version <Version process={execution.process} version={version} /> is active now. If
                you corrected a step before <code>{step}</code>, retry instead, because that step
                does not run again.
              </Notice>
            )}
          </>
        )}
      </Loaded>
      {consent.overwrite && consents}
    </ActionDialog>
  );
}

function Refusal(props: RecoveryProps & { reason: string; children: ReactNode }) {
  const { execution, reason, children, onSwitch, onClose } = props;
  const isCompensated = Boolean(useRepeats(execution).data?.compensated.length);
  const hasDeadLetters =
    useCan()(needs("deadletter.list", execution)) && execution.dead_letters > 0;
  const [, navigate] = useLocation();
  function openDeadLetters() {
    onClose();
    navigate(`${executionHref(execution.id)}?tab=dead-letters`);
  }
  return (
    <Dialog title={TITLE} onClose={onClose}>
      <div className="stack">
        <Notice tone="warning" title="This execution cannot be resumed">
          <RecoveryAdvice text={reason} {...{ execution, onSwitch }} offered={["overwrite"]} />
        </Notice>
        <RetriedNotice execution={execution} />
        {children}
        <div className="row end">
          <CancelButton />
          {hasDeadLetters && <Button onClick={openDeadLetters}>Open the dead letters</Button>}
          <Button
            variant="primary"
            icon={isCompensated ? Pencil : RotateCw}
            need={isCompensated ? needs("payload.read", execution) : undefined}
            onClick={() => onSwitch(isCompensated ? "edit" : "retry")}
          >
            {isCompensated ? "Retry with new effect keys" : "Retry from the first step"}
          </Button>
        </div>
      </div>
    </Dialog>
  );
}
