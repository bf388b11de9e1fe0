import { lazy, Suspense } from "react";
import { useIsEmptyCluster } from "@/app/emptyCluster";
import { useCan } from "@/app/session";
import { ErrorNotice, Loading, Page, useNow } from "@/ui";
import { Activity } from "./Activity";
import { AttentionList } from "./AttentionList";
import { Nodes } from "./Nodes";
import { useSources } from "./useSources";

const FirstSteps = lazy(() => import("./FirstSteps"));
const SitesSummary = lazy(() => import("../sites/SitesSummary"));

export default function OverviewPage() {
  const can = useCan();
  const { sources, isLoading, failed } = useSources(useNow());
  const { isEmpty } = useIsEmptyCluster();
  return (
    <Page title="Overview">
      <ErrorNotice error={failed?.error ?? null} retry={failed?.refetch} />
      <Suspense>{isEmpty && <FirstSteps />}</Suspense>
      {isLoading ? <Loading /> : <AttentionList sources={sources} isComplete={!failed} />}
      <Suspense>{can({ permission: "site.list", anywhere: true }) && <SitesSummary />}</Suspense>
      {!isEmpty && can({ permission: "execution.list", anywhere: true }) && <Activity />}
      {sources.cluster && <Nodes cluster={sources.cluster} />}
    </Page>
  );
}
