import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { Notice, StateBadge, Time } from "@/ui";
import { ExecutionLink } from "../cells";
import { needs } from "../execution";
import type { Execution } from "../execution";

/** Link a failed execution to its repair and its latest retry. */
export function RetriedNotice({ execution }: { execution: Execution }) {
  const enabled = useCan()(needs("execution.list", execution)) && execution.state === "FAILED";
  const query = { retry_of: execution.id, sort: "-accepted", limit: 1 };
  const retry = useRead("/executions", { query }, { enabled }).data?.items[0];
  const { repaired, repaired_by: successor } = execution;
  if (!retry && !repaired) return null;
  return (
    <Notice title={repaired ? "This failure is closed" : "This execution was retried"}>
      {successor && (
        <p>
          Taken over by <ExecutionLink id={successor} label="a later execution" />
        </p>
      )}
      {repaired && !successor && (
        <p>It was dismissed, or it owed nothing apart from its dead letters.</p>
      )}
      {retry && (
        <p>
          Latest retry: <ExecutionLink id={retry.id} label="another execution" />{" "}
          <StateBadge state={retry.state} />, accepted <Time ms={retry.accepted_at_ms} />
        </p>
      )}
    </Notice>
  );
}
