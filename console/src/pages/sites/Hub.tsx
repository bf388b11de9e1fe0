import { Building2, SearchX } from "lucide-react";
import type { ReactNode } from "react";
import { usePages } from "@/api/paging";
import type { Pages } from "@/api/paging";
import { POLLED } from "@/api/queries";
import { liveHref } from "@/api/site";
import { useCan } from "@/app/session";
import { PARKED } from "@/pages/executions/execution";
import { SearchFilter } from "@/pages/executions/filters";
import { Badge, Card, DataTable, EmptyState, Notice, Select, Stat, Tabs, useUrlState } from "@/ui";
import { formatCount, plural } from "@/ui/format";
import { Paged } from "@/ui/Paged";
import { UpgradeProgress } from "./administration/Upgrade";
import { Count, countColumns, DataAge, DeploymentBadge, HealthBadge, Labels } from "./cells";
import { LinkBadge, NONE, SiteLink, TrustBadge } from "./cells";
import { HubHolds } from "./moves/HubHolds";
import { Orders } from "./Orders";
import { DEPLOYMENT_STATES, LINK_STATES, selectSites, urgency } from "./sites";
import type { Site } from "./sites";
import styles from "./sites.module.css";
import { AlertsTable, ExecutionsTable, UsageTable } from "./tables";
import { OwnOutboxes } from "./Uplink";

const PAGE_SIZE = 50;
const SITE_STATES = [
  { value: "", label: "All states" },
  { value: "attention", label: "Needs attention" },
  ...Object.entries(LINK_STATES).map(([value, { label }]) => ({ value, label })),
];
const EXECUTION_STATES = [
  { value: "", label: "All states" },
  { value: PARKED.join(), label: "Needs an operator" },
  { value: "FAILED", label: "Failed" },
  { value: "PENDING,ASSIGNED,WAITING", label: "In progress" },
  { value: "COMPLETED", label: "Completed" },
];

interface Props {
  sites: Site[];
}

/** Show the totals of a hub's sites, and the lists that span them. */
export function Hub({ sites }: Props) {
  const can = useCan();
  const [tab, setTab] = useUrlState("tab", "sites");
  if (!sites.length) {
    return (
      <Card flush>
        <EmptyState icon={Building2} title="This hub has no sites yet">
          Choose Add site to get a one-time command, and run it at a cluster in another network.
        </EmptyState>
      </Card>
    );
  }
  const reported = [
    { id: "executions", label: "Executions", content: <Executions sites={sites} /> },
    { id: "alerts", label: "Alerts", content: <Alerts sites={sites} /> },
    { id: "usage", label: "Usage", content: <Usage sites={sites} /> },
    { id: "upgrade", label: "Upgrade", content: <UpgradeProgress /> },
  ];
  const outboxes = { id: "outboxes", label: "Hub outboxes", content: <OwnOutboxes /> };
  const label = (
    <>
      Sites <Badge>{formatCount(sites.length)}</Badge>
    </>
  );
  const tabs = [
    { id: "sites", label, content: <SiteTable sites={sites} /> },
    ...(can({ permission: "site.read", anywhere: true }) ? reported : []),
    ...(can({ permission: "queue.list", anywhere: true }) ? [outboxes] : []),
  ];
  return (
    <>
      <HubHolds />
      <Orders sites={sites} />
      <Totals sites={sites} />
      <Tabs label="Across sites" tabs={tabs} value={tab} onChange={setTab} />
    </>
  );
}

/** Sum up the sites. The counts leave out those whose reports are old. */
function Totals({ sites }: Props) {
  const current = sites.filter(({ stale }) => !stale);
  const sum = (count: (site: Site) => number) =>
    current.reduce((total, site) => total + count(site), 0);
  const inState = (state: string) => selectSites(sites, "", state).length;
  const troubled = sites.filter(urgency).length;
  const away = Object.entries(LINK_STATES)
    .filter(([state]) => state !== "connected" && inState(state))
    .map(([state, { label }]) => `${inState(state)} ${label.toLowerCase()}`);
  return (
    <div className="stats">
      <Stat
        label="Connected"
        value={`${inState("connected")} of ${sites.length}`}
        note={away.join(", ") || "All sites"}
        href="/sites"
      />
      <Stat
        label="Need attention"
        value={formatCount(troubled)}
        tone={troubled ? "warning" : undefined}
        note="Offline, unhealthy or blocked"
        href="/sites?state=attention"
      />
      <Stat
        label="Alerts firing"
        value={formatCount(sum((site) => site.alerts_firing))}
        note={`${formatCount(sum((site) => site.alerts_critical))} urgent`}
        href="/sites?tab=alerts"
      />
      <Stat
        label="Running"
        value={formatCount(sum((site) => site.counts.running))}
        note={`${formatCount(sum((site) => site.counts.pending))} pending`}
        href="/sites?tab=executions"
      />
      <Stat
        label="Completed, last hour"
        value={formatCount(sum((site) => site.counts.completed))}
        note={`${formatCount(sum((site) => site.counts.failed))} failed`}
        href="/sites?tab=usage"
      />
    </div>
  );
}

/** Show the worst state among a site's environments. */
function Deployment({ site }: { site: Site }) {
  const states = Object.values(site.deployment_states);
  const order = Object.keys(DEPLOYMENT_STATES);
  const [worst] = states.toSorted((a, b) => order.indexOf(a) - order.indexOf(b));
  return worst ? <DeploymentBadge state={worst} /> : NONE;
}

function SiteTable({ sites }: Props) {
  const mayRead = useCan()({ permission: "site.read", anywhere: true });
  const [search] = useUrlState("q");
  const [state, setState] = useUrlState("state");
  const hasData = (site: Site) => site.report_age_ms !== null;
  return (
    <>
      <div className="filters" role="search">
        <SearchFilter name="q" label="Search" placeholder="Name or label, such as region=eu" />
        <Select label="State" value={state} onChange={setState} options={SITE_STATES} />
      </div>
      <Card flush>
        <div className={styles.dense}>
          <DataTable
            label="Sites"
            rows={selectSites(sites, search, state)}
            rowKey={(site) => site.name}
            columns={[
              {
                header: "Site",
                cell: (site) => (
                  <>
                    <SiteLink name={site.name} />
                    <Labels labels={site.labels} />
                  </>
                ),
              },
              {
                header: "Link, health",
                cell: (site) => (
                  <span className={styles.lines}>
                    <LinkBadge state={site.link.state} />
                    <HealthBadge {...site} />
                  </span>
                ),
              },
              { header: "Software", cell: (site) => site.software || NONE },
              {
                header: "Policy, trust",
                cell: ({ policy_name: policy, trust }) => (
                  <span className={styles.lines}>
                    {policy ?? NONE}
                    {trust !== "unknown" && <TrustBadge trust={trust} />}
                  </span>
                ),
              },
              { header: "Deployment", cell: (site) => <Deployment site={site} /> },
              {
                header: "Reported",
                cell: (site) => <DataAge ms={site.report_age_ms} isStale={site.stale} />,
              },
              {
                header: "Alerts",
                kind: "number",
                cell: (site) =>
                  hasData(site) ? <Count value={site.alerts_firing} tone="warning" /> : NONE,
              },
              ...countColumns<Site>((site) => (hasData(site) ? site.counts : undefined)),
              {
                header: "Actions",
                kind: "actions",
                isHidden: !mayRead,
                cell: ({ name, link }) =>
                  link.state === "connected" && (
                    <a
                      className="button"
                      data-small
                      href={liveHref(name)}
                      aria-label={`View live: ${name}`}
                    >
                      View live
                    </a>
                  ),
              },
            ]}
            empty={
              <EmptyState icon={SearchX} title="No site matches">
                Change the search, or choose another state.
              </EmptyState>
            }
          />
        </div>
      </Card>
    </>
  );
}

interface AcrossProps<Row> extends Props {
  query: Pages<Row>;
  filters?: ReactNode;
  children: (rows: Row[]) => ReactNode;
}

/** Frame a list that spans sites with its filters, and warn if some of its data is old. */
function Across<Row>({ sites, query, filters, children }: AcrossProps<Row>) {
  const [site, setSite] = useUrlState("site");
  const stale = sites.filter(
    (each) =>
      each.stale && each.link.state !== "awaiting_enrolment" && (!site || each.name === site),
  );
  return (
    <>
      <div className="filters">
        <Select
          label="Site"
          value={site}
          onChange={setSite}
          options={[{ value: "", label: "All sites" }, ...sites.map(({ name }) => name)]}
        />
        {filters}
      </div>
      {stale.length > 0 && (
        <Notice tone="warning">
          {stale.length > 1
            ? `${plural(stale.length, "site")} are`
            : `The site ${stale[0]!.name} is`}{" "}
          not reporting. A clock marks the rows that may be out of date.
        </Notice>
      )}
      <Card flush>
        <Paged query={query}>{children}</Paged>
      </Card>
    </>
  );
}

function useTarget(filters: { state?: string } = {}) {
  const [site] = useUrlState("site");
  return { query: { site, limit: PAGE_SIZE, ...filters } };
}

function Executions({ sites }: Props) {
  const [state, setState] = useUrlState("execution_state");
  const query = usePages("/site-executions", useTarget({ state }), POLLED);
  const filters = (
    <>
      <Select label="State" value={state} onChange={setState} options={EXECUTION_STATES} />
      <small>Sites report only recent executions. To search all of them, view a site live.</small>
    </>
  );
  return (
    <Across {...{ sites, query, filters }}>
      {(rows) => <ExecutionsTable isAcross rows={rows} />}
    </Across>
  );
}

function Alerts({ sites }: Props) {
  const query = usePages("/site-alerts", useTarget(), POLLED);
  return <Across {...{ sites, query }}>{(rows) => <AlertsTable isAcross rows={rows} />}</Across>;
}

function Usage({ sites }: Props) {
  const query = usePages("/site-usage", useTarget(), POLLED);
  return <Across {...{ sites, query }}>{(rows) => <UsageTable isAcross rows={rows} />}</Across>;
}
