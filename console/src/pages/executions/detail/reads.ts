import { keepPreviousData } from "@tanstack/react-query";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { parseProcess } from "@/process/model";
import { needs, UNFINISHED } from "../execution";
import type { Execution } from "../execution";

/**
 * Return the arguments of a read that scans an execution's whole timeline.
 *
 * After the execution has finished, the read is made once more and then no longer refreshed.
 */
function untilFinished(execution: Execution, enabled: boolean) {
  const isFinished = !UNFINISHED.includes(execution.state);
  const target = { path: { execution: execution.id }, query: { fresh: isFinished || undefined } };
  const staleTime = isFinished ? ("static" as const) : 0;
  return [target, { enabled, staleTime, placeholderData: keepPreviousData }] as const;
}

/** Read an execution's totals by step and by attempt, if the user may. */
export function useSteps(execution: Execution) {
  const enabled = useCan()(needs("execution.timeline", execution));
  return useRead("/executions/{execution}/steps", ...untilFinished(execution, enabled));
}

/** Read the lines of an execution's balance. That of a child execution is part of its parent's. */
export function useBalanceLines(execution: Execution) {
  const { data } = useRead(
    "/executions/{execution}/balance",
    ...untilFinished(execution, !execution.part_of),
  );
  return data?.execution === execution.id ? data.lines : [];
}

/** Count an execution's dead letters, with the rows of its file that its trigger could not read. */
export function useDeadLetterCount(execution: Execution): number {
  const unread = useBalanceLines(execution).find(({ step, rejected }) => !step && rejected);
  return execution.dead_letters + (unread?.rejected ?? 0);
}

export function useWhy(execution: Execution, isWanted: boolean) {
  const enabled = useCan()(needs("execution.explain", execution)) && isWanted;
  return useRead("/executions/{execution}/why", ...untilFinished(execution, enabled));
}

/** Return a process's own file among the files of a version. */
export function processText(files: Record<string, string> | null | undefined, process: string) {
  return Object.entries(files ?? {}).find(
    ([path, content]) => /\.ya?ml$/.test(path) && parseProcess(content).name === process,
  )?.[1];
}

/** Read the version that an execution runs, if the user may. A version never changes. */
export function useVersion(execution: Execution) {
  const enabled = useCan()(needs("version.read", execution));
  const path = { process: execution.process, version: execution.version };
  const options = { enabled, staleTime: "static", refetchInterval: false } as const;
  return useRead("/processes/{process}/versions/{version}", { path }, options);
}
