/** Describe, filter and order sites. */

import type { Schema } from "@/api/client";
import { formatList } from "@/ui/format";

export type Site = Schema<"SiteSummaryShape">;
export type Policy = Schema<"SitePolicy">;

/** How far a site trusts the deployers of its hub. */
export const TRUST_LEVELS = {
  full: {
    label: "Full",
    tone: "warning",
    text: "The hub's deployers can read this site's files and send its data anywhere. Set outbound allow lists at the site.",
  },
  partial: {
    label: "Partial",
    tone: "warning",
    text: "Some of the hub's environments have no allow list, or may use all hosts or files.",
  },
  restricted: {
    label: "Restricted",
    tone: "success",
    text: "The hub's processes can use only the hosts and files that the site has allowed.",
  },
  none: {
    label: "None",
    tone: "neutral",
    text: "The site refuses the hub's deployments until their environment has an allow list.",
  },
  unknown: { label: "Unknown", tone: "neutral", text: "The site has not reported it." },
} as const;

export const LINK_STATES = {
  connected: { label: "Connected", tone: "success", title: "This site is connected", advice: "" },
  offline: {
    label: "Offline",
    tone: "warning",
    title: "This site is offline",
    advice: "A site keeps running without its hub, and catches up when the link returns.",
  },
  refused: {
    label: "Refused",
    tone: "danger",
    title: "The hub refuses this site",
    advice: "Remove the cause, issue a new token, and connect the site with it.",
  },
  awaiting_enrolment: {
    label: "Not enrolled",
    tone: "neutral",
    title: "This site has not enrolled yet",
    advice: "Run its one-time command at the site. If the command is lost, issue a new token.",
  },
} as const;

export const DEPLOYMENT_STATES = {
  refused: { label: "Refused", tone: "danger" },
  held: { label: "Held", tone: "danger" },
  undelivered: { label: "Not delivered", tone: "warning" },
  offline: { label: "Awaiting link", tone: "warning" },
  deploying: { label: "Deploying", tone: "info" },
  waiting: { label: "Awaiting stage", tone: "neutral" },
  deployed: { label: "Up to date", tone: "success" },
} as const;

export const SHARED_KINDS: Record<string, string> = {
  structure: "Structure",
  business_keys: "Business keys",
  error_messages: "Error messages",
  logs: "Logs",
  payloads: "Payloads",
};

export const ALLOWED_KINDS = {
  operate: "Operate triggers, queues and tables",
  design: "Test connections and steps",
  erase: "Erase a person's data",
  administer: "Doctor, logs, drains and backups",
  upgrade: "Upgrade",
};

export function describeSharing({ share, allow_control }: Policy): string {
  const kinds = share.map((kind) => (SHARED_KINDS[kind] ?? kind).toLowerCase());
  const shared = kinds.length ? formatList(["metadata", ...kinds]) : "only metadata";
  return `It shares ${shared}${allow_control ? "" : ", and accepts no changes"}.`;
}

export function labelPairs(labels: Record<string, string>): string[] {
  return Object.entries(labels).map((pair) => pair.join("="));
}

/** Parse `KEY=VALUE` pairs that are separated by commas or spaces. Throws for anything else. */
export function parseLabels(text: string): Record<string, string> {
  const pairs = text.replace(/\s*=\s*/g, "=").match(/[^\s,]+/g) ?? [];
  return Object.fromEntries(
    pairs.map((pair) => {
      const [, key, value] = /^([^=]+)=([^=]+)$/.exec(pair) ?? [];
      if (!key || !value) throw new Error(`“${pair}” is not a label. Write it as KEY=VALUE.`);
      return [key, value];
    }),
  );
}

function shellWord(text: string): string {
  return /^[\w.:/-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Return the command that connects a site. With hosts, it first sets the environment's allow list. */
export function connectCommand(site: {
  token: string;
  policy: string;
  environment?: string;
  hosts: string;
}): string {
  const hosts = site.hosts.match(/[^\s,]+/g) ?? [];
  const options = [
    ...(site.environment && hosts.length
      ? [
          `--environment ${shellWord(site.environment)}`,
          ...hosts.map((host) => `--host ${shellWord(host)}`),
        ]
      : []),
    ...(site.policy ? [`--policy ${site.policy}`] : []),
  ];
  return ["molecule site connect", site.token, ...options].join(" ");
}

/** Return 2 for a site that needs a person now, 1 for a lesser problem, and otherwise 0. */
export function urgency(site: Site): number {
  const { link, health, counts, orders, deployment_states: deployments } = site;
  if (link.state === "awaiting_enrolment") return 0;
  if (orders?.some(({ state }) => state === "dropped")) return 2;
  const states = [link.state, ...Object.values(deployments)];
  if (states.includes("refused") || states.includes("held") || health === "critical") return 2;
  return health !== "healthy" || counts.parked > 0 || states.includes("undelivered") ? 1 : 0;
}

/** Return the sites whose name or labels contain every word of a search, most urgent first. */
export function selectSites(sites: readonly Site[], search: string, state: string): Site[] {
  const words = search.toLowerCase().split(/\s+/);
  return sites
    .filter((site) => {
      const text = [site.name, ...labelPairs(site.labels)].join(" ").toLowerCase();
      const hasState = state === "attention" ? urgency(site) > 0 : site.link.state === state;
      return (!state || hasState) && words.every((word) => text.includes(word));
    })
    .sort((a, b) => urgency(b) - urgency(a));
}
