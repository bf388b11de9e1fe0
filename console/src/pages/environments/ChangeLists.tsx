import { GitPullRequestArrow, History as HistoryIcon } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { useAll } from "@/api/paging";
import { Button, Card, Checkbox, DataTable, EmptyState } from "@/ui";
import { Loaded, Time, useUrlState } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import { Subject } from "@/ui/Subject";
import { ChangeStatus, describeChange, VersionChange } from "./changes";
import type { Change } from "./changes";

const PAGE_SIZE = 50;

export function Requests() {
  const [all, setAll] = useUrlState("all");
  const query = useAll("/promotions", { query: { all: Boolean(all) } });
  const empty = (
    <EmptyState icon={GitPullRequestArrow} title="No requests are waiting">
      If an environment's promotion rule requires approval, each deployment waits here until a
      second user has reviewed its diff.
    </EmptyState>
  );
  return (
    <>
      <Checkbox
        label="Include closed requests"
        checked={Boolean(all)}
        onChange={(checked) => setAll(checked ? "true" : "")}
      />
      <Loaded query={query}>
        {(items) => <ChangeTable label="Promotion requests" items={items} empty={empty} />}
      </Loaded>
    </>
  );
}

export function History() {
  const [environment] = useUrlState("environment");
  const query = useAll("/deployments", { query: { environment } });
  const empty = (
    <EmptyState icon={HistoryIcon} title="Nothing has been deployed">
      The last 200 deployments of each environment appear here, with their author, reason and diff.
    </EmptyState>
  );
  return (
    <>
      <div className="filters">
        <EnvironmentFilter />
      </div>
      <Loaded query={query}>
        {(items) => <ChangeTable label="Deployment history" items={items} empty={empty} />}
      </Loaded>
    </>
  );
}

function ChangeTable(props: { label: string; items: Change[]; empty: ReactNode }) {
  const [shown, setShown] = useState(PAGE_SIZE);
  return (
    <>
      <Card flush>
        <DataTable
          label={props.label}
          empty={props.empty}
          rows={props.items.slice(0, shown)}
          rowKey={(row) => row.id}
          columns={[
            {
              header: "Change",
              cell: (row) => (
                <Link href={`/environments/changes/${row.id}`}>{describeChange(row)}</Link>
              ),
            },
            { header: "Environment", cell: (row) => row.environment },
            {
              header: "Version",
              cell: ({ processes: [first, second] }) =>
                first && !second && <VersionChange {...first} />,
            },
            { header: "Status", cell: (row) => <ChangeStatus status={row.status} /> },
            { header: "Author", cell: (row) => <Subject name={row.author} /> },
            { header: "Decided by", cell: (row) => <Subject name={row.decided_by} /> },
            { header: "Reason", cell: (row) => row.reason },
            {
              header: "When",
              cell: (row) => <Time ms={row.decided_at_ms || row.requested_at_ms} />,
            },
          ]}
        />
      </Card>
      {props.items.length > shown && (
        <div className="row">
          <Button onClick={() => setShown(shown + PAGE_SIZE)}>Show more</Button>
        </div>
      )}
    </>
  );
}
