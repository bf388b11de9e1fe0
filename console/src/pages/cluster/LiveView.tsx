import { X } from "lucide-react";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { IconButton, LinkButton, useUrlState } from "@/ui";
import { Verdict } from "@/ui/Verdict";
import { destinations, featuredReport, headline } from "./failover";
import type { Report } from "./failover";
import { clusterHealth } from "./health";
import type { Cluster } from "./health";
import { Legend, NodeCard } from "./NodeCard";
import { NodeMap } from "./NodeMap";
import { Timeline } from "./Timeline";
import { useReport } from "./useReport";

const RUNNING_MAX = 200;

/** Show the nodes and their work, and the latest failover for as long as it is relevant. */
export function LiveView({ cluster, reports }: { cluster: Cluster; reports: Report[] }) {
  const can = useCan();
  const [dismissed, dismiss] = useUrlState("dismissed");
  const featured = featuredReport(reports, cluster, cluster.time_ms)?.id ?? "";
  const isFeatured =
    featured !== "" &&
    featured !== dismissed &&
    can({ permission: "postmortem.read", anywhere: true });
  const { data } = useReport(featured, isFeatured);
  const report = isFeatured ? data : undefined;
  const running = useRead(
    "/executions",
    { query: { state: "ASSIGNED", limit: RUNNING_MAX } },
    { enabled: can({ permission: "execution.list", anywhere: true }) },
  );
  const health = clusterHealth(cluster);
  const hasLeader = Boolean(cluster.leader);
  return (
    <section className="card" aria-label="Nodes">
      {report && hasLeader ? (
        <Verdict
          tone={health.tone === "success" ? "success" : "warning"}
          title={headline(report)}
          text={`${health.title}. ${health.text}`}
        >
          <LinkButton href={`/cluster/reports/${encodeURIComponent(report.id)}`}>
            Failover report
          </LinkButton>
          <IconButton icon={X} label="Hide this failover" onClick={() => dismiss(report.id)} />
        </Verdict>
      ) : (
        <Verdict {...health} />
      )}
      <NodeMap
        failover={report?.moved ? { lost: report.node, moved: destinations(report) } : undefined}
        nodes={cluster.nodes.map((node) => ({
          id: node.id,
          card: <NodeCard {...{ node, cluster, report }} running={running.data?.items ?? []} />,
        }))}
      />
      <Legend hasFailover={Boolean(report?.moved)} />
      {report && <Timeline report={report} cluster={cluster} />}
    </section>
  );
}
