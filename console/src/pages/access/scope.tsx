import { useEffect, useRef, useState } from "react";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useRead } from "@/api/queries";
import { useCaller, useCan } from "@/app/session";
import { Checkbox, Select, TextField } from "@/ui";

export type ScopedRole = Schema<"RoleScopeShape">;

export const VIEWER_EVERYWHERE: ScopedRole = { role: "viewer", environment: "*", process: "*" };

export function describeScope({ role, environment, process, site }: ScopedRole): string {
  if (site) {
    const where = site.includes("=") ? `sites with ${site}` : `site ${site}`;
    const isAll = environment === "*" && process === "*";
    return `${isAll ? "Everything" : describeScope({ role, environment, process })} at ${where}`;
  }
  if (process === "*") return environment === "*" ? "Whole cluster" : environment;
  return `${process} in ${environment === "*" ? "all environments" : environment}`;
}

export function describeRole(grant: ScopedRole): string {
  const isEverywhere = grant.environment === "*" && grant.process === "*" && !grant.site;
  return isEverywhere ? grant.role : `${grant.role} (${describeScope(grant)})`;
}

interface Props {
  value: ScopedRole;
  onChange: (value: ScopedRole) => void;
  allowsNone?: boolean;
}

/** Choose a role, and the environments and processes for which it applies. */
export function RoleFields({ value, onChange, allowsNone }: Props) {
  const enabled = useCan()({ permission: "role.list", anywhere: true });
  const roles = useAll("/roles", {}, { enabled }).data ?? [];
  const own = useCaller().roles.map(({ role }) => role);
  const names = new Set([...roles.map(({ name }) => name), ...own, "viewer"]);
  return (
    <>
      <Select
        label="Role"
        hint={roles.find(({ name }) => name === value.role)?.description}
        value={value.role}
        onChange={(role) => onChange({ ...value, role })}
        options={[...(allowsNone ? [{ value: "", label: "No role" }] : []), ...names]}
      />
      {value.role && (
        <>
          <EnvironmentField
            value={value.environment}
            onChange={(environment) => onChange({ ...value, environment })}
          />
          <TextField
            label="Processes"
            hint="A name, a pattern such as orders-*, or * for all."
            required
            value={value.process}
            onChange={(process) => onChange({ ...value, process })}
          />
        </>
      )}
    </>
  );
}

/** Refuse a name that no environment has, because a role for a mistyped one allows nothing. */
function EnvironmentField({ value, onChange }: { value: string; onChange(name: string): void }) {
  const enabled = useCan()({ permission: "environment.list", anywhere: true });
  const names = useRead("/environments", {}, { enabled }).data?.items.map(
    (each) => each.environment,
  );
  const [planned, setPlanned] = useState<string>();
  const isUnknown = !!names && !!value && !value.includes("*") && !names.includes(value);
  const similar = names?.find((name) => name.toLowerCase() === value.trim().toLowerCase());
  const advice = similar ? `Did you mean ${similar}?` : "Check the name.";
  const error = isUnknown && planned !== value ? `There is no environment ${value}. ${advice}` : "";
  const ref = useRef<HTMLInputElement>(null);
  useEffect(() => ref.current?.setCustomValidity(error), [error]);
  return (
    <>
      <TextField
        {...{ ref, value, onChange, error }}
        label="Environments"
        hint="A name such as prod, or * for all."
        required
      />
      {isUnknown && (
        <Checkbox
          label="It will be created later"
          checked={planned === value}
          onChange={(checked) => setPlanned(checked ? value : undefined)}
        />
      )}
    </>
  );
}
