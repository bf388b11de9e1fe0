import { Card, DataTable, Facts } from "@/ui";
import { formatCount } from "@/ui/format";
import { ProcessLinks } from "./dependencies";
import type { Connection } from "./status";

export function Sessions({ connection: { sessions, environment } }: { connection: Connection }) {
  if (!sessions) return null;
  const limit = sessions.limit ? ` of at most ${formatCount(sessions.limit)}` : "";
  return (
    <Card title="Sessions">
      <Facts
        items={{
          "Open on all nodes": formatCount(sessions.open) + limit,
          "In use": formatCount(sessions.in_use),
          "Waiting calls": formatCount(sessions.waiting),
        }}
      />
      {sessions.processes.length > 0 && (
        <DataTable
          label="Processes that use or wait for a session"
          rows={sessions.processes}
          empty={null}
          rowKey={(row) => row.process}
          columns={[
            {
              header: "Process",
              cell: ({ process }) => <ProcessLinks uses={[{ environment, process }]} />,
            },
            { header: "In use", cell: (row) => formatCount(row.in_use) },
            { header: "Waiting calls", cell: (row) => formatCount(row.waiting) },
            { header: "Nodes", cell: (row) => row.nodes.join(", ") },
          ]}
        />
      )}
    </Card>
  );
}
