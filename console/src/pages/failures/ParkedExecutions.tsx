import { CircleCheck } from "lucide-react";
import { ExecutionLink } from "@/pages/executions/cells";
import { Explanation } from "@/pages/executions/detail/Explanation";
import { labelOf, PARKED, useExecutions } from "@/pages/executions/execution";
import type { Execution } from "@/pages/executions/execution";
import { ScopeFilters, useScope } from "@/pages/executions/filters";
import { SiteSharing } from "@/pages/sites/SiteSharing";
import { Card, EmptyList, StateBadge, Time } from "@/ui";
import { Paged } from "@/ui/Paged";
import { placeName } from "@/ui/siteNames";
import { BulkButton } from "./BulkButton";
import { InDoubtEffects } from "./InDoubtEffects";
import { ParkedActions } from "./ParkedActions";

const RELEASABLE = PARKED.filter((state) => state !== "IN_DOUBT");

export function ParkedExecutions() {
  const scope = useScope();
  const parked = useExecutions({ ...scope, state: PARKED.join(), limit: 10 });
  const until = String((parked.data?.[0]?.accepted_at_ms ?? 0) + 1);
  const filter = { ...scope, until, state: RELEASABLE.join() };
  return (
    <>
      <div className="filters row spread">
        <div className="filters">
          <ScopeFilters />
        </div>
        {parked.data?.some(({ state }) => state !== "IN_DOUBT") && (
          <div className="row">
            <BulkButton action="fail" label="Fail all except in doubt" filter={filter} />
            <BulkButton action="release" label="Release all except in doubt" filter={filter} />
          </div>
        )}
      </div>
      <Paged query={parked}>
        {(executions) =>
          executions.length ? (
            executions.map((execution) => (
              <SiteSharing key={execution.id} of={execution}>
                <Parked execution={execution} />
              </SiteSharing>
            ))
          ) : (
            <Card flush>
              <EmptyList
                route="/executions"
                icon={CircleCheck}
                title="Nothing waits for an operator"
              >
                An execution stops here if a request that must not be repeated got no response, if
                it keeps crashing workers, or if it is held for a lost node.
              </EmptyList>
            </Card>
          )
        }
      </Paged>
    </>
  );
}

function Parked({ execution }: { execution: Execution }) {
  return (
    <section className="card">
      <div className="card-heading">
        <div className="row">
          <h2>
            {execution.process} in {placeName(execution)}
          </h2>
          <StateBadge state={execution.state} />
          <span>{labelOf(execution)}</span>
          <ExecutionLink id={execution.id} />
          <small>
            <Time ms={execution.changed_at_ms} />
          </small>
        </div>
        <div className="row">
          <ParkedActions small execution={execution} />
        </div>
      </div>
      <div className="card-body">
        {execution.state === "IN_DOUBT" ? (
          <InDoubtEffects execution={execution} />
        ) : (
          <Explanation execution={execution} />
        )}
      </div>
    </section>
  );
}
