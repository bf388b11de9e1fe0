import { Building2 } from "lucide-react";
import { Card, EmptyState, Loaded, Page } from "@/ui";
import { AddSiteButton } from "./controls";
import { Hub } from "./Hub";
import styles from "./sites.module.css";
import { Uplink } from "./Uplink";
import { useSites } from "./useSites";

const DESCRIPTIONS = {
  hub: "The clusters that this hub manages. Each runs next to its data, and decides what it shares.",
  site: "This cluster is a site. It dials out to its hub, and keeps running without it.",
  standalone: "Manage clusters in other networks from one place.",
};
const STEPS = [
  [
    "1. Make this cluster a hub",
    "For a local cluster, run this in its folder, which restarts it. On servers, give each voter the hub setting.",
    "molecule up --hub",
  ],
  [
    "2. Add a site at the hub",
    "The hub issues a token that works once.",
    "molecule site add plant-a",
  ],
  [
    "3. Connect the site",
    "The site dials out, so it needs no inbound port. The environment may use only the hosts and files that the site allows.",
    "molecule site connect TOKEN --environment prod",
  ],
];

export default function SitesPage() {
  const query = useSites();
  const role = query.data?.role;
  return (
    <Page
      title="Sites"
      description={role && DESCRIPTIONS[role]}
      actions={role === "hub" && <AddSiteButton />}
    >
      <Loaded query={query}>
        {({ items, uplink }) => (
          <>
            {role === "hub" && <Hub sites={items} />}
            {uplink && <Uplink uplink={uplink} />}
            {role === "standalone" && <Introduction />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Introduction() {
  return (
    <Card flush>
      <EmptyState icon={Building2} title="This cluster is neither a hub nor a site">
        A site is a cluster that runs next to its data, such as in a plant or a hospital. A hub
        deploys to its sites and monitors them, while their payloads stay where they are.
      </EmptyState>
      <div className={styles.teaching}>
        {STEPS.map(([title, text, command]) => (
          <div key={title}>
            <strong>{title}</strong>
            <p className="muted">{text}</p>
            <pre className="code">{command}</pre>
          </div>
        ))}
      </div>
    </Card>
  );
}
