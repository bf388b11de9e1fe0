import { useParams } from "wouter";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { Badge, Card, DataTable, Facts, Loaded, Page, Time } from "@/ui";
import type { Tone } from "@/ui";
import { capitalize, formatDuration, plural } from "@/ui/format";
import { Verdict } from "@/ui/Verdict";
import { ExecutionLink } from "../executions/cells";
import { describeCause, destinations, headline } from "./failover";
import type { Report } from "./failover";
import { LostTiles, NodeFrame, Tiles } from "./NodeCard";
import { NodeMap } from "./NodeMap";
import { Timeline } from "./Timeline";
import { useReport } from "./useReport";

const OUTCOMES: Record<string, [string, Tone]> = {
  PENDING: ["Queued for another node", "neutral"],
  IN_DOUBT: ["In doubt", "warning"],
  HELD: ["Held for its node", "warning"],
  FAILED: ["Failed", "danger"],
};

export default function ReportPage() {
  const { id = "" } = useParams();
  const can = useCan();
  const query = useReport(id);
  const enabled = can({ permission: "cluster.read", anywhere: true });
  const cluster = useRead("/cluster", {}, { enabled }).data;
  return (
    <Page title={`Failover report ${id}`} parent={{ label: "Cluster", href: "/cluster" }}>
      <Loaded query={query}>
        {(report) => (
          <>
            <section className="card">
              <Verdict
                tone="warning"
                title={headline(report)}
                text={<Time ms={report.at_ms} exact />}
              />
              {report.moved > 0 && <Diagram report={report} />}
              <Timeline report={report} cluster={cluster} />
            </section>
            <Evidence report={report} />
            {report.moved > 0 && <MovedExecutions report={report} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Diagram({ report }: { report: Report }) {
  const moved = destinations(report);
  const lost = (
    <NodeFrame id={report.node} look="lost" subtitle={`Ran ${plural(report.moved, "execution")}`}>
      <LostTiles report={report} />
    </NodeFrame>
  );
  const others = [...moved]
    .filter(([id]) => id !== report.node)
    .map(([id, count]) => {
      const tiles = report.executions
        .filter(({ resumed_on: node }) => node === id)
        .map(({ execution, process }) => ({ id: execution, process, kind: "resumed" as const }));
      const card = (
        <NodeFrame id={id} look="normal" subtitle={`Resumed ${plural(count, "execution")}`}>
          <Tiles tiles={tiles} total={count} />
        </NodeFrame>
      );
      return { id, card };
    });
  const nodes = [{ id: report.node, card: lost }, ...others];
  return <NodeMap nodes={nodes} failover={{ lost: report.node, moved }} />;
}

function Evidence({ report }: { report: Report }) {
  return (
    <Card title="Evidence">
      <Facts
        items={{
          Cause: describeCause(report),
          Details: capitalize(report.evidence),
          "Up before the loss": formatDuration(report.at_ms - report.registered_at_ms),
          "Raft log index": report.index,
          "Steps repeated": report.steps_repeated,
          "Stale writes rejected": report.late_words_refused,
        }}
      />
    </Card>
  );
}

function MovedExecutions({ report }: { report: Report }) {
  return (
    <Card title={`Executions that were on ${report.node}`} flush>
      <DataTable
        label="Moved executions"
        rows={report.executions}
        rowKey={({ execution }) => execution}
        empty={null}
        columns={[
          {
            header: "Execution",
            cell: ({ execution }) => <ExecutionLink id={execution} />,
          },
          { header: "Process", cell: (row) => row.process },
          { header: "Environment", cell: (row) => row.environment },
          {
            header: "Outcome",
            cell: ({ became, resumed_on: node }) => {
              if (node && became === "PENDING") return <Badge tone="success">Resumed</Badge>;
              const [label, tone] = OUTCOMES[became] ?? [capitalize(became.toLowerCase())];
              return <Badge tone={tone}>{label}</Badge>;
            },
          },
          { header: "Resumed on", cell: (row) => row.resumed_on || "–" },
          {
            header: "After",
            kind: "number",
            cell: ({ resumed_at_ms: ms }) => (ms ? formatDuration(ms - report.at_ms) : "–"),
          },
        ]}
      />
    </Card>
  );
}
