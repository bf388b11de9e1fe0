import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useCan } from "@/app/session";
import { SITE } from "@/api/site";
import { ActionButton, Badge, Card, DataTable } from "@/ui";
import { capitalize, formatRelative } from "@/ui/format";
import { SiteLink } from "./cells";
import type { Site } from "./sites";
import { useSites } from "./useSites";

type Order = Schema<"SiteOrderShape"> & { site: string };

const STATES = {
  waiting: <Badge tone="warning">Waiting</Badge>,
  dropped: <Badge tone="danger">Dropped</Badge>,
};

interface Props {
  sites: Pick<Site, "name" | "orders">[];
  only?: (order: Order) => boolean;
}

/** List the pauses and resumes that wait for these sites, or that did not take effect there. */
export function Orders({ sites, only = () => true }: Props) {
  const rows = sites
    .flatMap(({ name, orders }) => (orders ?? []).map((order) => ({ ...order, site: name })))
    .filter(only);
  if (!rows.length) return null;
  return (
    <Card flush title="Pauses and resumes that a site has not applied">
      <p className="card-body">
        A site gets a waiting order when it reconnects, and works as before until then.
        {rows.some(({ state }) => state === "dropped") &&
          " The hub does not repeat a dropped order, so remove the cause and give the order again."}
      </p>
      <DataTable
        label="Orders"
        rows={rows}
        rowKey={(row) => [row.site, row.environment, describe(row), row.state].join("/")}
        empty={null}
        columns={[
          { header: "Order", cell: (row) => capitalize(describe(row)) },
          { header: "Site", cell: (row) => <SiteLink name={row.site} /> },
          { header: "Environment", cell: (row) => row.environment },
          { header: "Given", cell: (row) => formatRelative(-row.age_ms) },
          {
            header: "State",
            cell: (row) => (
              <>
                {STATES[row.state]} {row.reason}
              </>
            ),
          },
          { header: "Actions", kind: "actions", cell: (row) => <WithdrawButton order={row} /> },
        ]}
      />
    </Card>
  );
}

/** Show some orders of all sites, if this cluster is a hub. */
export function HubOrders({ only }: Pick<Props, "only">) {
  const sites = useSites(useCan()({ permission: "site.list", anywhere: true }) && !SITE);
  return <Orders sites={sites.data?.items ?? []} only={only} />;
}

function describe({ action, kind, name }: Order): string {
  return `${action} ${kind} ${name}`;
}

function WithdrawButton({ order }: { order: Order }) {
  const { site, environment, kind, name, action } = order;
  return (
    <ActionButton
      small
      need={{ permission: "site.control", environment, anywhere: true }}
      label="Withdraw"
      title={`Withdraw the ${action} of ${name} at ${site}?`}
      run={(reason) =>
        request("post", "/sites/{name}/orders/withdraw", {
          path: { name: site },
          body: { environment, kind, name },
          reason,
        })
      }
      done={`The ${action} is withdrawn.`}
    >
      <p>
        {site} will not get this order, and keeps the state that it has. Other sites are not
        affected.
      </p>
    </ActionButton>
  );
}
