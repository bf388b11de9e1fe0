import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { Notice, StateBadge, Time } from "@/ui";
import { ExecutionLink } from "../cells";
import { needs } from "../execution";
import type { Execution } from "../execution";

/** Link a failed execution to its latest retry, if it has one. */
export function RetriedNotice({ execution }: { execution: Execution }) {
  const enabled = useCan()(needs("execution.list", execution)) && execution.state === "FAILED";
  const query = { retry_of: execution.id, sort: "-accepted", limit: 1 };
  const retry = useRead("/executions", { query }, { enabled }).data?.items[0];
  if (!retry) return null;
  return (
    <Notice title="This execution was retried">
      <p>
        Latest retry: <ExecutionLink id={retry.id} /> <StateBadge state={retry.state} />, accepted{" "}
        <Time ms={retry.accepted_at_ms} />
      </p>
    </Notice>
  );
}
