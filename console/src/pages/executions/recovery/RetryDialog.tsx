import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { Consents } from "@/pages/failures/Consents";
import type { Consent } from "@/pages/failures/Consents";
import { ActionDialog, Button, Loaded, Notice } from "@/ui";
import { formatList } from "@/ui/format";
import { RepeatWarning } from "../detail/RepeatWarning";
import { RetriedNotice } from "../detail/RetriedNotice";
import { needs } from "../execution";
import { executionHref } from "../links";
import { useRepeats, useResumePlan } from "./plans";
import type { RecoveryProps } from "./plans";
import { RecoveryAdvice } from "./RecoveryAdvice";
import styles from "./recovery.module.css";

/** Run the input of a finished execution again, with the same effect keys. */
export function RetryDialog({ execution, onSwitch, onClose }: RecoveryProps) {
  const [, navigate] = useLocation();
  const [key] = useState(() => crypto.randomUUID());
  const repeats = useRepeats(execution);
  const canResume = useResumePlan(execution).data?.refused === "";
  const [consent, setConsent] = useState<Consent>({});
  const isCompensated = Boolean(repeats.data?.compensated.length);
  async function retry(reason: string) {
    const submitted = await request("post", "/executions/{execution}/retry", {
      path: { execution: execution.id },
      headers: { "idempotency-key": key },
      body: consent,
      reason,
    });
    navigate(executionHref(submitted.execution));
  }
  return (
    <ActionDialog
      label="Retry"
      title="Retry this execution?"
      isBlocked={repeats.isPending || isCompensated}
      run={retry}
      renderError={(text) => (
        <RecoveryAdvice {...{ text, execution, onSwitch }} offered={["overwrite"]} />
      )}
      done="Opened the execution that took over."
      onClose={onClose}
    >
      <p>A new execution runs the active version from its first step, with the same input.</p>
      <RetriedNotice execution={execution} />
      <Loaded query={repeats}>
        {(loaded) =>
          loaded.compensated.length ? (
            <Notice
              tone="warning"
              title={`The effects of ${formatList(loaded.compensated)} were undone`}
            >
              <p>A target would ignore the same effect keys, and report success without acting.</p>
              <div className={styles.offer}>
                <Button
                  small
                  need={needs("payload.read", execution)}
                  onClick={() => onSwitch("edit")}
                >
                  Retry with new effect keys
                </Button>
              </div>
            </Notice>
          ) : (
            <RepeatWarning repeats={loaded}>
              {canResume && (
                <Button small onClick={() => onSwitch("resume")}>
                  Resume instead
                </Button>
              )}{" "}
              <Button
                small
                need={needs("payload.read", execution)}
                onClick={() => onSwitch("edit")}
              >
                Send everything again
              </Button>
            </RepeatWarning>
          )
        }
      </Loaded>
      <Consents risks={["overwrite"]} value={consent} onChange={setConsent} />
    </ActionDialog>
  );
}
