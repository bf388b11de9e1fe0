import { CircleHelp, Crown, Forward, ServerOff, ShieldCheck } from "lucide-react";
import { Link } from "wouter";
import { milestones } from "./failover";
import type { Report } from "./failover";
import type { Cluster } from "./health";
import styles from "./Timeline.module.css";

const ICONS = {
  lost: ServerOff,
  leader: Crown,
  resumed: Forward,
  doubt: CircleHelp,
  safe: ShieldCheck,
};

export function Timeline({ report, cluster }: { report: Report; cluster?: Cluster }) {
  return (
    <ol className={styles.timeline} aria-label="Failover timeline">
      {milestones(report, cluster).map(({ kind, title, text, tone, href }) => {
        const Icon = ICONS[kind];
        return (
          <li key={kind} data-tone={tone}>
            <Icon size={30} aria-hidden />
            <strong>{href ? <Link href={href}>{title}</Link> : title}</strong>
            <small>{text}</small>
          </li>
        );
      })}
    </ol>
  );
}
