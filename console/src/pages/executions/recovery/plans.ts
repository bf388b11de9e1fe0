import { useQuery } from "@tanstack/react-query";
import { request } from "@/api/client";
import { READ_ONCE, useRead } from "@/api/queries";
import type { Execution } from "../execution";

export type Recovery = "retry" | "edit" | "resume";

export interface RecoveryProps {
  execution: Execution;
  /** Opens another of the dialogs instead. */
  onSwitch: (dialog: Recovery) => void;
  onClose: () => void;
}

/** Return whether an execution has an open failure or dead letters, and a stored input. */
export function canRepair({ state, repaired, dead_letters, durability }: Execution): boolean {
  return ((state === "FAILED" && !repaired) || dead_letters > 0) && durability !== "volatile";
}

/** Read the `once` steps that a retry would repeat. */
export function useRepeats({ id }: Execution) {
  return useRead("/executions/{execution}/repeats", { path: { execution: id } }, READ_ONCE);
}

export function useResumePlan({ id, state }: Execution, overwrite?: boolean) {
  const target = { path: { execution: id }, body: { plan: true, overwrite } };
  return useQuery({
    queryKey: ["resume-plan", id, overwrite],
    queryFn: () => request("post", "/executions/{execution}/resume", target),
    enabled: state === "FAILED",
    ...READ_ONCE,
  });
}

export function useEditPlan({ id }: Execution) {
  const target = { path: { execution: id }, body: { plan: true, documents: {} } };
  return useQuery({
    queryKey: ["edit-plan", id],
    queryFn: () => request("post", "/executions/{execution}/retry-edited", target),
    ...READ_ONCE,
  });
}
