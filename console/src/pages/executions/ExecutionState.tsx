import { Badge, StateBadge } from "@/ui";
import type { Execution } from "./execution";

/** Show an execution's state. A completion with errors must not look like a success. */
export function ExecutionState({
  state,
  caught_errors: caught,
  dead_letters: letters,
  source_warnings: lost,
  repaired,
  repaired_by: by,
}: Execution) {
  if (state === "FAILED" && repaired) return <Badge>Failed, {by ? "repaired" : "closed"}</Badge>;
  if (state !== "COMPLETED" || !(caught || letters || lost?.length))
    return <StateBadge state={state} />;
  if (!caught && !lost?.length) return <Badge tone="warning">Completed</Badge>;
  return <Badge tone="warning">Completed with {caught ? "caught errors" : "warnings"}</Badge>;
}
