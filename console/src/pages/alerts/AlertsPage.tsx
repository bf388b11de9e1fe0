import { BellOff, BellRing, CircleCheck, History } from "lucide-react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { ActionButton, Badge, Card, DataTable, EmptyState, Loaded } from "@/ui";
import { Page, Tabs, Time, useUrlState } from "@/ui";
import { formatDuration } from "@/ui/format";
import { AttentionList } from "../overview/AttentionList";
import { useAttention } from "../overview/useAttention";
import { AlertCard, SeverityBadge } from "./AlertCard";
import { alertStatus, describeLabels } from "./alerts";
import type { Alert } from "./alerts";

export default function AlertsPage() {
  const query = useRead("/alerts", { query: { all: true } });
  const test = (
    <ActionButton
      icon={BellRing}
      label="Send a test alert"
      title="Send a test alert"
      need={{ permission: "alert.test" }}
      run={(reason) => request("post", "/alerts/test", { body: { reason } })}
      done="The test alert is firing."
    >
      <p>A ticket alert fires, so that you can check that its notification arrives.</p>
    </ActionButton>
  );
  return (
    <Page
      title="Alerts"
      description="A page needs a person now. A ticket can wait for working hours."
      actions={test}
    >
      <OtherConcerns />
      <Loaded query={query}>{(page) => <AlertTabs {...page} />}</Loaded>
    </Page>
  );
}

/** Show a problem at once, although its alert fires only if it lasts. */
function OtherConcerns() {
  const items = useAttention().data?.items.filter(
    ({ kind, urgency }) => kind !== "alert" && urgency !== "decision",
  );
  if (!items?.length) return null;
  return (
    <Card title="Needs attention now" flush>
      <AttentionList items={items} />
    </Card>
  );
}

function AlertTabs({ items, silences }: Schema<"AlertPage">) {
  const [tab, setTab] = useUrlState("tab", "firing");
  const select = (status: string) => items.filter((alert) => alertStatus(alert) === status);
  const cards = (status: string) =>
    select(status).map((alert) => <AlertCard key={alert.id} alert={alert} />);
  const quiet = (
    <Card flush>
      <EmptyState icon={CircleCheck} title="No alert is firing">
        The cluster checks its own health, disks, certificates and processes. An alert appears here
        with what to do about it.
      </EmptyState>
    </Card>
  );
  const tabs = [
    { id: "firing", name: "Firing", content: select("firing").length ? cards("firing") : quiet },
    {
      id: "silenced",
      name: "Silenced",
      content: (
        <>
          {cards("silenced")}
          <Silences silences={silences} />
        </>
      ),
    },
    { id: "resolved", name: "Resolved", content: <Resolved alerts={select("resolved")} /> },
  ].map(({ name, ...rest }) => ({
    ...rest,
    label: (
      <>
        {name} <Badge>{select(rest.id).length}</Badge>
      </>
    ),
  }));
  return <Tabs label="Alerts" tabs={tabs} value={tab} onChange={setTab} />;
}

function Silences({ silences }: { silences: Schema<"SilenceShape">[] }) {
  return (
    <Card title="Silences" flush>
      <DataTable
        label="Silences"
        rows={silences}
        rowKey={({ id }) => id}
        columns={[
          { header: "Alert", cell: ({ name }) => (name === "*" ? "All alerts" : name) },
          { header: "Labels", cell: ({ labels }) => describeLabels(labels) || "Any" },
          { header: "Ends", cell: (row) => <Time ms={row.until_ms} /> },
          { header: "By", cell: (row) => row.actor },
          { header: "Reason", cell: (row) => row.reason },
          {
            header: "Actions",
            kind: "actions",
            cell: ({ id }) => (
              <ActionButton
                small
                label="End silence"
                title="End this silence"
                need={{ permission: "alert.unsilence" }}
                run={(reason) =>
                  request("delete", "/alerts/silences/{silence_id}", {
                    path: { silence_id: id },
                    reason,
                  })
                }
                done="The silence has ended."
              >
                <p>Notifications resume for the alerts that are still firing.</p>
              </ActionButton>
            ),
          },
        ]}
        empty={
          <EmptyState icon={BellOff} title="Nothing is silenced">
            Silence a firing alert to stop its notifications for a while, such as during planned
            work.
          </EmptyState>
        }
      />
    </Card>
  );
}

function Resolved({ alerts }: { alerts: Alert[] }) {
  return (
    <Card flush>
      <DataTable
        label="Resolved alerts"
        rows={alerts.toSorted((a, b) => b.resolved_at_ms - a.resolved_at_ms)}
        rowKey={({ id }) => id}
        columns={[
          { header: "Severity", cell: (row) => <SeverityBadge severity={row.severity} /> },
          { header: "Alert", cell: (row) => <strong>{row.name}</strong> },
          { header: "Summary", cell: (row) => row.text },
          { header: "Resolved", cell: (row) => <Time ms={row.resolved_at_ms} /> },
          {
            header: "Lasted",
            kind: "number",
            cell: (row) => formatDuration(row.resolved_at_ms - row.began_at_ms),
          },
        ]}
        empty={
          <EmptyState icon={History} title="No alert has resolved recently">
            An alert resolves by itself once its cause is gone.
          </EmptyState>
        }
      />
    </Card>
  );
}
