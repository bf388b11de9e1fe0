import { ListOrdered } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useIsFromSites } from "@/api/fanout";
import { usePages } from "@/api/paging";
import { HUB, isAlias } from "@/api/site";
import { SiteSharing } from "@/pages/sites/SiteSharing";
import { ActionButton, Badge, Button, Card, DataTable, EmptyList } from "@/ui";
import { Page, Time, useUrlState } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import { formatBytes, formatCount, plural } from "@/ui/format";
import { Paged } from "@/ui/Paged";
import { placeName } from "@/ui/siteNames";
import { ItemsDialog } from "./ItemsDialog";

type Queue = Schema<"QueueShape">;

export default function QueuesPage() {
  const [environment] = useUrlState("environment");
  const [opened, setOpened] = useState<Queue>();
  const query = usePages("/queues", { query: { environment } });
  // A row shows one cluster's items, so a hub's purge must not reach its sites.
  const ownSite = useIsFromSites("/queues") ? HUB : undefined;
  return (
    <Page
      coversSites
      title="Queues"
      description="Durable queues between processes. An empty queue is listed only while it is paused."
      actions={<EnvironmentFilter />}
    >
      <Card flush>
        <Paged query={query}>
          {(queues) => (
            <DataTable
              label="Queues"
              rows={queues}
              rowKey={(row) => `${placeName(row)}/${row.queue}`}
              columns={[
                {
                  header: "Queue",
                  cell: (row) =>
                    isAlias(row.queue, row.site) ? (
                      <span className="muted" title={row.queue}>
                        (name not shared by this site)
                      </span>
                    ) : (
                      <strong>{row.collects || row.queue}</strong>
                    ),
                },
                { header: "Environment", cell: placeName },
                { header: "State", cell: (row) => <State queue={row} /> },
                { header: "Items", kind: "number", cell: (row) => formatCount(row.items) },
                { header: "In use", kind: "number", cell: (row) => formatCount(row.taken) },
                { header: "Size", kind: "number", cell: (row) => formatBytes(row.size_bytes) },
                { header: "Oldest item", cell: (row) => <Time ms={row.oldest_at_ms} /> },
                {
                  header: "Actions",
                  kind: "actions",
                  cell: (row) => (
                    <Actions queue={row} site={row.site ?? ownSite} onOpen={() => setOpened(row)} />
                  ),
                },
              ]}
              empty={
                <EmptyList route="/queues" icon={ListOrdered} title="All queues are empty">
                  One process puts documents on a queue, and another consumes them with a{" "}
                  <code>queue</code> trigger. A queue appears here while it holds items.
                </EmptyList>
              }
            />
          )}
        </Paged>
      </Card>
      {opened && (
        <SiteSharing of={opened}>
          <ItemsDialog
            queue={opened}
            site={opened.site ?? ownSite}
            onClose={() => setOpened(undefined)}
          />
        </SiteSharing>
      )}
    </Page>
  );
}

function State({ queue }: { queue: Queue }) {
  if (queue.collects) {
    return (
      <>
        <Badge tone="accent">Collecting</Badge>{" "}
        {queue.until_ms ? (
          <small>
            released <Time ms={queue.until_ms} />
          </small>
        ) : null}
      </>
    );
  }
  if (!queue.paused) return <Badge tone="success">Open</Badge>;
  return (
    <>
      <Badge tone="warning">Paused</Badge>{" "}
      <small>
        by {queue.paused_by}
        {queue.pause_reason && `: ${queue.pause_reason}`}
      </small>
    </>
  );
}

function Actions({ queue, site, onOpen }: { queue: Queue; site?: string; onOpen: () => void }) {
  const { environment, queue: name, paused } = queue;
  const action = (verb: "pause" | "resume" | "purge", label: string) => ({
    small: true,
    label,
    title: `${label} ${name} in ${placeName(queue)}`,
    need: { permission: `queue.${verb}`, environment },
    run: (reason: string) =>
      request("post", `/queues/{environment}/{name}/${verb}`, {
        path: { environment, name },
        body: { reason },
        site,
      }),
  });
  const waiting = queue.items - queue.taken;
  // The events for another cluster can be purged, but not paused.
  const isOutbox = name.startsWith("outbox/");
  return (
    <>
      <Button
        small
        need={{ permission: "queue.items", environment }}
        disabledReason={queue.items ? undefined : "The queue is empty."}
        onClick={onOpen}
      >
        View items
      </Button>
      {!queue.collects && (
        <>
          {isOutbox ? null : paused ? (
            <ActionButton {...action("resume", "Resume")} done={`The queue ${name} is resumed.`}>
              <p>Consumers receive the items again, in order.</p>
            </ActionButton>
          ) : (
            <ActionButton {...action("pause", "Pause")} done={`The queue ${name} is paused.`}>
              <p>Consumers see the queue as empty. Producers can still add items.</p>
            </ActionButton>
          )}
          <ActionButton
            {...action("purge", "Purge")}
            isDestructive
            disabledReason={waiting ? undefined : "No item is waiting."}
            done={({ removed }) => `Deleted ${plural(removed ?? 0, "item")}.`}
          >
            <p>
              This permanently deletes all waiting items, currently{" "}
              <strong>{formatCount(waiting)}</strong>. Items that an execution has taken stay.
            </p>
          </ActionButton>
        </>
      )}
    </>
  );
}
