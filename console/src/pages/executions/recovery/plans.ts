import { useQuery } from "@tanstack/react-query";
import { request } from "@/api/client";
import { READ_ONCE, useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { needs } from "../execution";
import type { Execution } from "../execution";

export type Recovery = "retry" | "edit" | "resume";

export interface RecoveryProps {
  execution: Execution;
  /** Opens another of the dialogs instead. */
  onSwitch: (dialog: Recovery) => void;
  onClose: () => void;
}

/** Return false if an execution has no dead letters, or all are known to be closed. */
export function useHasOpenDeadLetters(execution: Execution): boolean {
  const { id, part_of: parent, dead_letters: count } = execution;
  const enabled = useCan()(needs("deadletter.list", execution)) && count > 0;
  const query = { execution: parent || id, state: "open", limit: 1 };
  const page = useRead("/deadletters", { query }, { enabled }).data;
  return count > 0 && (!page || page.items.length > 0 || Boolean(page.next));
}

/** Return whether an execution has an open failure or dead letters, and a stored input. */
export function useCanRepair(execution: Execution): boolean {
  const { state, repaired, durability } = execution;
  const hasDeadLetters = useHasOpenDeadLetters(execution);
  return ((state === "FAILED" && !repaired) || hasDeadLetters) && durability !== "volatile";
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
