import { BellOff, Check } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import { ActionButton, Badge, LinkButton, Select, Time } from "@/ui";
import { alertStatus, describeLabels } from "./alerts";
import type { Alert } from "./alerts";

const HOUR_MS = 3_600_000;
const DURATIONS = [
  { value: "1", label: "1 hour" },
  { value: "4", label: "4 hours" },
  { value: "24", label: "1 day" },
  { value: "168", label: "1 week" },
];

/** The list in which an alert about a process is examined, up to the query that selects it. */
const EXECUTIONS = { label: "Show executions", path: "/executions?" };
const PLACES: Record<string, typeof EXECUTIONS | undefined> = {
  ExecutionFailed: { label: "Show failures", path: "/failures?" },
  DeadLettersGrowing: { label: "Show dead letters", path: "/failures?tab=dead-letters&" },
};

export function SeverityBadge({ severity }: { severity: string }) {
  return severity === "page" ? (
    <Badge tone="danger">Page</Badge>
  ) : (
    <Badge tone="warning">Ticket</Badge>
  );
}

export function AlertCard({ alert }: { alert: Alert }) {
  const { name, labels, acknowledged } = alert;
  const { environment } = labels;
  const place = PLACES[name] ?? EXECUTIONS;
  return (
    <article className="card card-body" aria-label={name}>
      <div className="row spread">
        <div className="row">
          <SeverityBadge severity={alert.severity} />
          <h2>{name}</h2>
          <small>
            {[describeLabels(labels), "started"].filter(Boolean).join(" · ")}{" "}
            <Time ms={alert.began_at_ms} />
          </small>
        </div>
        <div className="row">
          {environment && labels.process && (
            <LinkButton
              small
              href={`${place.path}${new URLSearchParams({ environment, process: labels.process })}`}
            >
              {place.label}
            </LinkButton>
          )}
          {!acknowledged && (
            <ActionButton
              small
              icon={Check}
              label="Acknowledge"
              title={`Acknowledge ${name}`}
              need={{
                permission: "alert.acknowledge",
                environment,
                process: environment && labels.process,
              }}
              run={(reason) =>
                request("post", "/alerts/{name}/acknowledge", {
                  path: { name: alert.id },
                  body: { reason },
                })
              }
              done={`${name} is acknowledged.`}
            >
              <p>Repeat notifications stop. The alert stays here until its cause is gone.</p>
            </ActionButton>
          )}
          {alertStatus(alert) === "firing" && <SilenceButton alert={alert} />}
        </div>
      </div>
      <p>{alert.text}</p>
      {alert.first && (
        <div className="notice" data-tone="neutral">
          <div>
            <strong>What to do</strong>
            {alert.first
              .split("`")
              .map((part, index) => (index % 2 ? <code key={index}>{part}</code> : part))}{" "}
            <a href={`/docs/runbooks/${alert.name}.md`} target="_blank" rel="noreferrer">
              Runbook
            </a>
          </div>
        </div>
      )}
      {acknowledged && (
        <small>
          Acknowledged by {acknowledged.actor} <Time ms={acknowledged.at_ms} />
          {acknowledged.reason && `: ${acknowledged.reason}`}
        </small>
      )}
    </article>
  );
}

function SilenceButton({ alert: { name, labels } }: { alert: Alert }) {
  const [hours, setHours] = useState("4");
  const body = { labels, for_ms: Number(hours) * HOUR_MS };
  return (
    <ActionButton
      small
      requiresReason
      icon={BellOff}
      label="Silence"
      title={`Silence ${name}`}
      need={{ permission: "alert.silence" }}
      run={(reason) =>
        request("post", "/alerts/{name}/silence", { path: { name }, body: { ...body, reason } })
      }
      done={`${name} is silenced.`}
    >
      <p>No notification is sent for this alert, even if it resolves and fires again.</p>
      <Select label="Duration" value={hours} onChange={setHours} options={DURATIONS} />
    </ActionButton>
  );
}
