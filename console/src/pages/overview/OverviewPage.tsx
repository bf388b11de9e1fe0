import { lazy, Suspense } from "react";
import { useRead } from "@/api/queries";
import { useIsEmptyCluster } from "@/app/emptyCluster";
import { useCan } from "@/app/session";
import { ErrorNotice, Loading, Page } from "@/ui";
import { Verdict } from "@/ui/Verdict";
import { clusterHealth } from "../cluster/health";
import { Activity } from "./Activity";
import { AttentionList } from "./AttentionList";
import { Nodes } from "./Nodes";
import { useAttention } from "./useAttention";

const FirstSteps = lazy(() => import("./FirstSteps"));
const SitesSummary = lazy(() => import("../sites/SitesSummary"));

const TONES = { well: "success", problem: "warning", urgent: "danger" } as const;

export default function OverviewPage() {
  const can = useCan();
  const given = (permission: string) => can({ permission, anywhere: true });
  const { data: attention, error, refetch } = useAttention();
  const cluster = useRead("/cluster", {}, { enabled: given("cluster.read") }).data;
  const { isEmpty } = useIsEmptyCluster();
  const health = cluster && clusterHealth(cluster);
  const scope = attention?.is_limited ? "This covers what your roles let you see." : "";
  return (
    <Page title="Overview">
      <ErrorNotice error={error} retry={refetch} />
      <Suspense>{isEmpty && <FirstSteps />}</Suspense>
      {attention ? (
        <section className="card" aria-label="Needs attention">
          {error ? (
            <Verdict tone="warning" title="The state is unknown" text="The last check failed." />
          ) : (
            <Verdict
              tone={TONES[attention.verdict]}
              title={attention.summary}
              text={health ? `${health.title}. ${health.text} ${scope}` : scope}
            />
          )}
          <AttentionList items={attention.items} />
        </section>
      ) : (
        !error && <Loading />
      )}
      <Suspense>{given("site.list") && <SitesSummary />}</Suspense>
      {!isEmpty && given("execution.list") && <Activity />}
      {cluster && <Nodes cluster={cluster} />}
    </Page>
  );
}
