import type { ReactNode } from "react";
import type { Schema } from "@/api/client";
import { Notice } from "@/ui";
import { formatList } from "@/ui/format";
import styles from "../recovery/recovery.module.css";

/** Name the `once` steps that may have had an effect, and that a retry does not repeat. */
export function RepeatWarning(props: { repeats: Schema<"Repeats">; children?: ReactNode }) {
  const { steps, is_complete: isComplete } = props.repeats;
  if (!steps.length) {
    return isComplete ? null : (
      <Notice tone="warning" title="A retry may be refused" action={props.children}>
        The timeline is incomplete, so it is unknown which steps had an effect.
      </Notice>
    );
  }
  return (
    <Notice
      tone="warning"
      title={`A retry does not repeat ${steps.length > 1 ? "steps" : "step"} ${formatList(steps)}`}
    >
      <p>
        The target may already have carried out the request. The retry therefore leaves it out,
        resumes at the failed step, or is refused.
      </p>
      {props.children && <div className={styles.offer}>{props.children}</div>}
    </Notice>
  );
}
