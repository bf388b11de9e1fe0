import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { ActionDialog, Button, Checkbox, Loaded, Notice } from "@/ui";
import { formatList } from "@/ui/format";
import { RepeatWarning } from "../detail/RepeatWarning";
import { RetriedNotice } from "../detail/RetriedNotice";
import { needs } from "../execution";
import { executionHref } from "../links";
import { useRepeats, useResumePlan } from "./plans";
import type { RecoveryProps } from "./plans";
import styles from "./recovery.module.css";

/** Run the input of a finished execution again, with the same effect keys. */
export function RetryDialog({ execution, onSwitch, onClose }: RecoveryProps) {
  const [, navigate] = useLocation();
  const [key] = useState(() => crypto.randomUUID());
  const repeats = useRepeats(execution);
  const canResume = useResumePlan(execution).data?.refused === "";
  const [mayRepeat, setMayRepeat] = useState(false);
  const needsConsent = Boolean(repeats.data?.should_resume);
  const isCompensated = Boolean(repeats.data?.compensated.length);
  async function retry(reason: string) {
    const submitted = await request("post", "/executions/{execution}/retry", {
      path: { execution: execution.id },
      headers: { "idempotency-key": key },
      body: {},
      reason,
    });
    navigate(executionHref(submitted.execution));
  }
  return (
    <ActionDialog
      label="Retry"
      title="Retry this execution?"
      isBlocked={repeats.isPending || isCompensated || (needsConsent && !mayRepeat)}
      run={retry}
      done="Started a new execution."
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
              )}
            </RepeatWarning>
          )
        }
      </Loaded>
      {needsConsent && (
        <Checkbox label="Run every step again anyway" checked={mayRepeat} onChange={setMayRepeat} />
      )}
    </ActionDialog>
  );
}
