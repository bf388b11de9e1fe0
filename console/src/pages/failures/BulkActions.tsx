import { Layers } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { usePages } from "@/api/paging";
import { ExecutionLink, Guarded } from "@/pages/executions/cells";
import { ActionButton, Badge, Button, Card, DataTable, Dialog, EmptyList, Time } from "@/ui";
import type { Column } from "@/ui";
import { capitalize, plural } from "@/ui/format";
import { Paged } from "@/ui/Paged";
import { ErrorText } from "./Advice";
import { BULK_ACTIONS, parseFilter } from "./bulk";
import type { BulkAction } from "./bulk";
import { describeBulkState, describeProgress, RESULTS } from "./bulkResults";
import styles from "./failures.module.css";

type Bulk = Schema<"BulkShape">;

const DEAD_LETTER_ID = /^\d+\.\d+(@|$)/;

function titleOf(bulk: Bulk): string {
  const { verb, noun } = BULK_ACTIONS[bulk.action as BulkAction];
  return `${verb} ${plural(bulk.items, noun)}${bulk.site ? ` at ${bulk.site}` : ""}`;
}

function selectionOf(bulk: Bulk): string {
  return Object.entries(parseFilter(bulk.filter))
    .filter(([name]) => !["since", "until", "state", "superseded"].includes(name))
    .map(([, value]) => value)
    .join(" · ");
}

function BulkState(bulk: Bulk) {
  const { label, tone } = describeBulkState(bulk);
  return <Badge tone={tone}>{label}</Badge>;
}

function Progress(bulk: Bulk) {
  const { items, done = 0, refused = 0, results } = bulk;
  const settled = done + refused - (results?.running ?? 0) - (results?.waiting ?? 0);
  return (
    <div className={styles.progress}>
      <progress max={items} value={settled} aria-label="Progress" />
      <small>{describeProgress(bulk)}</small>
    </div>
  );
}

function Outcome({ outcome, result = "" }: Schema<"BulkItem">) {
  if (outcome === "open") return <Badge>Not processed</Badge>;
  if (outcome !== "done") return <Badge tone="danger">Rejected: {outcome}</Badge>;
  const known = RESULTS[result];
  return known ? <Badge tone={known.tone}>{capitalize(known.label)}</Badge> : <Badge>Done</Badge>;
}

function Controls({ bulk }: { bulk: Bulk }) {
  const [isOpen, setOpen] = useState(false);
  const path = { bulk: bulk.id ?? "" };
  const { environment, process } = parseFilter(bulk.filter);
  return (
    <>
      {bulk.state === "running" && (
        <ActionButton
          small
          label="Stop"
          title="Stop this bulk action?"
          isDestructive
          need={{ permission: "bulk.stop", environment, process, anywhere: true }}
          run={(reason) =>
            request("post", "/bulk-actions/{bulk}/stop", {
              path,
              body: { reason },
              site: bulk.site,
            })
          }
          done="The bulk action was stopped."
        >
          <p>The remaining items are left as they are. Processed items are not reverted.</p>
        </ActionButton>
      )}
      <Button small onClick={() => setOpen(true)}>
        Show items
      </Button>
      {isOpen && (
        <Dialog title={titleOf(bulk)} size="wide" onClose={() => setOpen(false)}>
          <Items bulk={bulk} />
        </Dialog>
      )}
    </>
  );
}

function Items({ bulk }: { bulk: Bulk }) {
  const target = { path: { bulk: bulk.id ?? "" }, query: { limit: 100 }, site: bulk.site };
  const { noun } = BULK_ACTIONS[bulk.action as BulkAction];
  const columns: Column<Schema<"BulkItem">>[] = [
    { header: "Record", cell: ({ record }) => (record ? <Guarded text={record} /> : "–") },
    {
      header: capitalize(noun),
      cell: ({ item }) => (DEAD_LETTER_ID.test(item) ? "Dead letter" : <ExecutionLink id={item} />),
    },
    { header: "Outcome", cell: (row) => <Outcome {...row} /> },
    {
      header: "New execution or reason",
      cell: ({ execution, detail }) =>
        execution ? <ExecutionLink id={execution} /> : <ErrorText text={detail} />,
    },
  ];
  return (
    <div>
      <Paged query={usePages("/bulk-actions/{bulk}/items", target)}>
        {(rows) => (
          <DataTable
            label="Items"
            {...{ rows, columns }}
            rowKey={(row) => `${row.site}/${row.item}`}
            empty={null}
          />
        )}
      </Paged>
    </div>
  );
}

const COLUMNS: Column<Bulk>[] = [
  {
    header: "Action",
    cell: (row) => (
      <>
        <div>{titleOf(row)}</div>
        <small>{selectionOf(row)}</small>
      </>
    ),
  },
  { header: "State", cell: (row) => <BulkState {...row} /> },
  { header: "Progress", cell: (row) => <Progress {...row} /> },
  {
    header: "Started by",
    cell: (row) => (
      <>
        <div>{row.actor}</div>
        <small>{row.reason}</small>
      </>
    ),
  },
  { header: "Started", cell: (row) => <Time ms={row.begun_at_ms} /> },
  { header: "Actions", kind: "actions", cell: (row) => <Controls bulk={row} /> },
];

export function BulkActions() {
  return (
    <Card flush>
      <Paged query={usePages("/bulk-actions", { query: { limit: 50 } })}>
        {(rows) => (
          <DataTable
            label="Bulk actions"
            rows={rows}
            rowKey={(row) => `${row.site}/${row.id}`}
            columns={COLUMNS}
            empty={
              <EmptyList route="/bulk-actions" icon={Layers} title="No bulk actions yet">
                When you repair a group of failures or many dead letters, follow the progress here.
                The cluster carries on even if you close this page or a node dies.
              </EmptyList>
            }
          />
        )}
      </Paged>
    </Card>
  );
}
