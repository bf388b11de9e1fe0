import { Link } from "wouter";
import { Badge } from "@/ui";
import { formatCount, plural } from "@/ui/format";
import { LINK_STATES, selectSites } from "./sites";
import styles from "./sites.module.css";
import { useSites } from "./useSites";

/** Sum up a hub's sites, or a site's link, in one line. Other clusters show nothing. */
export default function SitesSummary() {
  const { data } = useSites();
  if (!data || data.role === "standalone") return null;
  const { role, items, uplink } = data;
  return (
    <section className={`card ${styles.summary}`} aria-label="Sites">
      <h2>{role === "hub" ? plural(items.length, "site") : `Link to the hub`}</h2>
      {Object.entries(LINK_STATES).map(([state, { label, tone }]) => {
        const count = selectSites(items, "", state).length;
        const text =
          role === "hub"
            ? count > 0 && `${formatCount(count)} ${label.toLowerCase()}`
            : uplink?.link.state === state && label;
        return (
          text && (
            <Badge key={state} tone={tone}>
              {text}
            </Badge>
          )
        );
      })}
      <Link href="/sites">{role === "hub" ? "Open sites" : "Show the link"}</Link>
    </section>
  );
}
