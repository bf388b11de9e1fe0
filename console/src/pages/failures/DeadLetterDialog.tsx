import { Pencil } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { READ_ONCE, useRead } from "@/api/queries";
import { ExecutionLink, Guarded } from "@/pages/executions/cells";
import { needs } from "@/pages/executions/execution";
import { ActionButton, Badge, Button, Dialog, Facts, JsonView, Loaded, Masked } from "@/ui";
import { Notice, Time } from "@/ui";
import { JsonField } from "@/ui/JsonField";
import { ErrorText } from "./Advice";
import { Corrections } from "./corrections/Corrections";
import { NextStep } from "./NextStep";
import { Origin } from "./Origin";
import { ReadAgainButton } from "./ReadAgainButton";
import { RedriveDialog } from "./RedriveDialog";
import { cellsOf, correctable, isOfTrigger, isUnread, lineOf } from "./unreadRows";

export type DeadLetter = Schema<"DeadLetterHead">;

interface Props {
  deadLetter: DeadLetter;
  onClose: () => void;
}

export function DeadLetterState({ state }: Pick<DeadLetter, "state">) {
  if (state === "open") return <Badge tone="warning">Open</Badge>;
  return state === "redriven" ? <Badge tone="success">Sent again</Badge> : <Badge>Discarded</Badge>;
}

/** Inspect a dead letter, edit its document, and redrive or discard it. */
export function DeadLetterDialog({ deadLetter, onClose }: Props) {
  const { id, redriven_as: redrivenAs, settled_at_ms: resolvedMs } = deadLetter;
  const [edit, setEdit] = useState<string>();
  const [isRedriving, setRedriving] = useState(false);
  const [isCorrecting, setCorrecting] = useState(false);
  // Without a correction, an unreadable row cannot be sent.
  const needsCorrection = isUnread(deadLetter) && edit === undefined;
  const isFile = deadLetter.next_step?.kind === "file";
  if (isCorrecting) return <Corrections ids={[id]} onClose={onClose} />;
  async function discard(reason: string) {
    const path = { dead_letter: id };
    await request("post", "/deadletters/{dead_letter}/discard", {
      path,
      body: { reason, show: false },
    });
    onClose();
  }
  return (
    <Dialog title="Dead letter" size="wide" onClose={onClose}>
      <Notice
        tone="danger"
        title={
          isOfTrigger(deadLetter)
            ? "The trigger could not use this input"
            : `Failed in step ${deadLetter.step}`
        }
      >
        <ErrorText text={deadLetter.error} execution={deadLetter.execution} />{" "}
        <span className="muted">
          (error class {deadLetter.error_class}, code {deadLetter.error_code})
        </span>
        {deadLetter.next_step && <NextStep step={deadLetter.next_step} failure={deadLetter} />}
      </Notice>
      <Facts
        items={{
          State: <DeadLetterState state={deadLetter.state} />,
          Process: `${deadLetter.process} in ${deadLetter.environment}`,
          Record: !deadLetter.next_step && deadLetter.record && (
            <Guarded text={deadLetter.record} />
          ),
          Origin: <Origin deadLetter={deadLetter} />,
          Failed: <Time ms={deadLetter.at_ms} exact />,
          Resolved: resolvedMs ? <Time ms={resolvedMs} exact /> : null,
          "Resolved by": deadLetter.settled_by,
          Reason: deadLetter.reason,
          "ID for the CLI": <code>{id}</code>,
          "Sent again as": redrivenAs && <ExecutionLink id={redrivenAs} />,
        }}
      />
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          (needsCorrection ? setCorrecting : setRedriving)(true);
        }}
      >
        {!isFile && (
          <Masked what="document" {...deadLetter}>
            <Document deadLetter={deadLetter} edit={edit} onEdit={setEdit} />
          </Masked>
        )}
        {deadLetter.state === "open" && (
          <div className="row end">
            <ActionButton
              label="Discard"
              title="Discard this dead letter?"
              isDestructive
              requiresReason
              need={needs("deadletter.discard", deadLetter)}
              run={discard}
              done="The dead letter was discarded."
            >
              <p>
                The document can never be repaired. Any concurrency key that it holds is released.
              </p>
            </ActionButton>
            {isFile ? (
              <ReadAgainButton deadLetter={deadLetter} onDone={onClose} />
            ) : (
              <Button
                type="submit"
                variant="primary"
                need={needs("deadletter.redrive", deadLetter)}
              >
                {needsCorrection ? "Correct row" : "Review repair"}
              </Button>
            )}
          </div>
        )}
      </form>
      {isRedriving && (
        <RedriveDialog
          deadLetter={deadLetter}
          edit={edit}
          onRedriven={onClose}
          onClose={() => setRedriving(false)}
        />
      )}
    </Dialog>
  );
}

interface DocumentProps {
  deadLetter: DeadLetter;
  edit: string | undefined;
  onEdit: (text: string | undefined) => void;
}

function Document({ deadLetter, edit, onEdit }: DocumentProps) {
  const path = { dead_letter: deadLetter.id };
  const query = useRead("/deadletters/{dead_letter}", { path }, READ_ONCE);
  const [original] = query.data?.documents ?? [];
  const [redriven] = query.data?.edited_documents ?? [];
  if (edit !== undefined) {
    return (
      <>
        <JsonField
          label="Document"
          hint="The original is kept beside your edit."
          rows={12}
          required
          autoFocus
          value={edit}
          onChange={onEdit}
        />
        <div>
          <Button small onClick={() => onEdit(undefined)}>
            Undo all edits
          </Button>
        </div>
      </>
    );
  }
  return (
    <Loaded query={query}>
      {(stored) => (
        <>
          <div className="row spread">
            <h3>Document</h3>
            {original && deadLetter.state === "open" && (
              <Button
                small
                icon={Pencil}
                need={needs("deadletter.redrive", deadLetter)}
                onClick={() => onEdit(JSON.stringify(correctable(stored), null, 2))}
              >
                Edit
              </Button>
            )}
          </div>
          <JsonView label="Document" value={correctable(stored)} />
          {cellsOf(stored) && (
            <Facts items={{ "In the file": lineOf(stored) && <code>{lineOf(stored)}</code> }} />
          )}
          {redriven && <h3>As edited for the repair</h3>}
          {redriven && <JsonView label="Edited document" value={redriven.value} />}
        </>
      )}
    </Loaded>
  );
}
