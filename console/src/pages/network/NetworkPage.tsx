import { Radar, Route, ShieldCheck } from "lucide-react";
import { Link } from "wouter";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { ProcessLinks } from "@/pages/connections/dependencies";
import { sentence } from "@/pages/executions/execution";
import { Badge, Button, Card, DataTable, EmptyState, ErrorNotice, Loaded, Notice } from "@/ui";
import { Page, Tabs, Time, toast, useNow, useUrlState } from "@/ui";
import type { Column } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import { formatAddress, formatCount, plural } from "@/ui/format";
import { DestinationDialog, NodeResults, StatusBadge, STATUSES } from "./probes";
import type { Destination } from "./probes";

type Report = Schema<"NetworkReport">;
type Listener = NonNullable<Report["listeners"]>[number];
type Use = Report["run_time"][number] | Listener | Destination;

const POLL_MS = 30_000;
const EXPIRY_WARNING_MS = 14 * 86_400_000;
const CERTIFICATE_KINDS = { server: "Server", client: "Client", ca: "CA file" };
const CONNECTION: Column<Use> = {
  header: "Connection",
  cell: ({ environment, connection }) => (
    <Link href={`/connections/${environment}/${connection}`}>{connection}</Link>
  ),
};
const ENVIRONMENT: Column<Use> = { header: "Environment", cell: (row) => row.environment };
const USED_BY: Column<Use> = {
  header: "Used by",
  cell: ({ environment, processes, routes }) =>
    routes.length && !processes.length ? (
      "Notifications"
    ) : (
      <ProcessLinks uses={processes.map(({ process }) => ({ environment, process }))} />
    ),
};

function keyOf({ environment, connection, host, port }: Destination): string {
  return `${environment}/${connection}/${formatAddress(host, port)}`;
}

export default function NetworkPage() {
  const [environment] = useUrlState("environment");
  const [tab, setTab] = useUrlState("tab", "destinations");
  const query = useRead("/network", { query: { environment } }, { refetchInterval: POLL_MS });
  const probe = useAction(async () => {
    const { items } = await request("post", "/network/probe", { body: { environment } });
    const failed = items.filter(({ status }) => status === "failed").length;
    const text = `Probed ${plural(items.length, "destination")}, and ${failed || "none"} failed.`;
    toast(text, failed ? "danger" : undefined);
  });
  return (
    <Page
      title="Network"
      description="The hosts, ports and certificates that deployed processes need, as each node sees them."
      actions={
        <Button
          variant="primary"
          icon={Radar}
          need={{ permission: "connection.test", environment, anywhere: true }}
          tooltip="Check DNS, TCP and TLS from every node, without logging in"
          busy={probe.isPending}
          onClick={() => probe.mutate()}
        >
          Probe now
        </Button>
      }
    >
      <div className="filters">
        <EnvironmentFilter />
      </div>
      <ErrorNotice error={probe.error} />
      <Loaded query={query}>
        {(report) => (
          <>
            {report.warnings.map((warning) => (
              <Notice key={warning}>{sentence(warning)}</Notice>
            ))}
            <Tabs
              label="Dependencies"
              value={tab}
              onChange={setTab}
              tabs={[
                {
                  id: "destinations",
                  label: (
                    <>
                      Destinations <Badge>{formatCount(report.items.length)}</Badge>
                    </>
                  ),
                  content: <Destinations report={report} />,
                },
                {
                  id: "certificates",
                  label: "Certificates",
                  content: <Certificates report={report} />,
                },
              ]}
            />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Destinations({ report }: { report: Report }) {
  const [opened, open] = useUrlState("destination");
  const rank = ({ status }: Destination) => Object.keys(STATUSES).indexOf(status);
  const destination = report.items.find((each) => keyOf(each) === opened);
  return (
    <>
      <Card flush>
        <DataTable<Destination>
          label="Destinations"
          rows={report.items.toSorted((a, b) => rank(a) - rank(b))}
          rowKey={keyOf}
          columns={[
            {
              header: "Destination",
              cell: ({ host, port, tls }) => (
                <span className="truncate">
                  <code>{formatAddress(host, port)}</code>{" "}
                  <small>{tls === "off" ? "no TLS" : "TLS"}</small>
                </span>
              ),
            },
            CONNECTION,
            ENVIRONMENT,
            USED_BY,
            { header: "State", cell: (row) => <StatusBadge status={row.status} /> },
            { header: "From each node", cell: (row) => <NodeResults probes={row.probes} /> },
            {
              header: "Probed",
              cell: (row) => (
                <Time ms={Math.max(0, ...row.probes.map((each) => each.probed_at_ms ?? 0))} />
              ),
            },
            {
              header: "Actions",
              kind: "actions",
              cell: (row) => (
                <Button small onClick={() => open(keyOf(row))}>
                  Details
                </Button>
              ),
            },
          ]}
          empty={
            <EmptyState icon={Route} title="No deployed process uses the network">
              The host of a connection appears here once a process that uses it is deployed.
            </EmptyState>
          }
        />
      </Card>
      {report.run_time.length > 0 && (
        <Card flush title="Known only at run time">
          <DataTable<Report["run_time"][number]>
            label="Destinations that are known only at run time"
            rows={report.run_time}
            rowKey={(row) => `${row.environment}/${row.connection}/${row.description}`}
            empty={null}
            columns={[
              CONNECTION,
              ENVIRONMENT,
              USED_BY,
              { header: "Also connects to", cell: (row) => sentence(row.description) },
            ]}
          />
        </Card>
      )}
      {!!report.listeners?.length && (
        <Card flush title="Listeners (inbound)">
          <DataTable<Listener>
            label="Addresses that triggers listen on"
            rows={report.listeners}
            rowKey={(row) => `${row.environment}/${row.connection}/${row.port}`}
            empty={null}
            columns={[
              CONNECTION,
              ENVIRONMENT,
              USED_BY,
              {
                header: "Listens on",
                cell: (row) => <code>{formatAddress(row.host, row.port)}</code>,
              },
            ]}
          />
        </Card>
      )}
      <small>
        To turn this list into firewall rules or a Kubernetes NetworkPolicy, run{" "}
        <code>molecule network export</code>.
      </small>
      {destination && <DestinationDialog destination={destination} onClose={() => open("")} />}
    </>
  );
}

function Expiry({ ms }: { ms: number | null | undefined }) {
  const leftMs = (ms ?? Infinity) - useNow();
  return (
    <>
      <Time ms={ms} />{" "}
      {leftMs < EXPIRY_WARNING_MS && (
        <Badge tone={leftMs < 0 ? "danger" : "warning"}>{leftMs < 0 ? "Expired" : "Soon"}</Badge>
      )}
    </>
  );
}

function Certificates({ report }: { report: Report }) {
  const rows = report.items
    .flatMap((item) => item.certificates.map((certificate) => ({ ...item, ...certificate })))
    .sort((a, b) => (a.expires_at_ms ?? 0) - (b.expires_at_ms ?? 0));
  return (
    <Card flush>
      <DataTable<(typeof rows)[number]>
        label="Certificates"
        rows={rows}
        rowKey={(row) => `${keyOf(row)}/${row.kind}`}
        columns={[
          { header: "Source", cell: (row) => <code>{row.source}</code> },
          { header: "Kind", cell: (row) => CERTIFICATE_KINDS[row.kind] },
          CONNECTION,
          ENVIRONMENT,
          { header: "Subject", cell: (row) => (row.error ? sentence(row.error) : row.subject) },
          { header: "Issuer", cell: (row) => row.issuer },
          { header: "Expires", cell: (row) => <Expiry ms={row.expires_at_ms} /> },
        ]}
        empty={
          <EmptyState icon={ShieldCheck} title="No certificate is known">
            The certificates of a connection that uses TLS appear here after a probe.
          </EmptyState>
        }
      />
    </Card>
  );
}
