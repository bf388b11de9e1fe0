import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { Link } from "wouter";
import { request } from "@/api/client";
import { READ_ONCE, useAction } from "@/api/queries";
import { Guarded } from "@/pages/executions/cells";
import { executionHref } from "@/pages/executions/links";
import { KINDS } from "@/pages/executions/recovery/DocumentEditor";
import type { Kind } from "@/pages/executions/recovery/fields";
import { Button, Card, DataTable, Dialog, ErrorNotice, Loaded, TextField, useUnsaved } from "@/ui";
import type { Column } from "@/ui";
import { plural } from "@/ui/format";
import { ErrorText } from "../Advice";
import { Consents } from "../Consents";
import type { Consent } from "../Consents";
import { RefusalAdvice } from "../RefusalAdvice";
import { cellsOf, isUnread, isWholeInput, lineOf } from "../unreadRows";
import styles from "./corrections.module.css";
import { planRedrive, redrive } from "./redrives";
import type { Outcome } from "./redrives";
import {
  columnOf,
  columnsOf,
  corrected,
  edited,
  isChanged,
  isEdited,
  patternOf,
  rowsOf,
} from "./rows";
import type { Edits, Row } from "./rows";

/** Correct the documents of open dead letters in a grid, and redrive the changed ones. */
export default function CorrectionsDialog({
  ids,
  onClose,
}: {
  ids: string[];
  onClose: () => void;
}) {
  async function load() {
    const deadLetters = [];
    for (const id of ids) {
      deadLetters.push(
        await request("get", "/deadletters/{dead_letter}", { path: { dead_letter: id } }),
      );
    }
    return rowsOf(deadLetters);
  }
  const query = useQuery({ queryKey: ["corrections", ids], queryFn: load, ...READ_ONCE });
  return (
    <Dialog title="Correct rows" size="full" onClose={onClose}>
      <Loaded query={query}>{(rows) => <Grid rows={rows} />}</Loaded>
    </Dialog>
  );
}

const CELL_KINDS = KINDS.filter(({ value }) => value !== "list" && value !== "object");
const idOf = (row: Row) => row.deadLetter.id;

function Grid({ rows }: { rows: Row[] }) {
  const [edits, setEdits] = useState<Record<string, Edits>>({});
  const [outcomes, setOutcomes] = useState<Record<string, Outcome | undefined>>({});
  const [consent, setConsent] = useState<Consent>({});
  const [reason, setReason] = useState("");
  const changed = rows.filter(
    (row) => isEdited(row, edits[idOf(row)]) && !outcomes[idOf(row)]?.execution,
  );
  useUnsaved(changed.length > 0);
  const ready = changed.filter((row) => outcomes[idOf(row)]?.state === "planned");
  const isPlanned = ready.length > 0 && changed.every((row) => outcomes[idOf(row)]);
  const report = (row: Row, outcome?: Outcome) =>
    setOutcomes((known) => ({ ...known, [idOf(row)]: outcome }));
  const action = useAction(async () => {
    for (const row of isPlanned ? ready : changed) {
      const correction = { ...consent, reason, document: corrected(row, edits[idOf(row)]) };
      const outcome = await (isPlanned ? redrive : planRedrive)(idOf(row), correction);
      report(row, outcome);
      if (outcome.state === "running") return;
    }
  });
  function cell(row: Row, column: string, header: string) {
    const field = row.fields.find((each) => columnOf(each) === column);
    if (!field || field.kind === "list" || field.kind === "object") return null;
    const own = edits[idOf(row)];
    const now = edited(field, own);
    const isSent = Boolean(outcomes[idOf(row)]?.execution);
    const change = (part: Edits[string]) => {
      setEdits({ ...edits, [idOf(row)]: { ...own, [column]: { ...own?.[column], ...part } } });
      report(row);
    };
    // An input would drop line breaks.
    const Control = /[\r\n]/.test(field.text) ? "textarea" : "input";
    return (
      <div className={styles.typed} data-retyped={now.kind !== field.kind}>
        <Control
          className={styles.cell}
          aria-label={`${header} of ${row.name}`}
          title={
            patternOf(now) && (now.kind === "number" ? "A number, such as 12.5" : "true or false")
          }
          {...{ pattern: patternOf(now) }}
          data-edited={isChanged(field, own)}
          readOnly={isSent}
          value={now.text}
          onChange={({ target }) => change({ text: target.value })}
        />
        {!isUnread(row.deadLetter) && (
          <select
            aria-label={`Type in ${row.name}: ${header}`}
            disabled={isSent}
            value={now.kind}
            onChange={({ target: { value } }) =>
              change({ kind: value as Kind, ...(value === "null" && { text: "" }) })
            }
          >
            {CELL_KINDS.map(({ value, label }) => (
              <option key={value} value={value}>
                {label}
              </option>
            ))}
          </select>
        )}
      </div>
    );
  }
  const columns: Column<Row>[] = [
    { header: "Record", cell: (row) => <Guarded text={row.name} /> },
    {
      header: "Error and outcome",
      cell: (row) => <Status row={row} outcome={outcomes[idOf(row)]} />,
    },
    ...columnsOf(rows).map(([column, header]) => ({
      header,
      cell: (row: Row) => cell(row, column, header),
    })),
  ];
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        action.mutate();
      }}
    >
      <fieldset className={`stack ${styles.form}`} disabled={action.isPending}>
        <p>
          Changed rows are sent one after another, and the others stay open. Keep this page open
          until the last row has started.
        </p>
        <Card flush>
          <DataTable label="Rejected rows" {...{ rows, columns }} rowKey={idOf} empty={null} />
        </Card>
        <Consents
          value={consent}
          onChange={(value) => {
            setConsent(value);
            changed.forEach((row) => report(row));
          }}
        />
        <TextField label="Reason (optional)" value={reason} onChange={setReason} />
        <ErrorNotice error={action.error} />
        <div className="row end">
          <Button
            type="submit"
            variant="primary"
            busy={action.isPending}
            disabled={!changed.length}
          >
            {isPlanned ? `Repair ${plural(ready.length, "row")}` : "Review corrections"}
          </Button>
        </div>
      </fieldset>
    </form>
  );
}

function Status({ row, outcome }: { row: Row; outcome: Outcome | undefined }) {
  return (
    <div className={styles.problem}>
      <small>
        <ErrorText text={row.deadLetter.error} />
      </small>
      {cellsOf(row.deadLetter) && <code className={styles.line}>{lineOf(row.deadLetter)}</code>}
      {!row.fields.length && (
        <p>
          {isWholeInput(row.deadLetter)
            ? "The trigger has refused this input, so it has no row to correct. Fix the input or the trigger, deliver it again, and then discard this dead letter."
            : "This record has no fields. Enter it with Inspect."}
        </p>
      )}
      <p role="status">
        <strong>
          {outcome?.execution ? (
            <Link href={executionHref(outcome.execution)}>{outcome.text}</Link>
          ) : outcome?.state === "refused" ? (
            <RefusalAdvice
              text={outcome.text}
              offered={["repeat", "overwrite"]}
              failure={row.deadLetter}
            />
          ) : (
            outcome?.text
          )}
        </strong>
      </p>
    </div>
  );
}
