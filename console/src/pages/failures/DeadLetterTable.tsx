import { MailCheck, Pencil } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { usePages } from "@/api/paging";
import { useShares } from "@/app/session";
import { ErrorCell, Guarded, ProcessName } from "@/pages/executions/cells";
import { needs } from "@/pages/executions/execution";
import { SiteSharing } from "@/pages/sites/SiteSharing";
import { Button, Card, DataTable, EmptyList, Time } from "@/ui";
import { plural } from "@/ui/format";
import { Paged } from "@/ui/Paged";
import { BulkButton } from "./BulkButton";
import { Corrections } from "./corrections/Corrections";
import { DeadLetterDialog, DeadLetterState } from "./DeadLetterDialog";
import type { DeadLetter } from "./DeadLetterDialog";
import styles from "./failures.module.css";
import { NextStep } from "./NextStep";
import { Origin } from "./Origin";
import { placeOf } from "./planWording";
import { ReadAgainButton } from "./ReadAgainButton";

interface Props {
  filter: Record<string, string>;
  state?: string;
  /** The button that saves the rows as a file. */
  download?: ReactNode;
}

/** List dead letters, and repair them one by one or all together. */
export function DeadLetterTable({ filter, state, download }: Props) {
  const query = usePages("/deadletters", { query: { ...filter, state, limit: 50 } });
  const [inspected, inspect] = useState<DeadLetter>();
  const [corrected, correct] = useState<string[]>();
  const sharesPayloads = useShares()("payloads");
  const rows = query.data ?? [];
  const count = `${query.hasNextPage ? "The latest " : ""}${plural(rows.length, "dead letter")}`;
  const shown = { ...filter, until: String((rows[0]?.at_ms ?? 0) + 1) };
  const open = rows.filter((row) => row.state === "open");
  const repairable = open.filter((row) => row.next_step?.kind !== "file");
  const actions = open[0] && (
    <>
      {sharesPayloads && repairable.length > 0 && (
        <Button
          small
          icon={Pencil}
          need={needs("payload.read", open[0])}
          onClick={() => correct(repairable.map(({ id }) => id))}
        >
          Correct rows
        </Button>
      )}
      <BulkButton small action="discard" label="Discard all" filter={shown} />
      {repairable.length > 0 && (
        <BulkButton small action="redrive" label="Repair these" filter={shown} />
      )}
    </>
  );
  // A page can be empty and still have a next one, because each request scans a limited number.
  const empty = query.hasNextPage ? (
    <p className="card-body muted">
      No recent dead letter matches. Show more to search older ones.
    </p>
  ) : (
    <EmptyList route="/deadletters" icon={MailCheck} title="No dead letters match">
      A dead letter is a document that failed and was kept. You can correct it and send it again
      from the step where it stopped.
    </EmptyList>
  );
  return (
    <Card
      flush
      title={rows.length ? count : ""}
      actions={
        rows.length > 0 && (
          <>
            {download}
            {actions}
          </>
        )
      }
    >
      <Paged query={query}>
        {() => (
          <DataTable
            label="Dead letters"
            rows={rows}
            rowKey={(row) => row.id}
            columns={[
              { header: "Process", cell: (row) => <ProcessName {...row} /> },
              {
                header: "Record",
                cell: (row) => (
                  <span className={styles.record}>
                    <Guarded
                      text={row.record || (row.next_step && placeOf(row.next_step)) || "–"}
                    />
                  </span>
                ),
              },
              {
                header: "Error",
                cell: (row) => (
                  <>
                    <ErrorCell step={row.step} code={row.error_code} text={row.error} />
                    {row.next_step && <NextStep isCompact step={row.next_step} failure={row} />}
                  </>
                ),
              },
              { header: "Origin", cell: (row) => <Origin deadLetter={row} /> },
              { header: "Failed", cell: (row) => <Time ms={row.at_ms} /> },
              { header: "State", cell: (row) => <DeadLetterState state={row.state} /> },
              {
                header: "Actions",
                kind: "actions",
                cell: (row) => (
                  <>
                    <ReadAgainButton small deadLetter={row} />
                    <Button
                      small
                      aria-label={`Inspect ${row.record ?? ""}`.trim()}
                      onClick={() => inspect(row)}
                    >
                      Inspect
                    </Button>
                  </>
                ),
              },
            ]}
            empty={empty}
          />
        )}
      </Paged>
      {inspected && (
        <SiteSharing of={inspected}>
          <DeadLetterDialog deadLetter={inspected} onClose={() => inspect(undefined)} />
        </SiteSharing>
      )}
      {corrected && <Corrections ids={corrected} onClose={() => correct(undefined)} />}
    </Card>
  );
}
