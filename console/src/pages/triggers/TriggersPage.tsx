import { CalendarClock, SearchX, Zap } from "lucide-react";
import { useRead } from "@/api/queries";
import { SiteStates } from "@/pages/sites/places";
import { Badge, Card, DataTable, EmptyState, Loaded, Page, Tabs } from "@/ui";
import { TextField, Time, useUrlState } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import { formatCount, plural } from "@/ui/format";
import { ProcessLink } from "@/ui/ProcessLink";
import { RefusedInputLink } from "./RefusedInputLink";
import { LastDuplicate } from "./SkippedInput";
import { TriggerAction, TriggerActions } from "./TriggerActions";
import { describeSchedule, describeState, upcoming } from "./triggers";
import type { Trigger } from "./triggers";
import { ListenerAddress } from "./webhook/DeployedWebhook";

/** No event announces a change of a trigger's health, because the log does not record it. */
const HEALTH_POLL_MS = 3_000;
/** A longer list is polled less often, so that an open page costs the node the same. */
const POLL_MS_PER_TRIGGER = 6;
const TABS = [
  { id: "status", label: "Status", Table: StatusTable },
  { id: "schedules", label: "Upcoming schedules", Table: ScheduleTable },
];

export default function TriggersPage() {
  const [environment] = useUrlState("environment");
  const [tab, setTab] = useUrlState("tab", "status");
  const [search, setSearch] = useUrlState("q");
  const query = useRead(
    "/triggers",
    { query: { environment } },
    {
      refetchInterval: ({ state }) =>
        Math.max(HEALTH_POLL_MS, POLL_MS_PER_TRIGGER * (state.data?.items.length ?? 0)),
    },
  );
  const tabs = TABS.map(({ id, label, Table }) => ({
    id,
    label,
    content: (
      <Card flush>
        <Loaded query={query}>
          {({ items }) => {
            const matches = items.filter(({ process }) =>
              process.includes(search.trim().toLowerCase()),
            );
            if (matches.length || !items.length) return <Table triggers={matches} />;
            return (
              <EmptyState icon={SearchX} title="No trigger matches">
                Change the search, or choose another environment.
              </EmptyState>
            );
          }}
        </Loaded>
      </Card>
    ),
  }));
  return (
    <Page
      coversSites
      title="Triggers"
      description="The schedules, listeners and watchers that start executions."
    >
      <div className="filters">
        <TextField
          label="Search"
          type="search"
          placeholder="Process name"
          value={search}
          onChange={setSearch}
        />
        <EnvironmentFilter />
      </div>
      <Tabs label="Triggers" tabs={tabs} value={tab} onChange={setTab} />
    </Page>
  );
}

function rowKey({ environment, process }: Trigger): string {
  return `${environment}/${process}`;
}

function StatusTable({ triggers }: { triggers: Trigger[] }) {
  const rank = ({ state, refusing }: Trigger) =>
    state === "off" ? 2 : state === "failing" || refusing ? 0 : 1;
  return (
    <DataTable
      label="Trigger status"
      rows={triggers.toSorted((a, b) => rank(a) - rank(b))}
      rowKey={rowKey}
      columns={[
        { header: "Process", cell: (row) => <ProcessLink {...row} /> },
        {
          header: "State",
          cell: ({ state, sites, refusing }) =>
            sites?.length ? (
              <>
                <SiteStates sites={sites} />
                {refusing && <Badge tone="warning">Refusing input</Badge>}
              </>
            ) : (
              <Badge tone={describeState(state, refusing)?.tone}>
                {describeState(state, refusing)?.label ?? state}
              </Badge>
            ),
        },
        { header: "Details", cell: (row) => <Details trigger={row} /> },
        { header: "Node", cell: (row) => row.node || (row.state === "listening" ? "All" : "–") },
        { header: "Last healthy", cell: (row) => <Time ms={row.last_success_at_ms} /> },
        {
          header: "Lag",
          kind: "number",
          cell: ({ lag }) => (lag == null ? "–" : formatCount(lag)),
        },
        { header: "Actions", kind: "actions", cell: (row) => <TriggerActions trigger={row} /> },
      ]}
      empty={
        <EmptyState icon={Zap} title="No process has a trigger">
          Give a process a trigger to start it on a schedule, from an HTTP request, or when a file,
          row or message arrives.
        </EmptyState>
      }
    />
  );
}

function Details({ trigger }: { trigger: Trigger }) {
  const { state, listener, schedule, last_error: error, last_warning: warning } = trigger;
  return (
    <>
      <div>{listener ? <ListenerAddress trigger={trigger} /> : describeSchedule(schedule)}</div>
      {trigger.paused && (
        <div>
          <small>
            Paused by {trigger.paused_by} <Time ms={trigger.paused_at_ms} />
            {trigger.pause_reason && `: ${trigger.pause_reason}`}
          </small>
        </div>
      )}
      {error && (
        <div>
          <small data-tone={state === "failing" ? "danger" : undefined}>
            {trigger.failures ? `${plural(trigger.failures, "failure")}, last` : "Last error"}{" "}
            <Time ms={trigger.last_error_at_ms} />:{" "}
            {trigger.site && <code>{trigger.last_error_code} </code>}
            {error}
          </small>
        </div>
      )}
      {!!trigger.refusals && (
        <div>
          <small data-tone={trigger.refusing ? "danger" : undefined}>
            {plural(trigger.refusals, "refusal")}, last <Time ms={trigger.last_refusal_at_ms} />:{" "}
            {trigger.site && <code>{trigger.last_refusal_code} </code>}
            {trigger.last_refusal}{" "}
            <RefusedInputLink {...trigger} code={trigger.last_refusal_code} />
          </small>
        </div>
      )}
      {trigger.last_gap && (
        <div>
          <small data-tone="danger">
            Gap <Time ms={trigger.last_gap_at_ms} />: {trigger.last_gap}
          </small>
        </div>
      )}
      {!!trigger.duplicates && (
        <div>
          <small>
            <LastDuplicate trigger={trigger} />
          </small>
        </div>
      )}
      {warning && ![trigger.last_gap, trigger.last_refusal].includes(warning) && (
        <small data-tone="warning">
          Warning <Time ms={trigger.last_warning_at_ms} />: {warning}
        </small>
      )}
    </>
  );
}

function ScheduleTable({ triggers }: { triggers: Trigger[] }) {
  return (
    <DataTable
      label="Upcoming schedules"
      rows={upcoming(triggers)}
      rowKey={rowKey}
      columns={[
        {
          header: "Next run",
          cell: (row) => (
            <strong>
              <Time ms={row.next_at_ms} />
            </strong>
          ),
        },
        { header: "Your local time", cell: (row) => <Time exact ms={row.next_at_ms} /> },
        { header: "Process", cell: (row) => <ProcessLink {...row} /> },
        { header: "Schedule", cell: (row) => describeSchedule(row.schedule) },
        {
          header: "Actions",
          kind: "actions",
          cell: (row) => <TriggerAction trigger={row} verb="fire" />,
        },
      ]}
      empty={
        <EmptyState icon={CalendarClock} title="Nothing is scheduled">
          Give a process a <code>schedule</code> trigger and turn it on in an environment. Each
          scheduled time fires once, even if a node dies.
        </EmptyState>
      }
    />
  );
}
