import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { isWithheld } from "@/api/site";
import { ErrorText } from "@/pages/failures/Advice";
import { NextStep } from "@/pages/failures/NextStep";
import { recordOf } from "@/pages/failures/planWording";
import { ErrorNotice, LinkButton, Notice } from "@/ui";
import { withControlNames } from "@/ui/controlNames";
import { formatInstant, plural } from "@/ui/format";
import { Guarded } from "../cells";
import { problemCounts, sentence } from "../execution";
import type { Execution } from "../execution";
import { useHasOpenDeadLetters } from "../recovery/plans";
import styles from "./detail.module.css";
import { useWhy } from "./reads";

type Answer = Schema<"Reason">;

const ANSWERS_MAX = 5;
const CURRENT = ["no_leader", "pending", "waiting", "request", "parked", "ended"];
/** The CLI's advice to run a command, which the page offers as a control. */
const COMMAND = /(; \d+ dead letters?)?: (see )?`molecule [^`]*`/;
const INSTANT = /\d{4}-\d\d-\d\dT[\d:.]+Z/g;

function headline(
  execution: Execution,
  isSettled: boolean,
): [string, "info" | "warning" | "danger"] {
  switch (execution.state) {
    case "PENDING":
      return ["Waiting to start", "info"];
    case "ASSIGNED":
      return [`Running on ${execution.node}`, "info"];
    case "WAITING":
      return [execution.approvals?.length ? "Waiting for an approval" : "Waiting", "info"];
    case "IN_DOUBT":
      return ["A request may or may not have reached its target", "warning"];
    case "QUARANTINED":
      return ["Quarantined, because it keeps crashing workers", "warning"];
    case "HELD":
      return [execution.held_for ? `Held until ${execution.held_for} is back` : "Held", "warning"];
    case "COMPENSATION_FAILED":
      return ["An earlier step could not be undone", "danger"];
    case "FAILED":
      return [execution.step ? `Failed in step ${execution.step}` : "Failed", "danger"];
    case "CANCELLED":
      return ["Cancelled", "info"];
    case "COMPLETED":
      if (isSettled) return ["Completed, and its dead letters are closed", "info"];
      return problemCounts(execution)
        ? [`Completed with ${problemCounts(execution)}`, "warning"]
        : ["Completed after a failover", "info"];
  }
}

/** Explain in plain words why an execution is in its state, unless it simply completed. */
export function Explanation({ execution }: { execution: Execution }) {
  const { state, error, dead_letters: deadLetters } = execution;
  const isClean = state === "COMPLETED" && !problemCounts(execution);
  const why = useWhy(execution, !isClean || execution.attempts > 1);
  const hasOpen = useHasOpenDeadLetters(execution);
  const answers = why.data?.answers ?? [];
  const moves = answers.filter(({ question }) => question === "moved");
  if (isClean && !moves.length) return null;

  // The page shows an error and in-doubt effects itself, in more detail than the answers do.
  const hasOwnText = Boolean(error) || state === "COMPLETED" || state === "IN_DOUBT";
  const current = hasOwnText ? [] : answers.filter(({ question }) => CURRENT.includes(question));
  const shown = [...current, ...moves.toReversed()].slice(0, ANSWERS_MAX);
  const [title, tone] = headline(
    execution,
    deadLetters > 0 && !hasOpen && !problemCounts({ ...execution, dead_letters: 0 }),
  );
  const action = execution.approvals?.length ? (
    <LinkButton small href="/approvals">
      Open approvals
    </LinkButton>
  ) : (
    deadLetters > 0 && (
      <LinkButton small href="?tab=dead-letters">
        Show {plural(deadLetters, "dead letter")}
      </LinkButton>
    )
  );
  return (
    <Notice {...{ title, tone, action }}>
      {isWithheld(error) && <p>The error code is {execution.error_code}.</p>}
      {error && !isWithheld(error) && (
        <p>
          <ErrorText text={error} execution={execution.id} />{" "}
          <span className="muted">(error code {execution.error_code})</span>
        </p>
      )}
      {state === "IN_DOUBT" && (
        <p>
          The request must never be sent twice, and no response was recorded. The execution waits
          until you check the target and resolve it.
        </p>
      )}
      {state === "COMPLETED" && Boolean(execution.caught_errors) && (
        <p>
          The process handled these errors and continued, so some work may not have been done. The
          timeline shows which steps failed.
        </p>
      )}
      {execution.error_code !== "missing_field" &&
        execution.source_warnings
          ?.filter((warning) => !isWithheld(warning))
          .map((warning) => (
            <p key={warning}>
              <Guarded text={sentence(warning.replace(/`([^`]*)`/g, "“$1”"))} />
              {warning.startsWith("no record has") &&
                " The targets may have old or empty values for this field."}
            </p>
          ))}
      {state === "COMPLETED" && deadLetters > 0 && (
        <p>
          {hasOpen
            ? "Documents that failed were set aside for repair, and the others were processed."
            : "Each document that failed has since been run again or discarded."}
        </p>
      )}
      {shown.map((answer, index) => (
        <p key={index}>
          <AnswerText {...{ answer, execution }} />
        </p>
      ))}
      {why.data?.next_step && (hasOpen || state !== "COMPLETED") && (
        <NextStep step={why.data.next_step} failure={execution} />
      )}
      <ErrorNotice error={why.error} retry={why.refetch} />
      {why.data && (
        <details className={styles.history}>
          <summary>Full explanation</summary>
          <ol>
            {answers.map((answer, index) => (
              <li key={index}>
                <AnswerText {...{ answer, execution }} />
              </li>
            ))}
          </ol>
          {why.data.incomplete && <p>{sentence(why.data.incomplete)}</p>}
        </details>
      )}
    </Notice>
  );
}

function AnswerText({ answer, execution }: { answer: Answer; execution: Execution }) {
  const report = answer.facts.postmortem;
  const doubt = execution.doubts.find((each) => each.effect_key === answer.facts.effect_key);
  const record = doubt && recordOf(doubt, execution);
  const text = withControlNames(answer.text.replace(COMMAND, ""))
    .replace(/(?<=may have sent )document \S+/, () =>
      record ? `the request for ${record}` : "a request",
    )
    .replace(/^waiting: |; failover report \S+$/g, "")
    .replace(/ \((fencing token|life) \w+\)/g, "")
    .replace(INSTANT, (instant) => formatInstant(Date.parse(instant) || 0));
  const subject = ["here", "moved"].includes(answer.question) && /^(is|was|moved) /.test(text);
  return (
    <span title={doubt?.effect_key}>
      <ErrorText
        text={text.endsWith("]") ? text : sentence(subject ? `it ${text}` : text)}
        execution={execution.id}
      />{" "}
      {typeof report === "string" && (
        <Link href={`/cluster/reports/${encodeURIComponent(report)}`}>Failover report</Link>
      )}
    </span>
  );
}
