/** Predict the server's permission checks, so that the console can explain a disabled control. */

import type { Schema } from "./client";

export type Caller = Schema<"CallerShape">;
type Right = Caller["rights"][number];

/** A permission for the whole cluster, an environment, a process, or `anywhere` at all. */
export interface Need {
  permission: string;
  environment?: string;
  process?: string;
  anywhere?: boolean;
}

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

export function allows(caller: Caller, need: Need): boolean {
  return [caller.rights, caller.owner_rights].every(
    (rights) => rights == null || rights.some((right) => gives(right, need)),
  );
}

export function describeMissing({ permission, environment, anywhere }: Need): string {
  const where = environment ? ` in ${environment}` : anywhere ? "" : " for the whole cluster";
  return `You need the permission ${permission}${where}. Ask an administrator for it.`;
}
