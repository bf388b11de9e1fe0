import { CircleCheck, RotateCw } from "lucide-react";
import { useState } from "react";
import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { ErrorCell, ProcessName } from "@/pages/executions/cells";
import { RepeatWarning } from "@/pages/executions/detail/RepeatWarning";
import { ScopeFilters, useScope } from "@/pages/executions/filters";
import { Card, Checkbox, DataTable, EmptyState, Loaded, Notice, Time } from "@/ui";
import { plural } from "@/ui/format";
import { BulkButton } from "./BulkButton";
import { parseFilter } from "./bulk";

type Group = Schema<"FailureGroup">;
type Bulk = Schema<"BulkShape">;

const CAUSE = ["environment", "process", "step", "error_code"] as const;

/** Return the latest bulk retry that covered failures of this group. */
function lastRetry({ selection }: Group, actions: Bulk[]): Bulk | undefined {
  return actions.find((action) => {
    const filter = parseFilter(action.filter);
    return (
      action.action === "retry" &&
      CAUSE.every((name) => filter[name] === selection[name]) &&
      Number(filter.until) > Number(selection.since)
    );
  });
}

export function FailureGroups() {
  const enabled = useCan()({ permission: "bulk.list", anywhere: true });
  const groups = useRead("/failures", { query: { ...useScope(), limit: 200 } });
  const actions = useRead("/bulk-actions", {}, { enabled }).data?.items ?? [];
  return (
    <>
      <div className="filters">
        <ScopeFilters />
      </div>
      <Loaded query={groups}>
        {({ items, causes, failed }) => (
          <Card
            flush
            title={failed ? `${plural(failed, "failure")} with ${plural(causes, "cause")}` : ""}
            actions={causes > items.length && <small>Showing the latest {items.length}</small>}
          >
            <DataTable
              label="Failures by cause"
              rows={items}
              rowKey={(row) => CAUSE.map((name) => row[name]).join(" ")}
              columns={[
                { header: "Process", cell: (row) => <ProcessName {...row} /> },
                {
                  header: "Cause and latest error",
                  cell: (row) => (
                    <ErrorCell step={row.step} code={row.error_code} text={row.error} />
                  ),
                },
                { header: "First", cell: (row) => <Time ms={row.first_at_ms} /> },
                { header: "Latest", cell: (row) => <Time ms={row.last_at_ms} /> },
                {
                  header: "Retried",
                  cell: (row) => <Time ms={lastRetry(row, actions)?.begun_at_ms} />,
                },
                {
                  header: "Failed",
                  kind: "number",
                  cell: (row) => (
                    <Link href={`/executions?${new URLSearchParams(row.selection)}`}>
                      {plural(row.count, "execution")}
                    </Link>
                  ),
                },
                {
                  header: "Actions",
                  kind: "actions",
                  cell: (row) => <RetryGroup group={row} earlier={lastRetry(row, actions)} />,
                },
              ]}
              empty={
                <EmptyState icon={CircleCheck} title="No failed executions">
                  Executions that fail in the same step with the same error code are grouped here,
                  so that you can fix the cause and retry them together.
                </EmptyState>
              }
            />
          </Card>
        )}
      </Loaded>
    </>
  );
}

/** A retried execution stays failed, so those of an earlier bulk retry are left out by default. */
function RetryGroup({ group, earlier }: { group: Group; earlier: Bulk | undefined }) {
  const [includesEarlier, setIncludesEarlier] = useState(false);
  const since = !includesEarlier && parseFilter(earlier?.filter).until;
  return (
    <BulkButton
      small
      icon={RotateCw}
      action="retry"
      label="Retry"
      filter={{ ...group.selection, ...(since && { since }) }}
    >
      <GroupRepeatWarning latest={group.execution} />
      {earlier && (
        <Notice tone="warning" title="This cause was retried before">
          <p>
            {earlier.actor} retried {earlier.done} of {plural(earlier.items, "execution")}{" "}
            <Time ms={earlier.begun_at_ms} />. Only later failures are selected, so that nothing
            runs twice by mistake.
          </p>
          <Checkbox
            label="Include the earlier failures too"
            checked={includesEarlier}
            onChange={setIncludesEarlier}
          />
        </Notice>
      )}
    </BulkButton>
  );
}

/** The executions of a group stopped at the same step, so the latest one stands for them all. */
function GroupRepeatWarning({ latest }: { latest: string }) {
  const execution = useRead("/executions/{execution}", { path: { execution: latest } }).data;
  return execution && <RepeatWarning execution={execution} />;
}
