/** Predict the server's permission checks, so that the console can explain a disabled control. */

import type { Schema } from "./client";
import OPT_INS from "./relayedOptIns.json";
import RELAYED from "./relayedPermissions.json";

type Policy = Schema<"SitePolicy">;

export type Caller = Schema<"CallerShape"> & {
  /** The policy of the site that the console shows through its hub. */
  site?: {
    name?: string;
    labels?: Record<string, string>;
    policy?: Policy | null;
  };
};
type Right = Caller["rights"][number];

/** A permission for the whole cluster, an environment, a process, or `anywhere` at all. */
export interface Need {
  permission: string;
  environment?: string;
  process?: string;
  anywhere?: boolean;
}

const SITE_PERMISSIONS = ["site.list", "site.read", "site.control"];

function matches(pattern: string, name: string): boolean {
  const source = pattern.replace(/[.+^${}()|\\]/g, "\\$&").replaceAll("[!", "[^");
  try {
    return new RegExp(`^${source.replaceAll("*", ".*").replaceAll("?", ".")}$`).test(name);
  } catch {
    return pattern === name;
  }
}

function covers(pattern: string, name: string | undefined, anywhere: boolean): boolean {
  return pattern === "*" || (name ? matches(pattern, name) : anywhere);
}

function gives(right: Right, { permission, environment, process, anywhere = false }: Need) {
  return (
    right.permissions.some((pattern) => matches(pattern, permission)) &&
    covers(right.environment, environment, anywhere) &&
    covers(right.process, process, anywhere)
  );
}

/** Return whether a right counts here. The hub filters its lists of sites by such rights. */
function applies({ site: selector }: Right, { site }: Caller, need: Need): boolean {
  if (!selector) return true;
  if (!site) return Boolean(need.anywhere) && SITE_PERMISSIONS.includes(need.permission);
  const labels = Object.entries(site.labels ?? {}).map((pair) => pair.join("="));
  return selector === site.name || selector.split(",").every((term) => labels.includes(term));
}

function isGranted(caller: Caller, need: Need): boolean {
  return [caller.rights, caller.owner_rights].every(
    (rights) =>
      rights == null || rights.some((right) => applies(right, caller, need) && gives(right, need)),
  );
}

/** Return the permission that relaying adds to another, or nothing if a hub cannot relay it. */
function relayPermission(permission: string): string | undefined {
  return Object.entries(RELAYED).find(([, relayed]) => relayed.includes(permission))?.[0];
}

/** Return whether anyone could have this need met here. Only some requests reach a site. */
export function isOffered(caller: Caller, { permission }: Need): boolean {
  return !caller.site || relayPermission(permission) !== undefined;
}

/** Return the entries of `site.share` or `site.allow` in an environment, or else in any. */
export function optIns(policy: Policy, setting: "share" | "allow", environment?: string): string[] {
  const added = Object.entries(policy.per_environment ?? {})
    .filter(([pattern]) => !environment || matches(pattern, environment))
    .flatMap(([, entries]) => entries[setting] ?? []);
  return [...(policy[setting] ?? []), ...added];
}

/** Return why a site's policy refuses a request of its hub, and the setting that would allow it. */
export function whyRefused(policy: Policy, { permission, environment }: Need): string | undefined {
  const remedy = (option: string) => `Run “molecule site policy set ${option}” at the site.`;
  if (relayPermission(permission) === "site.control" && !policy.allow_control) {
    return `This site accepts no changes from its hub (site.allow_control). ${remedy("--control")}`;
  }
  const optIn = (OPT_INS as Record<string, string>)[permission];
  if (optIn && !optIns(policy, "allow", environment).includes(optIn)) {
    return `This needs ${optIn} in the site's setting site.allow. ${remedy(`--allow ${optIn}`)}`;
  }
  if (permission === "payload.read" && !optIns(policy, "share", environment).length) {
    return "This site shares only metadata with its hub (site.share).";
  }
}

/** Return why the caller may not do something, or nothing if they may. */
export function whyDenied(caller: Caller, need: Need): string | undefined {
  if (caller.site) {
    const permission = relayPermission(need.permission);
    if (!permission) return "This is possible only in the site's own console.";
    const refusal = caller.site.policy && whyRefused(caller.site.policy, need);
    if (refusal) return refusal;
    const relaying = { ...need, permission };
    const mayDesign =
      (OPT_INS as Record<string, string>)[need.permission] === "design" &&
      isGranted(caller, { ...need, permission: "site.design" });
    if (!mayDesign && !isGranted(caller, relaying)) return describeMissing(relaying);
  }
  return isGranted(caller, need) ? undefined : describeMissing(need);
}

export function allows(caller: Caller, need: Need): boolean {
  return whyDenied(caller, need) === undefined;
}

export function describeMissing({ permission, environment, anywhere }: Need): string {
  const where = environment ? ` in ${environment}` : anywhere ? "" : " for the whole cluster";
  return `You need the permission ${permission}${where}. Ask an administrator for it.`;
}
