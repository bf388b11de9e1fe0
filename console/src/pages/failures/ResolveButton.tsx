import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { isWithheld } from "@/api/site";
import { Guarded } from "@/pages/executions/cells";
import { needs } from "@/pages/executions/execution";
import type { Execution } from "@/pages/executions/execution";
import { ActionDialog, Button, Notice, useNow } from "@/ui";
import { formatDuration, plural } from "@/ui/format";
import { Advice } from "./Advice";
import styles from "./failures.module.css";
import { recordOf } from "./planWording";

const CHOICES = [
  {
    answer: "done",
    label: "It took effect",
    consequence:
      "The execution continues without sending it again. If you are wrong, the effect is missing.",
  },
  {
    answer: "not_done",
    label: "It did not take effect",
    consequence:
      "The request is sent again. If you are wrong, it happens twice, so never guess this.",
  },
  {
    answer: "ask",
    label: "Run verify again",
    consequence: "The step's verify asks the target. This is always safe.",
  },
  {
    answer: "fail",
    label: "I cannot find out",
    consequence: "Nothing is sent again, and the document fails. The effect may have happened.",
  },
] as const;

type Answer = (typeof CHOICES)[number]["answer"];

interface Props {
  execution: Execution;
  doubts: Schema<"Doubt">[];
}

/** Record one answer for the given in-doubt effects. */
export function ResolveButton({ execution, doubts }: Props) {
  // The dialog keeps the effects that it was opened for, so a later one never gets this answer.
  const [opened, setOpened] = useState<Props["doubts"]>();
  return (
    <>
      <Button
        variant={doubts.length > 1 ? "default" : "primary"}
        need={needs("execution.resolve", execution)}
        onClick={() => setOpened(doubts)}
      >
        {doubts.length > 1 ? `Resolve all ${doubts.length} with one answer` : "Resolve"}
      </Button>
      {opened && (
        <ResolveDialog execution={execution} doubts={opened} onClose={() => setOpened(undefined)} />
      )}
    </>
  );
}

/** Show where the requests went, or how to see that if the site withholds it. */
function Target({ execution, doubts }: Props) {
  const targets = [...new Set(doubts.map(({ target }) => target))];
  if (targets.some(isWithheld)) {
    return (
      <Notice tone="warning" title="The site does not share the request's target">
        Resolve this in the site's own console, or run{" "}
        <code>molecule site policy set --share payloads --environment {execution.environment}</code>{" "}
        at the site to see the target and the request here. The record's key needs{" "}
        <code>--share business_keys</code>.
      </Notice>
    );
  }
  const [target] = targets;
  return (
    targets.length === 1 &&
    target && (
      <p>
        Target: <Guarded text={target} />
      </p>
    )
  );
}

function ResolveDialog({ execution, doubts, onClose }: Props & { onClose: () => void }) {
  const [chosen, choose] = useState<Answer>();
  const now = useNow();
  const waitMs = Math.max(...doubts.map((doubt) => doubt.answer_not_before_ms)) - now;
  const ageMs = Math.max(0, ...doubts.map((doubt) => now - doubt.sent_after_ms));
  const isVerifiable = doubts.every((doubt) => doubt.verifiable);
  const subject = doubts.length > 1 ? plural(doubts.length, "effect") : `step ${doubts[0]?.step}`;
  const records = doubts
    .map((doubt) => recordOf(doubt, execution))
    .filter((name) => name && !isWithheld(name));
  const label =
    doubts.length > 1 ? "Records" : doubts[0]?.record ? "Record" : "Record (or first of a batch)";
  const answers = chosen && doubts.map((doubt) => ({ effect: doubt.effect_key, answer: chosen }));
  return (
    <ActionDialog
      label="Resolve"
      title={`Resolve ${subject}`}
      isBlocked={!answers}
      run={(reason) =>
        request("post", "/executions/{execution}/resolve", {
          path: { execution: execution.id },
          body: { answers, reason },
        })
      }
      renderError={(text) => <Advice text={text} execution={execution.id} />}
      done={`Your answer for ${subject} was recorded.`}
      onClose={onClose}
    >
      {records.length > 0 && (
        <p>
          {label}:{" "}
          <strong>
            <Guarded text={records.join("; ")} />
          </strong>
        </p>
      )}
      <Target {...{ execution, doubts }} />
      <fieldset className={styles.choices}>
        <legend>Look the request up in the target system. What did you find?</legend>
        {CHOICES.filter(({ answer }) => answer !== "ask" || isVerifiable).map((choice) => {
          const isEarly = waitMs > 0 && ["not_done", "ask"].includes(choice.answer);
          return (
            <label key={choice.answer}>
              <input
                type="radio"
                name="answer"
                disabled={isEarly}
                checked={chosen === choice.answer}
                onChange={() => choose(choice.answer)}
              />
              <strong>{choice.label}</strong>
              <small>
                {isEarly
                  ? `Available in ${formatDuration(waitMs)}. Until then, the request may still arrive.`
                  : choice.consequence}
              </small>
            </label>
          );
        })}
      </fieldset>
      {chosen === "not_done" && (
        <p role="status">
          The record is sent as it was read, at least {formatDuration(ageMs)} ago. Check its source.
          If it has since been cancelled or corrected, choose “I cannot find out”, which sends
          nothing.
        </p>
      )}
    </ActionDialog>
  );
}
