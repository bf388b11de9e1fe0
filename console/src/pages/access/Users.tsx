import { UserPlus } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useCan } from "@/app/session";
import { ActionButton, ActionDialog, Badge, Checkbox, EmptyState, TextField, Time } from "@/ui";
import { KEEP_GRANTS } from "@/ui/controlNames";
import { DialogButton } from "@/ui/DialogButton";
import { ListCard } from "./ListCard";
import { NEW_PASSWORD, PasswordDialog, showWarnings } from "./PasswordDialog";
import { describeRole, RoleFields, VIEWER_EVERYWHERE } from "./scope";

export function Users() {
  const enabled = useCan()({ permission: "grant.list", anywhere: true });
  const grants = useAll("/grants", {}, { enabled }).data ?? [];
  return (
    <ListCard
      label="Users"
      description="Local users sign in with a password at any node's address. With single sign-on, grant roles to groups instead."
      query={useAll("/users")}
      create={{
        label: "Create user",
        need: { permission: "user.create" },
        dialog: (onClose) => <UserDialog onClose={onClose} />,
      }}
      rowKey={(row) => row.user}
      columns={[
        { header: "User", cell: (row) => <strong>{row.user}</strong> },
        {
          header: "State",
          cell: ({ state }) =>
            state === "active" ? <Badge tone="success">Active</Badge> : <Badge>Disabled</Badge>,
        },
        {
          header: "Roles",
          cell: ({ user }) =>
            grants
              .filter(({ subject }) => subject === `user:${user}`)
              .map(describeRole)
              .join(", ") || "–",
        },
        { header: "Created", cell: (row) => <Time ms={row.created_at_ms} /> },
        { header: "Actions", kind: "actions", cell: (row) => <Actions {...row} /> },
      ]}
      empty={
        <EmptyState icon={UserPlus} title="There are no users yet">
          Create an administrator first, and keep the admin token for emergencies.
        </EmptyState>
      }
    />
  );
}

function Actions({ user, state }: Schema<"UserShape">) {
  const path = { user };
  const need = { permission: "user.update" };
  const [label, verb] =
    state === "active" ? (["Disable", "disable"] as const) : (["Enable", "enable"] as const);
  return (
    <>
      <DialogButton
        small
        need={need}
        dialog={(onClose) => <PasswordDialog user={user} onClose={onClose} />}
      >
        Set password
      </DialogButton>
      <ActionButton
        small
        {...{ need, label }}
        title={`${label} ${user}?`}
        done={`${label}d ${user}.`}
        run={(reason) => request("post", `/users/{user}/${verb}`, { path, reason })}
      >
        <p>
          {verb === "disable"
            ? "This ends the user's sessions and revokes their API tokens. Their grants remain."
            : "The user can sign in again."}
        </p>
      </ActionButton>
      <ActionButton
        small
        isDestructive
        need={{ permission: "user.delete" }}
        label="Delete"
        title={`Delete ${user}?`}
        done={`Deleted ${user}.`}
        run={(reason) => request("delete", "/users/{user}", { path, reason })}
      >
        <p>This also ends the user's sessions, and removes their API tokens and grants.</p>
      </ActionButton>
    </>
  );
}

function UserDialog({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  const [role, setRole] = useState(VIEWER_EVERYWHERE);
  const [keepsGrants, setKeepsGrants] = useState(false);
  const body = { name, password, keep_grants: keepsGrants, ...(role.role ? role : {}) };
  return (
    <ActionDialog
      title="Create a user"
      label="Create"
      done={`Created ${name}.`}
      run={(reason) => request("post", "/users", { body, reason }).then(showWarnings)}
      onClose={onClose}
    >
      <TextField label="Name" required autoComplete="off" value={name} onChange={setName} />
      <TextField {...NEW_PASSWORD} label="Password" value={password} onChange={setPassword} />
      <RoleFields allowsNone value={role} onChange={setRole} />
      <Checkbox label={KEEP_GRANTS} checked={keepsGrants} onChange={setKeepsGrants} />
    </ActionDialog>
  );
}
