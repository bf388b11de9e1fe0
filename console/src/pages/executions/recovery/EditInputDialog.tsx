import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { READ_ONCE, useRead } from "@/api/queries";
import { Consents } from "@/pages/failures/Consents";
import type { Consent } from "@/pages/failures/Consents";
import { Advice, ErrorText } from "@/pages/failures/Advice";
import { RefusalAdvice } from "@/pages/failures/RefusalAdvice";
import { ActionDialog, Loaded, Notice, Select } from "@/ui";
import { formatCount } from "@/ui/format";
import { sentence } from "../execution";
import { executionHref } from "../links";
import { DocumentEditor, draftOf, valueOf } from "./DocumentEditor";
import type { Draft } from "./DocumentEditor";
import { useEditPlan } from "./plans";
import type { RecoveryProps } from "./plans";

type Drafts = Record<string, Draft>;

/** Edit the input of a finished execution, and run it as a new one. */
export default function EditInputDialog({ execution, onClose }: RecoveryProps) {
  const [, navigate] = useLocation();
  const path = { execution: execution.id };
  const input = useRead("/executions/{execution}/documents", { path }, READ_ONCE);
  const plan = useEditPlan(execution);
  const [drafts, setDrafts] = useState<Drafts>({});
  const [consent, setConsent] = useState<Consent>({});
  const warnings = plan.data?.warnings ?? [];
  const edits = Object.entries(drafts).map(([id, draft]) => [id, valueOf(draft)] as const);
  const isInvalid = edits.some(([, value]) => value === undefined);
  async function retry(reason: string) {
    const body = { documents: Object.fromEntries(edits), ...consent, reason };
    const started = await request("post", "/executions/{execution}/retry-edited", { path, body });
    navigate(executionHref(started.execution));
  }
  const advice = (text: string) => (
    <RefusalAdvice
      text={text}
      offered={warnings.length ? ["repeat", "overwrite"] : []}
      failure={{ ...execution, execution: execution.id }}
    />
  );
  return (
    <ActionDialog
      size="wide"
      label="Retry with this input"
      title="Edit input and retry"
      isDestructive={warnings.length > 0}
      isBlocked={
        plan.data?.refused !== "" ||
        isInvalid ||
        (warnings.length > 0 && !consent.repeat && !consent.overwrite)
      }
      run={retry}
      renderError={advice}
      done="Started a new execution."
      onClose={onClose}
    >
      <Loaded query={plan}>
        {({ refused }) =>
          refused ? (
            <Notice tone="warning" title="This input cannot be edited">
              {advice(refused)}
            </Notice>
          ) : (
            <>
              <p>
                A new execution runs the active version from its first step. Its requests get new
                effect keys, so no target mistakes them for duplicates.
              </p>
              {execution.step && execution.error && (
                <small>
                  Step <code>{execution.step}</code> failed with:{" "}
                  <ErrorText text={execution.error} />
                </small>
              )}
              <Loaded query={input}>
                {(sample) => <Input {...{ sample, drafts }} onChange={setDrafts} />}
              </Loaded>
            </>
          )
        }
      </Loaded>
      {warnings.length > 0 && (
        <>
          <Notice tone="danger" title="Check before you retry">
            <Advice text={warnings.map(sentence).join("\n")} execution={execution.id} />
          </Notice>
          <Consents value={consent} onChange={setConsent} />
        </>
      )}
    </ActionDialog>
  );
}

interface InputProps {
  sample: Schema<"DocumentSample">;
  drafts: Drafts;
  onChange: (drafts: Drafts) => void;
}

function Input({ sample: { documents, total, truncated, hint }, drafts, onChange }: InputProps) {
  const [id, setId] = useState(documents[0]?.id ?? "");
  const document = documents.find((each) => each.id === id);
  if (!document || truncated) {
    return (
      <Notice tone="warning" title="The input would run unchanged">
        {hint || "It is too large to edit here."}
      </Notice>
    );
  }
  return (
    <>
      {total > 1 && (
        <Select
          label="Document to edit"
          hint={
            total > documents.length
              ? `The first ${documents.length} can be edited here. All ${formatCount(total)} run.`
              : `All ${formatCount(total)} documents run again.`
          }
          value={id}
          onChange={setId}
          options={documents.map((each, index) => ({
            value: each.id,
            label: `Document ${index + 1}${each.id in drafts ? " (edited)" : ""}`,
          }))}
        />
      )}
      <DocumentEditor
        key={id}
        draft={drafts[id] ?? draftOf(document.value)}
        onChange={(draft) => onChange({ ...drafts, [id]: draft })}
      />
    </>
  );
}
