import type { Schema } from "@/api/client";
import { usePages } from "@/api/paging";
import { Badge, Card, DataTable } from "@/ui";
import { formatInstant } from "@/ui/format";
import { Paged } from "@/ui/Paged";
import { ExecutionLink, Guarded } from "../cells";
import styles from "./detail.module.css";
import { describeEvent } from "./timelineEvents";

const CLOCK = new Intl.DateTimeFormat(undefined, {
  hourCycle: "h23",
  hour: "2-digit",
  minute: "2-digit",
  second: "2-digit",
  fractionalSecondDigits: 3,
});

type Row = Schema<"TimelineRow">;

function EventBadge({ row }: { row: Row }) {
  const { label, tone } = describeEvent(row);
  return <Badge tone={tone}>{label}</Badge>;
}

function EventDetails({ row }: { row: Row }) {
  const { execution } = row.facts;
  return (
    <span className={styles.details}>
      {typeof execution === "string" && <ExecutionLink id={execution} />}{" "}
      <Guarded text={describeEvent(row).text} />
    </span>
  );
}

export function Timeline({ id }: { id: string }) {
  const target = { path: { execution: id }, query: { limit: 200 } };
  return (
    <Card flush>
      <Paged query={usePages("/executions/{execution}/timeline", target)}>
        {(rows) => (
          <DataTable
            label="Timeline"
            rows={rows}
            rowKey={(row) => `${row.index}.${row.number}`}
            columns={[
              {
                header: "Time",
                cell: ({ at_ms: ms }) => (
                  <time className="mono muted" title={formatInstant(ms)}>
                    {CLOCK.format(ms)}
                  </time>
                ),
              },
              { header: "Event", cell: (row) => <EventBadge row={row} /> },
              { header: "Details", cell: (row) => <EventDetails row={row} /> },
              { header: "Node", cell: (row) => row.node },
              { header: "Attempt", kind: "number", cell: (row) => row.attempt || "" },
            ]}
            empty={<p className="card-body muted">No event has been recorded.</p>}
          />
        )}
      </Paged>
    </Card>
  );
}
