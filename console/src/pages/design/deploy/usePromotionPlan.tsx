import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { request } from "@/api/client";
import type { Deployment } from "@/pages/environments/stages";
import { Notice } from "@/ui";
import { reportOf, useMerge } from "./useMerge";

/** Preview a promotion's conflicts, kept changes and tests. `body` belongs in its request. */
export function usePromotionPlan(source: Deployment, target = "", replaced?: string) {
  const { process, version } = source;
  const merge = useMerge(target);
  const body = {
    from_environment: source.environment,
    environment: target,
    version,
    ...merge.body,
  };
  const planning = useQuery({
    queryKey: ["promotion plan", process, body, replaced],
    queryFn: ({ signal }) =>
      request("post", "/processes/{process}/promote", {
        path: { process },
        body: { ...body, plan: true },
        signal,
      }),
    enabled: Boolean(target),
    placeholderData: keepPreviousData,
    refetchOnWindowFocus: false,
    refetchInterval: false,
    gcTime: 0,
  });
  const plan = planning.data?.environment === target ? planning.data : undefined;
  const hasConflicts = Boolean(plan?.conflicts?.length);
  const failures = plan?.failing_tests ?? [];
  // A warning about a possible wrong result ends with its code.
  const risks = plan?.warnings.filter((each) => /\[\w+\]$/.test(each)) ?? [];
  return {
    change: {
      candidate: { environment: target, from_environment: source.environment, ...merge.body },
      subjects:
        replaced && !planning.isLoading && !planning.isPlaceholderData && !hasConflicts
          ? [{ process, version }]
          : [],
    },
    body: { ...merge.body, saved_tests: plan?.has_tests || undefined },
    replaces: Boolean(plan?.replaced),
    isTriggerOn: Boolean(plan?.trigger_on),
    hasTests: Boolean(plan?.has_tests),
    isBlocked: planning.isLoading || planning.isPlaceholderData || hasConflicts,
    withoutShownWarnings: <T extends { warnings: string[] }>(result: T): T => ({
      ...result,
      warnings: result.warnings.filter((each) => !(plan?.kept?.length && each.startsWith("kept "))),
    }),
    notice: (
      <>
        {merge.show(reportOf(planning.error) ?? plan)}
        {risks.length > 0 && (
          <Notice tone="warning" title="You can promote, but check these first">
            {risks.join("\n")}
          </Notice>
        )}
        {failures.length > 0 && (
          <Notice tone="danger" title="Saved tests fail with this version">
            {failures.join("\n")}
          </Notice>
        )}
        {plan?.has_tests && !hasConflicts && !failures.length && (
          <Notice tone="success">The saved tests pass.</Notice>
        )}
        {Boolean(plan?.kept?.length) && (
          <p className="muted">The comparison below is made before the kept changes are added.</p>
        )}
      </>
    ),
  };
}
