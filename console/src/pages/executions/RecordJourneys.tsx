/** Show what happened to the records that a search for `NAME=VALUE` finds. */

import { Route } from "lucide-react";
import { useState } from "react";
import type { Schema } from "@/api/client";
import { READ_ONCE, useRead } from "@/api/queries";
import { liveHref } from "@/api/site";
import { DeadLetterDialog, DeadLetterState } from "@/pages/failures/DeadLetterDialog";
import { Badge, Button, Card, DataTable, Loaded, Notice, Time, useUrlState } from "@/ui";
import type { Tone } from "@/ui";
import { plural } from "@/ui/format";
import { ExecutionLink } from "./cells";
import { executionHref } from "./links";

type Journey = Schema<"RecordJourney">;
type Scope = Record<"environment" | "process", string>;

const OUTCOMES: Record<Journey["outcome"], { label: string; tone: Tone }> = {
  delivered: { label: "Delivered", tone: "success" },
  filtered: { label: "Left out", tone: "neutral" },
  rejected: { label: "Rejected", tone: "danger" },
  waiting: { label: "Waiting", tone: "accent" },
  failed: { label: "Failed", tone: "danger" },
  unconfirmed: { label: "Not confirmed", tone: "warning" },
  undone: { label: "Undone", tone: "warning" },
  combined: { label: "Combined", tone: "neutral" },
  unwritten: { label: "Not sent anywhere", tone: "neutral" },
  unknown: { label: "Unknown", tone: "warning" },
};

/** Return the query parameter for a search of the form `NAME=VALUE`. */
export function keyFilter(text: string): Record<string, string> | undefined {
  const [, name, value] = /^([\w.-]+)=(.+)$/.exec(text) ?? [];
  return value ? { [`track.${name}`]: value } : undefined;
}

/** Offer to trace a plain search text under each tracked name. */
export function TraceButtons({ text, names }: { text: string; names: string[] }) {
  const [, setText] = useUrlState("q");
  if (!names.length) return null;
  // The text may be a key as the list prints it.
  const valueOf = (name: string) =>
    text.startsWith(`${name}: `) ? text.slice(name.length + 2).split(", ")[0] : text;
  return (
    <div className="row">
      <span className="muted">Trace this value through every load as</span>
      {names.map((name) => (
        <Button small key={name} icon={Route} onClick={() => setText(`${name}=${valueOf(name)}`)}>
          {name}
        </Button>
      ))}
    </div>
  );
}

export function RecordJourneys({ text, scope }: { text: string; scope: Scope }) {
  const query = useRead("/records", { query: { ...scope, ...keyFilter(text) } });
  const name = text.slice(0, text.indexOf("="));
  return (
    <Loaded query={query}>
      {({ items, truncated, tracked_keys: names, sites_not_searched: sites }) => (
        <>
          {sites.length > 0 && (
            <Notice tone="warning" title="Some sites were not searched">
              {sites.map(({ site, reason }) => (
                <div key={site}>
                  {site === "*" ? "All sites" : site}: {reason}
                </div>
              ))}
            </Notice>
          )}
          {!items.length && (
            <Notice title="No record was found">
              {names.includes(name)
                ? "The value must match exactly. A record is kept as long as its execution's history."
                : `No process is known to track ${name}. Tracked keys: ${names.join(", ") || "none"}.`}
            </Notice>
          )}
          {items.map((journey, index) => (
            <JourneyCard key={index} text={text} journey={journey} />
          ))}
          {truncated && (
            <Notice>More records may have this key. Choose a process to narrow the search.</Notice>
          )}
        </>
      )}
    </Loaded>
  );
}

function JourneyCard({ text, journey }: { text: string; journey: Journey }) {
  const { origin, site, process, environment, notes } = journey;
  const position = origin.line ? `line ${origin.line}` : origin.row && `row ${origin.row}`;
  const rows = [
    {
      ...origin,
      kind: origin.step ? "read" : "received",
      process,
      details: [position],
      dead_letters: [],
    },
    ...journey.events.map((event) => ({
      ...event,
      details: [event.error_code, event.count > 1 && plural(event.count, "document")],
    })),
  ];
  const { label, tone } = OUTCOMES[journey.outcome];
  return (
    <Card
      flush
      title={`${text} in ${environment}${site ? ` at ${site}` : ""}`}
      actions={<Badge tone={tone}>{label}</Badge>}
    >
      <DataTable
        label={`Journey of ${text}`}
        rows={rows}
        rowKey={(row) => String(rows.indexOf(row))}
        empty={null}
        columns={[
          { header: "Time", cell: (row) => <Time ms={row.at_ms} exact /> },
          { header: "Event", cell: (row) => row.kind.replaceAll("_", " ") },
          { header: "Process", cell: (row) => row.process },
          { header: "Step", cell: (row) => row.step },
          {
            header: "Detail",
            cell: (row) => (
              <>
                {[row.system, row.name, ...row.details].filter(Boolean).join(", ")}
                {row.dead_letters.map((letter) => (
                  <DeadLetter key={letter.id} {...{ letter, site }} execution={row.execution} />
                ))}
              </>
            ),
          },
          {
            header: "Execution",
            cell: ({ execution }) =>
              !execution ? null : site ? (
                <a href={liveHref(site, executionHref(execution))}>{execution}</a>
              ) : (
                <ExecutionLink id={execution} />
              ),
          },
        ]}
      />
      {notes.length > 0 && <p className="card-body muted">{notes.join(" ")}</p>}
    </Card>
  );
}

function DeadLetter(props: {
  letter: Schema<"RecordDeadLetter">;
  execution: string;
  site?: string;
}) {
  const { letter, execution, site } = props;
  const [isOpen, setOpen] = useState(false);
  const page = execution ? executionHref(execution) : "/failures";
  const label = `Dead letter ${letter.id}`;
  return (
    <>
      <div className="muted">{letter.error}</div>
      <div className="row">
        {site ? (
          <a href={liveHref(site, `${page}?tab=dead-letters`)}>{label}</a>
        ) : (
          <Button small onClick={() => setOpen(true)}>
            {label}
          </Button>
        )}
        <DeadLetterState state={letter.state} />
      </div>
      {isOpen && <LoadedDialog id={letter.id} onClose={() => setOpen(false)} />}
    </>
  );
}

function LoadedDialog({ id, onClose }: { id: string; onClose: () => void }) {
  const query = useRead("/deadletters/{dead_letter}", { path: { dead_letter: id } }, READ_ONCE);
  return (
    <Loaded query={query}>
      {(deadLetter) => <DeadLetterDialog deadLetter={deadLetter} onClose={onClose} />}
    </Loaded>
  );
}
