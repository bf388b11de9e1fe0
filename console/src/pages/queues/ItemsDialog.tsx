import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { usePages } from "@/api/paging";
import { READ_ONCE } from "@/api/queries";
import { DataTable, Dialog, JsonView, Masked, Time } from "@/ui";
import { Paged } from "@/ui/Paged";

interface Props {
  queue: Schema<"QueueShape">;
  /** At a hub, the cluster that holds the queue. */
  site?: string;
}

export function ItemsDialog({ queue, site, onClose }: Props & { onClose: () => void }) {
  return (
    <Dialog title={`Items in ${queue.collects || queue.queue}`} size="wide" onClose={onClose}>
      <Masked what="items" environment={queue.environment}>
        <Items queue={queue} site={site} />
      </Masked>
    </Dialog>
  );
}

function Items({ queue: { environment, queue }, site }: Props) {
  const target = { path: { environment, queue }, query: { limit: 20 }, site };
  const query = usePages("/queues/{environment}/{queue}", target, READ_ONCE);
  return (
    <Paged query={query}>
      {(items) => (
        <DataTable
          label="Queue items, oldest first"
          rows={items}
          rowKey={({ item }) => String(item)}
          empty={<p className="muted">The queue is empty.</p>}
          columns={[
            { header: "Added", cell: (row) => <Time ms={row.put_at_ms} /> },
            { header: "Key", cell: (row) => row.key || "–" },
            {
              header: "Value",
              cell: (row) => <JsonView label={`Item ${row.item}`} value={row.value} />,
            },
            { header: "Failed attempts", kind: "number", cell: (row) => row.tries },
            {
              header: "State",
              cell: ({ execution }) =>
                execution ? (
                  <Link href={`/executions/${encodeURIComponent(execution)}`}>In use</Link>
                ) : (
                  "Waiting"
                ),
            },
          ]}
        />
      )}
    </Paged>
  );
}
