import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { needs } from "../execution";
import type { Execution } from "../execution";

/** Read an execution's totals by step and by attempt, if the user may. */
export function useSteps(execution: Execution) {
  const enabled = useCan()(needs("execution.timeline", execution));
  const path = { execution: execution.id };
  return useRead("/executions/{execution}/steps", { path }, { enabled });
}

/** Read the version that an execution runs, if the user may. A version never changes. */
export function useVersion(execution: Execution) {
  const enabled = useCan()(needs("version.read", execution));
  const path = { process: execution.process, version: execution.version };
  const options = { enabled, staleTime: "static", refetchInterval: false } as const;
  return useRead("/processes/{process}/versions/{version}", { path }, options);
}
