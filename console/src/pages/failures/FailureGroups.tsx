import { keepPreviousData } from "@tanstack/react-query";
import { CircleCheck } from "lucide-react";
import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { isFromSites } from "@/api/fanout";
import { useRead } from "@/api/queries";
import { HUB } from "@/api/site";
import { useCan } from "@/app/session";
import { ErrorCell, Guarded, ProcessName } from "@/pages/executions/cells";
import { needs } from "@/pages/executions/execution";
import { executionHref } from "@/pages/executions/links";
import { ScopeFilters, useScope } from "@/pages/executions/filters";
import { Card, DataTable, EmptyList, Loaded, Time } from "@/ui";
import { plural } from "@/ui/format";
import { parseFilter } from "./bulk";
import { NextStep } from "./NextStep";
import { RepairButton } from "./RepairButton";

type Group = Schema<"FailureGroup">;
type Bulk = Schema<"BulkShape">;

const CAUSE = ["environment", "process", "step", "error_code"] as const;
/** Each next step takes a request, so later groups only link to theirs. */
const NEXT_STEPS_MAX = 20;

/** A running repair or bulk retry has selected failures that it has not superseded yet. */
function isBeingRepaired({ selection, site }: Group, actions: Bulk[]): boolean {
  return actions.some((action) => {
    const filter = parseFilter(action.filter);
    return (
      ["repair", "retry"].includes(action.action) &&
      !filter.execution &&
      action.site === site &&
      action.state === "running" &&
      CAUSE.every((name) => !filter[name] || filter[name] === selection[name])
    );
  });
}

export function FailureGroups() {
  const enabled = useCan()({ permission: "bulk.list", anywhere: true });
  const scope = useScope();
  const groups = useRead("/failures", { query: { ...scope, limit: 200 } });
  const actions = useRead("/bulk-actions", {}, { enabled }).data?.items ?? [];
  return (
    <>
      <div className="filters row spread">
        <div className="filters">
          <ScopeFilters />
        </div>
        <div className="row">
          <small>Includes the dead letters</small>
          {/* A bulk action needs at least one filter. */}
          <RepairButton label="Repair all" filter={{ ...scope, since: scope.since || "1" }} />
        </div>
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
              rowKey={(row) => [row.site, ...CAUSE.map((name) => row[name])].join(" ")}
              columns={[
                { header: "Process", cell: (row) => <ProcessName {...row} /> },
                {
                  header: "Cause and latest error",
                  cell: (row) => (
                    <>
                      <ErrorCell step={row.step} code={row.error_code} text={row.error} />
                      <GroupNextStep group={row} isLoaded={items.indexOf(row) < NEXT_STEPS_MAX} />
                    </>
                  ),
                },
                { header: "First", cell: (row) => <Time ms={row.first_at_ms} /> },
                { header: "Latest", cell: (row) => <Time ms={row.last_at_ms} /> },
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
                  cell: (row) =>
                    isBeingRepaired(row, actions) ? (
                      <Link href="/failures?tab=bulk">Repair in progress</Link>
                    ) : (
                      <RepairButton
                        small
                        filter={row.selection}
                        site={row.site ?? (isFromSites(groups.data) ? HUB : undefined)}
                      />
                    ),
                },
              ]}
              empty={
                <EmptyList route="/failures" icon={CircleCheck} title="No failed executions">
                  Executions that fail in the same step with the same error code are grouped here,
                  so that you can fix the cause and repair them together. A failure leaves this list
                  once it is repaired.
                </EmptyList>
              }
            />
          </Card>
        )}
      </Loaded>
    </>
  );
}

function GroupNextStep({ group, isLoaded }: { group: Group; isLoaded: boolean }) {
  const mayExplain = useCan()(needs("execution.explain", group));
  const step = useRead(
    "/executions/{execution}/why",
    { path: { execution: group.execution }, site: group.site },
    {
      enabled: isLoaded && mayExplain,
      staleTime: "static",
      refetchInterval: false,
      placeholderData: keepPreviousData,
    },
  ).data?.next_step;
  if (step) {
    return (
      <>
        {step.record && (
          <small>
            {group.count > 1 ? "Latest record" : "Record"}: <Guarded text={step.record} />
          </small>
        )}
        <NextStep isCompact step={step} failure={group} />
      </>
    );
  }
  return (
    !isLoaded && mayExplain && <Link href={executionHref(group.execution)}>Show the next step</Link>
  );
}
