import { useState } from "react";
import type { Schema } from "@/api/client";
import { READ_ONCE, useRead } from "@/api/queries";
import { isAlias, isWithheld, NOT_SHARED } from "@/api/site";
import { Guarded } from "@/pages/executions/cells";
import { useSteps } from "@/pages/executions/detail/reads";
import type { Execution } from "@/pages/executions/execution";
import { Button, Facts, JsonView, Loaded, Masked, Time } from "@/ui";
import { plural } from "@/ui/format";
import { ErrorText } from "./Advice";
import styles from "./failures.module.css";
import { recordOf } from "./planWording";
import { readable } from "./readable";
import { ResolveButton } from "./ResolveButton";

const SHOWN_AT_FIRST = 3;

interface Props {
  execution: Execution;
  doubt: Schema<"Doubt">;
}

/** Show the evidence for each in-doubt effect of an execution, and offer to resolve it. */
export function InDoubtEffects({ execution }: { execution: Execution }) {
  const [showsAll, setShowsAll] = useState(false);
  const { doubts } = execution;
  const shown = showsAll ? doubts : doubts.slice(0, SHOWN_AT_FIRST);
  return (
    <>
      {shown.map((doubt) => (
        <Evidence key={doubt.effect_key} execution={execution} doubt={doubt} />
      ))}
      {doubts.length > 1 && (
        <div className="row">
          <ResolveButton execution={execution} doubts={doubts} />
          {shown.length < doubts.length && (
            <Button onClick={() => setShowsAll(true)}>
              Show all {plural(doubts.length, "effect")}
            </Button>
          )}
        </div>
      )}
    </>
  );
}

function Evidence({ execution, doubt }: Props) {
  const summary = useSteps(execution).data;
  const sender = summary?.attempts.findLast((each) => each.started_at_ms <= doubt.sent_after_ms);
  const error = summary?.items.find(({ step }) => step === doubt.step)?.error;
  const verifyError = summary?.items.findLast(
    ({ step, error }) => error && step.startsWith(`${doubt.step}/`),
  )?.error;
  const verify = !doubt.verifiable ? (
    "The step has no verify, so the target was not asked."
  ) : verifyError ? (
    <>
      The check failed: <Guarded text={verifyError} />
    </>
  ) : (
    "The step's verify has not established whether the request took effect."
  );
  const record = recordOf(doubt, execution);
  const identifier = (id: string) =>
    isAlias(id, execution.site) ? <Guarded text={NOT_SHARED} /> : id && <code>{id}</code>;
  return (
    <div className={styles.evidence}>
      <div className="stack">
        <p>
          Step <strong>{doubt.step}</strong> may have sent this request. Only the target knows
          whether it took effect.
        </p>
        <Facts
          items={{
            [doubt.record ? "Record" : "Record (or first of a batch)"]: record &&
              !isWithheld(record) && <Guarded text={record} />,
            Target: isWithheld(doubt.target) ? (
              <span className="muted">
                Needs the site's opt-in <code>payloads</code>
              </span>
            ) : (
              doubt.target && <Guarded text={doubt.target} />
            ),
            "About to be sent at": <Time ms={doubt.sent_after_ms} exact />,
            "From node": sender && `${sender.node}, attempt ${sender.attempt}`,
          }}
        />
        <div className={styles.wideFacts}>
          <Facts
            items={{
              "Last error": error && !isWithheld(error) && (
                <ErrorText text={error} execution={execution.id} />
              ),
              "What verify found": verify,
            }}
          />
        </div>
        <details className={styles.wideFacts}>
          <summary>Effect key and document ID</summary>
          <Facts
            items={{
              "Effect key": identifier(doubt.effect_key),
              "Document ID": identifier(doubt.document),
            }}
          />
        </details>
        <div>
          <ResolveButton execution={execution} doubts={[doubt]} />
        </div>
      </div>
      <Masked what="request" {...execution}>
        <SentRequest execution={execution} doubt={doubt} />
      </Masked>
    </div>
  );
}

function SentRequest({ execution, doubt }: Props) {
  const target = { path: { execution: execution.id }, query: { effect: doubt.effect_key } };
  return (
    <Loaded query={useRead("/executions/{execution}/in-doubt-request", target, READ_ONCE)}>
      {({ outcome, sent }) =>
        outcome === "found" ? (
          <JsonView
            label={`Request for ${recordOf(doubt, execution) || `step ${doubt.step}`}`}
            value={readable(sent)}
          />
        ) : (
          <p className="muted">
            The request is {outcome === "too_large" ? "too large to show" : "no longer stored"}.
          </p>
        )
      }
    </Loaded>
  );
}
