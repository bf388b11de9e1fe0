import { Inbox } from "lucide-react";
import { useRead } from "@/api/queries";
import { Card, DataTable, EmptyState, Loaded, Page, StateBadge, Time } from "@/ui";

export default function OverviewPage() {
  const executions = useRead("/executions", { query: { limit: 10 } });
  return (
    <Page title="Overview">
      <Card title="Recent executions" flush>
        <Loaded query={executions}>
          {({ items }) => (
            <DataTable
              label="Recent executions"
              rows={items}
              rowKey={(row) => row.id}
              columns={[
                { header: "Process", cell: (row) => row.process },
                { header: "State", cell: (row) => <StateBadge state={row.state} /> },
                { header: "Accepted", cell: (row) => <Time ms={row.accepted_at_ms} /> },
              ]}
              empty={
                <EmptyState icon={Inbox} title="Nothing has run yet">
                  Deploy a process and run it.
                </EmptyState>
              }
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
