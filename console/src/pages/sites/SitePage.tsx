import { Boxes, MonitorPlay } from "lucide-react";
import type { ReactNode } from "react";
import { Link, useParams } from "wouter";
import type { Schema } from "@/api/client";
import { POLLED, useRead } from "@/api/queries";
import { liveHref } from "@/api/site";
import { useCan } from "@/app/session";
import { BackupButton, LastBackup } from "@/pages/backups/LastBackup";
import { DrainButton } from "@/pages/cluster/DrainButton";
import { sentence } from "@/pages/executions/execution";
import {
  Badge,
  Card,
  DataTable,
  EmptyState,
  Loaded,
  Notice,
  Page,
  Stat,
  Tabs,
  useUrlState,
} from "@/ui";
import { formatBytes, formatCount, formatRelative, plural } from "@/ui/format";
import { AtSite } from "./administration/AtSite";
import { Doctor } from "./administration/Doctor";
import { heldAt, HeldTriggers } from "./administration/HeldTriggers";
import { NodeLog } from "./administration/NodeLog";
import { Finalization, UpgradeProgress } from "./administration/Upgrade";
import { LinkCard, PolicyCard } from "./cards";
import { ActualVersion, DataAge, DesiredVersion, HealthBadge } from "./cells";
import { Labels, LinkBadge, NONE, ProcessStateBadge } from "./cells";
import { LabelsButton, NewTokenButton, RemoveButton } from "./controls";
import { DroppedSites } from "./moves/DroppedSites";
import { HubHolds } from "./moves/HubHolds";
import { Orders } from "./Orders";
import { LINK_STATES } from "./sites";
import styles from "./sites.module.css";
import { AlertsTable, ExecutionsTable, OutboxTable, UsageTable } from "./tables";

interface Props {
  site: Schema<"SiteShape">;
}

export default function SitePage() {
  const { name } = useParams<{ name: string }>();
  const query = useRead("/sites/{name}", { path: { name } }, POLLED);
  const site = query.data;
  return (
    <Page
      title={name}
      parent={{ label: "Sites", href: "/sites" }}
      status={
        site && (
          <>
            <LinkBadge state={site.link.state} />
            <HealthBadge health={site.health} />
          </>
        )
      }
      description={site && <Labels labels={site.labels} />}
      actions={site && <Actions site={site} />}
    >
      <Loaded query={query}>
        {(site) => (
          <>
            <LinkNotice site={site} />
            <HubHolds site={site.name} />
            {site.deployments.map((deployment) => (
              <HeldTriggers
                key={deployment.environment}
                environment={deployment.environment}
                places={heldAt([{ ...deployment, site: site.name }])}
              />
            ))}
            <Orders sites={[site]} />
            <DroppedSites rows={site.dropped} />
            {site.report_age_ms !== null && <Figures site={site} />}
            {site.link.state !== "awaiting_enrolment" && (
              <div className={`columns ${styles.cards}`}>
                <LinkCard link={site.link} peer="Site" />
                {site.policy && <PolicyCard policy={site.policy} trust={site.trust} />}
              </div>
            )}
            <Details site={site} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Actions({ site }: Props) {
  return (
    <>
      <RemoveButton site={site} />
      <NewTokenButton site={site} />
      <LabelsButton site={site} />
      {site.link.state === "connected" && (
        <a className="button" data-variant="primary" href={liveHref(site.name)}>
          <MonitorPlay size={15} aria-hidden />
          View live
        </a>
      )}
    </>
  );
}

function LinkNotice({ site: { link, stale, report_age_ms: ageMs } }: Props) {
  const { title, advice, tone } = LINK_STATES[link.state];
  const age = ageMs !== null && `This page shows its last report, from ${formatRelative(-ageMs)}.`;
  if (tone === "success") {
    if (link.refusal) {
      return (
        <Notice tone="danger" title="A copy of this site is dialling the hub">
          The hub refuses the copy. Stop it, or run <code>molecule site disconnect</code> there.
        </Notice>
      );
    }
    return (
      stale &&
      age && (
        <Notice tone="warning" title="This site has stopped reporting">
          {age}
        </Notice>
      )
    );
  }
  return (
    <Notice tone={tone === "neutral" ? "info" : tone} title={title}>
      {[link.reason && sentence(link.reason), advice, age].filter(Boolean).join(" ")}
    </Notice>
  );
}

function Figures({ site }: Props) {
  const { counts } = site;
  return (
    <div className="stats">
      <Stat
        label="Running"
        value={formatCount(counts.running)}
        note={`${formatCount(counts.pending)} pending`}
      />
      <Stat
        label="Parked"
        value={formatCount(counts.parked)}
        tone={counts.parked ? "warning" : undefined}
        note="Waiting for an operator"
      />
      <Stat label="Completed" value={formatCount(counts.completed)} note="Last hour" />
      <Stat
        label="Failed"
        value={formatCount(counts.failed)}
        tone={counts.failed ? "danger" : undefined}
        note="Last hour"
      />
      <Stat
        label="Nodes up"
        value={`${site.nodes_up} of ${site.nodes_total}`}
        note={
          <>
            Reported <DataAge ms={site.report_age_ms} isStale={site.stale} />
          </>
        }
      />
    </div>
  );
}

function Details({ site }: Props) {
  const [selected, select] = useUrlState("tab", "deployments");
  const { name, stale, report_age_ms: ageMs, processes_omitted: omitted } = site;
  const usage = site.processes.map((row) => ({
    ...row,
    site: name,
    stale,
    report_age_ms: ageMs ?? 0,
  }));
  const tab = (id: string, title: string, count: number, table: ReactNode) => ({
    id,
    label: (
      <>
        {title} {count > 0 && <Badge>{formatCount(count)}</Badge>}
      </>
    ),
    content: <Card flush>{table}</Card>,
  });
  const reported = [
    tab("executions", "Recent executions", 0, <ExecutionsTable rows={site.executions} />),
    tab("alerts", "Alerts", site.alerts.length, <AlertsTable rows={site.alerts} />),
    tab(
      "usage",
      "Usage",
      0,
      <>
        <UsageTable rows={usage} />
        {omitted > 0 && (
          <p className="card-body muted">
            The report omits {plural(omitted, "more process", "more processes")}.
          </p>
        )}
      </>,
    ),
    tab("outboxes", "Outboxes", site.outboxes.length, <OutboxTable rows={site.outboxes} />),
    tab(
      "nodes",
      "Nodes",
      site.nodes.length,
      <AtSite site={site}>
        <Nodes site={site} />
      </AtSite>,
    ),
    {
      id: "doctor",
      label: "Doctor",
      content: (
        <AtSite site={site} permission="node.checkup">
          <Doctor site={site} />
        </AtSite>
      ),
    },
    {
      id: "logs",
      label: "Node logs",
      content: (
        <AtSite site={site} permission="node.log">
          <NodeLog site={site} />
        </AtSite>
      ),
    },
    {
      id: "backup",
      label: "Backup",
      content: (
        <AtSite site={site} permission="backup.read">
          <LastBackup site={name} />
          <div>
            <BackupButton site={name} />
          </div>
        </AtSite>
      ),
    },
    {
      id: "upgrade",
      label: "Upgrade",
      content: (
        <>
          <AtSite site={site} permission="upgrade.read">
            <Finalization site={name} />
          </AtSite>
          <UpgradeProgress site={name} />
        </>
      ),
    },
  ];
  const tabs = [
    tab("deployments", "Deployments", 0, <Deployments site={site} />),
    ...(ageMs === null ? [] : reported),
  ];
  return <Tabs label="Site details" tabs={tabs} value={selected} onChange={select} />;
}

function Deployments({ site }: Props) {
  const can = useCan();
  const rows = site.deployments.flatMap(({ processes, ...deployment }) =>
    processes.map((process) => ({
      ...deployment,
      ...process,
      state: process.state || deployment.state,
    })),
  );
  return (
    <DataTable
      label="Deployments"
      rows={rows}
      rowKey={(row) => `${row.environment}/${row.process}`}
      columns={[
        {
          header: "Environment",
          cell: ({ environment }) =>
            can({ permission: "environment.read", environment }) ? (
              <Link href={`/environments/${environment}`}>{environment}</Link>
            ) : (
              environment
            ),
        },
        { header: "Process", cell: (row) => row.process },
        { header: "Desired version", cell: (row) => <DesiredVersion {...row} /> },
        {
          header: "Actual version",
          cell: (row) => <ActualVersion {...row} isKnown={row.age_ms !== null} />,
        },
        {
          header: "Rollout",
          cell: (row) => (
            <>
              <ProcessStateBadge state={row.state} />{" "}
              {row.state !== "deployed" && <code>{row.error_code}</code>}
            </>
          ),
        },
      ]}
      empty={
        <EmptyState icon={Boxes} title="The hub deploys nothing to this site">
          Open an environment, and attach it to this site by name or by label.
        </EmptyState>
      }
    />
  );
}

function Nodes({ site }: Props) {
  return (
    <DataTable
      label="Nodes"
      rows={site.nodes}
      rowKey={(node) => node.id}
      empty={null}
      columns={[
        { header: "Node", cell: (node) => node.id },
        {
          header: "Role",
          cell: (node) => (node.leader ? "Leader" : node.voter ? "Voter" : "Worker node"),
        },
        {
          header: site.stale ? "Last known state" : "State",
          cell: ({ up, draining }) => (
            <Badge
              tone={site.stale ? "neutral" : !up ? "danger" : draining ? "warning" : "success"}
            >
              {!up ? "Down" : draining ? "Draining" : "Up"}
            </Badge>
          ),
        },
        { header: "Software", cell: (node) => node.software || NONE },
        {
          header: "Free disk",
          kind: "number",
          cell: (node) =>
            node.disk_total_bytes
              ? `${formatBytes(node.disk_free_bytes)} of ${formatBytes(node.disk_total_bytes)}`
              : NONE,
        },
        {
          header: "Actions",
          kind: "actions",
          isHidden: site.link.state !== "connected",
          cell: (node) => <DrainButton node={node} site={site.name} />,
        },
      ]}
    />
  );
}
