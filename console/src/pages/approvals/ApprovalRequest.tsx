import { useState } from "react";
import { ApiError, request } from "@/api/client";
import type { Schema } from "@/api/client";
import { READ_ONCE, useAction, useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import {
  Button,
  Checkbox,
  ErrorNotice,
  Facts,
  Loaded,
  Notice,
  TextArea,
  Time,
  toast,
  useUnsaved,
} from "@/ui";
import { capitalize } from "@/ui/format";
import styles from "./ApprovalRequest.module.css";

export type Approval = Schema<"ApprovalShape">;

const OUTCOMES = new Map([
  ["approve", "Approved"],
  ["reject", "Rejected"],
]);
const SUMMARY_MAX = 120;

/** Return the short name by which notifications call a request. */
export function reference(id: string): string {
  return id.slice(-6);
}

function values({ show }: Approval): [string, string][] {
  return Object.entries(show ?? {}).map(([name, value]) => [
    name,
    value === null || value === ""
      ? "–"
      : typeof value === "string"
        ? value
        : JSON.stringify(value),
  ]);
}

/** Return whether the server has emptied the details, for lack of a permission or an opt-in. */
function isHidden(approval: Approval): boolean {
  return approval.has_details !== false && !approval.question && !values(approval).length;
}

/** Return one line that tells a request from the others in a list. */
export function summary(approval: Approval): string {
  if (isHidden(approval)) return "(hidden)";
  const pairs = values(approval).map((pair) => pair.join(": "));
  const text = [approval.question, pairs.join(", ")].filter(Boolean).join(" ");
  return text.length > SUMMARY_MAX ? `${text.slice(0, SUMMARY_MAX)}…` : text;
}

export function Deadline({ approval }: { approval: Approval }) {
  const { wait_until_ms: untilMs, on_timeout: choice } = approval;
  if (!untilMs) return "Waits indefinitely";
  return (
    <>
      {choice === "fail" ? "Fails" : `Decides “${choice}”`} <Time ms={untilMs} />
    </>
  );
}

interface Props {
  id: string;
  site?: string;
  onDecided?: () => void;
}

/** Show a request with its choices, or else how it ended. Only a button decides. */
export function ApprovalRequest({ id, site, onDecided }: Props) {
  const target = { path: { approval: id }, query: { fresh: true }, site };
  const query = useRead("/approvals/{approval}", target, READ_ONCE);
  const [taken, setTaken] = useState<Schema<"Taken">>();
  if (taken) return <Outcome {...taken} />;
  if (query.error instanceof ApiError && query.error.status === 404) {
    return (
      <>
        <Notice tone="warning">
          This request is not open. It may have expired or been withdrawn.
        </Notice>
        <small className={styles.text}>{capitalize(query.error.message)}</small>
        <Button onClick={() => query.refetch()}>Check again</Button>
      </>
    );
  }
  return (
    <Loaded query={query}>
      {(approval) =>
        approval.decision ? (
          <Outcome {...approval.decision} />
        ) : (
          <DecisionForm
            approval={{ site, ...approval }}
            onConflict={query.refetch}
            onDecided={(decision) => {
              setTaken(decision);
              if (onDecided) toast(`Your decision “${decision.choice}” was recorded.`);
              onDecided?.();
            }}
          />
        )
      }
    </Loaded>
  );
}

function Outcome(props: { choice: string; by: string; decided_at_ms?: number }) {
  const { choice, by, decided_at_ms: atMs } = props;
  return (
    <Notice>
      {OUTCOMES.get(choice) ?? `Decided “${choice}”`} by {by.replace(/^(hub:)?user:/, "")}
      {atMs !== undefined && (
        <>
          {" "}
          <Time ms={atMs} />
        </>
      )}
      . You need not do anything else.
    </Notice>
  );
}

interface FormProps {
  approval: Approval;
  onDecided: (decision: Schema<"Taken">) => void;
  onConflict: () => void;
}

function DecisionForm({ approval, onDecided, onConflict }: FormProps) {
  const [comment, setComment] = useState("");
  useUnsaved(comment !== "");
  const [decidesUnseen, setDecidesUnseen] = useState(false);
  const can = useCan();
  const scope = { environment: approval.environment ?? "", process: approval.process ?? "" };
  const decide = useAction(async (choice: string) => {
    try {
      const decision = await request("post", "/approvals/{approval}/decision", {
        path: { approval: approval.id },
        body: { choice, comment: comment || undefined },
        site: approval.site,
      });
      onDecided(decision);
    } catch (error) {
      if (error instanceof ApiError && [404, 409].includes(error.status)) onConflict();
      throw error;
    }
  });
  const hidden = isHidden(approval);
  const need = { permission: "approval.decide", ...scope };
  return (
    <>
      {hidden ? (
        <Notice tone="warning">
          You may not see the details of this request.{" "}
          {can({ permission: "payload.read", ...scope })
            ? "Its site does not share payloads. Open it in the site's own console."
            : "Ask an administrator for the permission payload.read."}
        </Notice>
      ) : (
        <>
          {approval.question && <p className={styles.question}>{approval.question}</p>}
          <dl className={styles.values}>
            {values(approval).map(([name, value]) => (
              <div key={name}>
                <dt className="muted">{name}</dt>
                <dd className={styles.text}>{value}</dd>
              </div>
            ))}
          </dl>
        </>
      )}
      {hidden && can(need) && (
        <Checkbox
          label="Decide without seeing the details"
          checked={decidesUnseen}
          onChange={setDecidesUnseen}
        />
      )}
      {!can(need) && (
        <Notice tone="warning">You need the permission approval.decide to decide.</Notice>
      )}
      <TextArea
        label="Comment (optional)"
        hint="The process receives the comment with the decision. A decision cannot be changed."
        rows={2}
        value={comment}
        onChange={setComment}
      />
      <ErrorNotice error={decide.error} />
      <div className={styles.choices}>
        {approval.choices?.toReversed().map((choice) => (
          <Button
            key={choice}
            variant={choice === "approve" ? "primary" : "default"}
            need={need}
            disabledReason={
              hidden && !decidesUnseen ? "The details of this request are hidden." : undefined
            }
            busy={decide.isPending}
            onClick={() => decide.mutate(choice)}
          >
            {capitalize(choice)}
          </Button>
        ))}
      </div>
      <Facts
        items={{
          Asked: <Time ms={approval.asked_at_ms} />,
          "Without a decision": <Deadline approval={approval} />,
          Process: `${scope.process} in ${scope.environment}`,
          Site: approval.site,
          Step: approval.step,
          "Who may decide": approval.from?.join(", "),
          "Who may not": approval.not_from?.join(", "),
        }}
      />
    </>
  );
}
