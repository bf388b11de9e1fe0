import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useRead } from "@/api/queries";
import { ActionButton, ActionDialog, Badge, Checkbox, Dialog, Facts } from "@/ui";
import { Loaded, TextField } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import styles from "./access.module.css";
import { ListCard } from "./ListCard";

type Role = Schema<"RoleShape">;

export function Roles() {
  return (
    <ListCard
      label="Roles"
      description="A role is a set of permissions. A grant gives it to a user or a group."
      query={useAll("/roles")}
      create={{
        label: "Create role",
        need: { permission: "role.create" },
        dialog: (onClose) => <RoleDialog onClose={onClose} />,
      }}
      rowKey={(row) => row.name}
      columns={[
        { header: "Role", cell: (row) => <strong>{row.name}</strong> },
        {
          header: "Kind",
          cell: (row) =>
            row.built_in ? <Badge>Built in</Badge> : <Badge tone="accent">Custom</Badge>,
        },
        { header: "Description", cell: (row) => row.description },
        { header: "Actions", kind: "actions", cell: (role) => <Actions role={role} /> },
      ]}
      empty={null}
    />
  );
}

function Actions({ role }: { role: Role }) {
  const { name } = role;
  return (
    <>
      {!role.built_in && (
        <>
          <DialogButton
            small
            need={{ permission: "role.apply" }}
            dialog={(onClose) => <RoleDialog role={role} onClose={onClose} />}
          >
            Edit
          </DialogButton>
          <ActionButton
            small
            isDestructive
            need={{ permission: "role.delete" }}
            label="Delete"
            title={`Delete the role ${name}?`}
            done={`Deleted ${name}.`}
            run={(reason) => request("delete", "/roles/{role}", { path: { role: name }, reason })}
          >
            <p>A role can be deleted only when no grant or API token uses it.</p>
          </ActionButton>
        </>
      )}
      <DialogButton
        small
        need={{ permission: "role.read", anywhere: true }}
        dialog={(onClose) => <Permissions role={name} onClose={onClose} />}
      >
        Permissions
      </DialogButton>
    </>
  );
}

/** Group permissions such as `queue.pause` by their resource. */
function byResource(permissions: readonly string[]): [string, string[]][] {
  const groups = new Map<string, string[]>();
  for (const [resource = "", verb = ""] of permissions.map((name) => name.split("."))) {
    groups.set(resource, [...(groups.get(resource) ?? []), verb]);
  }
  return [...groups];
}

function Permissions({ role, onClose }: { role: string; onClose: () => void }) {
  const query = useRead("/roles/{role}", { path: { role } });
  return (
    <Dialog title={`Permissions of ${role}`} size="wide" onClose={onClose}>
      <Loaded query={query}>
        {({ allows }) => (
          <Facts
            items={Object.fromEntries(
              byResource(allows ?? []).map(([resource, verbs]) => [resource, verbs.join(", ")]),
            )}
          />
        )}
      </Loaded>
    </Dialog>
  );
}

function RoleDialog({ role, onClose }: { role?: Role; onClose: () => void }) {
  const [name, setName] = useState(role?.name ?? "");
  const [description, setDescription] = useState(role?.description ?? "");
  const [edited, setEdited] = useState<string[]>();
  const all = useRead("/roles/{role}", { path: { role: "admin" } });
  const current = useRead("/roles/{role}", { path: { role: name } }, { enabled: !!role });
  const chosen = edited ?? (role && current.data?.allows) ?? [];
  const save = async (reason: string) => {
    // Patterns such as `execution.*` are kept unless the selection changes.
    const body = { description, permissions: edited ?? role?.permissions ?? [] };
    if (!body.permissions.length) throw new Error("Choose at least one permission.");
    await (role
      ? request("post", "/role-definitions", { body: { roles: [{ name, ...body }] }, reason })
      : request("put", "/roles/{role}", { path: { role: name }, body, reason }));
  };
  const toggle = (permission: string, isOn: boolean) =>
    setEdited(isOn ? [...chosen, permission] : chosen.filter((each) => each !== permission));
  return (
    <ActionDialog
      title={role ? `Edit the role ${name}` : "Create a role"}
      size="wide"
      label="Save"
      done={`Saved the role ${name}.`}
      run={save}
      onClose={onClose}
    >
      <div className="columns">
        {!role && <TextField label="Name" required value={name} onChange={setName} />}
        <TextField label="Description" value={description} onChange={setDescription} />
      </div>
      <Loaded query={role && !current.data ? current : all}>
        {({ allows }) => (
          <div className={styles.permissions}>
            {byResource(allows ?? []).map(([resource, verbs]) => (
              <div key={resource} role="group" aria-label={resource}>
                <strong>{resource}</strong>
                <div>
                  {verbs.map((verb) => (
                    <Checkbox
                      key={verb}
                      label={verb}
                      checked={chosen.includes(`${resource}.${verb}`)}
                      onChange={(isOn) => toggle(`${resource}.${verb}`, isOn)}
                    />
                  ))}
                </div>
              </div>
            ))}
          </div>
        )}
      </Loaded>
    </ActionDialog>
  );
}
