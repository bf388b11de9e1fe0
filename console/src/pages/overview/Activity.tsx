import { keepPreviousData } from "@tanstack/react-query";
import { Workflow } from "lucide-react";
import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { Card, DataTable, EmptyState, Loaded, Select, Stat, useUrlState } from "@/ui";
import { formatCount } from "@/ui/format";
import { ProcessLink } from "@/ui/ProcessLink";
import { siteList } from "@/ui/siteNames";
import { ActivityChart, finished } from "./ActivityChart";
import styles from "./Overview.module.css";

const WINDOWS = [
  { value: "1h", label: "Last hour" },
  { value: "6h", label: "Last 6 hours" },
  { value: "24h", label: "Last 24 hours" },
  { value: "7d", label: "Last 7 days" },
  { value: "30d", label: "Last 30 days" },
];
const PROCESSES_MAX = 5;

/** Show the key figures, the chart and the busiest processes of the chosen period. */
export function Activity() {
  const [chosen, setPeriod] = useUrlState("period", "24h");
  const period = WINDOWS.find(({ value }) => value === chosen) ?? WINDOWS[2]!;
  const query = useRead(
    "/activity",
    { query: { window: period.value } },
    { placeholderData: keepPreviousData },
  );
  const select = (
    <Select hideLabel label="Period" value={period.value} onChange={setPeriod} options={WINDOWS} />
  );
  return (
    <Loaded query={query}>
      {(activity) => (
        <>
          <Figures activity={activity} period={period.label} />
          <div className={styles.activity}>
            <Card title="Finished executions" actions={select}>
              <ActivityChart activity={activity} />
            </Card>
            <Card title="Busiest processes" flush>
              <Busiest processes={activity.processes.slice(0, PROCESSES_MAX)} />
            </Card>
          </div>
        </>
      )}
    </Loaded>
  );
}

interface FiguresProps {
  activity: Schema<"Activity">;
  period: string;
}

function Figures({ activity, period }: FiguresProps) {
  const counts = activity.unfinished;
  const omitted = (activity.unfinished_omits ?? []).map((site) => ({ site }));
  const judged = activity.completed + activity.failed;
  // Round down, so that a failure never shows as 100%.
  const rate = judged ? `${Math.floor((1000 * activity.completed) / judged) / 10}%` : "–";
  const current = [
    ["ASSIGNED", "Running", "On a node now"],
    ["PENDING", "Pending", "Accepted, not yet running"],
    ["WAITING", "Waiting", "For a time, signal or person"],
  ] as const;
  return (
    <div className="stats">
      <Stat
        label="Finished"
        value={formatCount(finished(activity))}
        note={period}
        href="/executions"
      />
      <Stat
        label="Ran to the end"
        value={rate}
        note={`${formatCount(activity.failed)} failed${activity.failed ? ", retried or not" : "; dead letters not counted"}`}
        href="/failures"
      />
      {counts &&
        current.map(([state, label, note]) => (
          <Stat
            key={state}
            label={label}
            note={omitted.length ? `Without ${siteList(omitted)}` : note}
            value={formatCount(counts[state] ?? 0)}
            href={`/executions?state=${state}`}
          />
        ))}
    </div>
  );
}

function Busiest({ processes }: { processes: Schema<"ProcessActivity">[] }) {
  const link = (
    { environment, process }: (typeof processes)[number],
    state: string,
    count: number,
  ) =>
    count ? (
      <Link href={`/executions?${new URLSearchParams({ environment, process, state })}`}>
        {formatCount(count)}
      </Link>
    ) : (
      <span className="muted">0</span>
    );
  return (
    <DataTable
      label="Busiest processes"
      rows={processes}
      rowKey={({ environment, process }) => `${environment}/${process}`}
      columns={[
        { header: "Process", cell: (row) => <ProcessLink {...row} /> },
        {
          header: "Completed",
          kind: "number",
          cell: (row) => link(row, "COMPLETED", row.completed),
        },
        { header: "Failed", kind: "number", cell: (row) => link(row, "FAILED", row.failed) },
      ]}
      empty={
        <EmptyState icon={Workflow} title="Nothing finished in this period">
          Run a process, or choose a longer period.
        </EmptyState>
      }
    />
  );
}
