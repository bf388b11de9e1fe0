import type { Schema } from "@/api/client";
import { usePages } from "@/api/paging";
import { Card, DataTable, StateBadge } from "@/ui";
import { Paged } from "@/ui/Paged";
import { ExecutionLink } from "../cells";
import { useExecutions } from "../execution";
import type { Execution } from "../execution";
import { ExecutionTable } from "../ExecutionTable";

/** List the parts of a distributed `foreach`, and the executions that `dispatch` steps started. */
export function Children({ execution }: { execution: Execution }) {
  return (
    <>
      {Boolean(execution.parts_begun) && <Parts id={execution.id} />}
      <Dispatched execution={execution} />
    </>
  );
}

function Parts({ id }: { id: string }) {
  const empty = <p className="card-body muted">The parts were purged.</p>;
  return (
    <Card title="Parts" flush>
      <Paged query={useExecutions({ part_of: id, limit: 50 })}>
        {(rows) => <ExecutionTable label="Parts" rows={rows} empty={empty} />}
      </Paged>
    </Card>
  );
}

/** Return the dispatched executions that a timeline names, with their final state if it is known. */
function dispatched(events: Schema<"TimelineRow">[], awaited: string[]) {
  const states = new Map<string, Execution["state"] | undefined>();
  for (const id of awaited) if (!id.includes("~")) states.set(id, undefined);
  for (const { kind, facts } of events) {
    if (kind === "dispatched_ended") {
      states.set(String(facts.execution), facts.state as Execution["state"]);
    } else if (facts.type === "dispatch") {
      for (const [id] of String(facts.detail).matchAll(/(?<=started )[\w-]+/g)) {
        states.set(id, states.get(id));
      }
    }
  }
  return [...states].map(([id, state]) => ({ id, state }));
}

function Dispatched({ execution }: { execution: Execution }) {
  const timeline = usePages("/executions/{execution}/timeline", {
    path: { execution: execution.id },
  });
  const rows = dispatched(timeline.data ?? [], execution.waits_for ?? []);
  if (!rows.length && execution.parts_begun) return null;
  return (
    <Card title="Dispatched executions" flush>
      <Paged query={timeline}>
        {() => (
          <DataTable
            label="Dispatched executions"
            rows={rows}
            rowKey={(row) => row.id}
            columns={[
              { header: "Execution", cell: (row) => <ExecutionLink id={row.id} /> },
              { header: "Outcome", cell: (row) => row.state && <StateBadge state={row.state} /> },
            ]}
            empty={<p className="card-body muted">The timeline names no dispatched execution.</p>}
          />
        )}
      </Paged>
    </Card>
  );
}
