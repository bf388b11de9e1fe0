import {
  Bell,
  Building2,
  ChevronRight,
  CircleHelp,
  CirclePause,
  CircleX,
  DatabaseBackup,
  GitPullRequestArrow,
  Lock,
  MailWarning,
  RefreshCw,
  ServerOff,
  Unplug,
  UserCheck,
  Zap,
} from "lucide-react";
import type { LucideIcon } from "lucide-react";
import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { PAGES } from "@/app/pages";
import { processHref } from "../executions/links";
import styles from "./Overview.module.css";

type Concern = Schema<"Concern">;

const TONES = { urgent: "danger", problem: "warning", decision: "accent" };

const KINDS: Record<Concern["kind"], [icon: LucideIcon, action?: string, href?: string]> = {
  access: [Lock],
  unchecked: [CircleHelp],
  cluster: [ServerOff, "Open cluster", "/cluster"],
  held: [CirclePause, "Release", "/backups"],
  backup: [DatabaseBackup, "Open backups", "/backups"],
  site: [Building2, "Open sites", "/sites"],
  doubt: [CircleHelp, "Resolve", "/failures?tab=in-doubt"],
  parked: [CirclePause, "Inspect", "/executions"],
  failure: [CircleX, "Investigate", "/failures"],
  dead_letter: [MailWarning, "Repair", "/failures?tab=dead-letters"],
  approval: [UserCheck, "Decide", "/approvals"],
  promotion: [GitPullRequestArrow, "Review", "/environments?tab=requests"],
  alert: [Bell, "Open alerts", "/alerts"],
  sync: [RefreshCw, "Open sync"],
  process: [CirclePause, "Open processes", "/processes"],
  trigger: [Zap, "Open triggers", "/triggers"],
  connection: [Unplug, "Open connections", "/connections"],
};

function hrefOf({ kind, subject }: Concern): string | undefined {
  const { environment = "", process = "", state } = subject ?? {};
  if (kind === "sync") return processHref({ environment, process });
  if (kind === "parked") return `/executions?state=${state}`;
  const href = KINDS[kind][2];
  // A hub shows only some of a site's pages.
  return PAGES.some(({ path }) => path === href?.split("?")[0]) ? href : undefined;
}

export function AttentionList({ items }: { items: Concern[] }) {
  if (!items.length) return null;
  return (
    <ul className={styles.concerns}>
      {items.map((item) => {
        const [Icon, action] = KINDS[item.kind];
        const href = hrefOf(item);
        const content = (
          <>
            <Icon size={28} aria-hidden />
            <strong>{item.title}</strong>
            <span className="muted">{item.text}</span>
          </>
        );
        return (
          <li key={item.title} data-tone={TONES[item.urgency]}>
            {href ? (
              <Link href={href}>
                {content}
                <span className={styles.action}>
                  {action}
                  <ChevronRight size={15} aria-hidden />
                </span>
              </Link>
            ) : (
              <div>{content}</div>
            )}
          </li>
        );
      })}
    </ul>
  );
}
