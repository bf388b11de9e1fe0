import { Copy, KeySquare } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useCaller } from "@/app/session";
import { ActionButton, ActionDialog, Badge, Button, Dialog, EmptyState, Notice } from "@/ui";
import { Select, TextField, Time, toast } from "@/ui";
import { Subject } from "@/ui/Subject";
import { ListCard } from "./ListCard";
import { describeScope, RoleFields, VIEWER_EVERYWHERE } from "./scope";

type NewToken = Schema<"NewApiTokenShape">;

const DAY_MS = 86_400_000;
const LIFETIMES = [7, 30, 90, 365].map((days) => ({ value: `${days}`, label: `${days} days` }));

const PERIODS = Object.entries({ second: 1_000, minute: 60_000, hour: 3_600_000, day: DAY_MS }).map(
  ([label, ms]) => ({ value: `${ms}`, label }),
);

function describeQuota({ rate, rate_per_ms: ms }: Schema<"ApiTokenShape">): string {
  if (!rate || !ms) return "–";
  return `${rate} per ${PERIODS.find(({ value }) => value === `${ms}`)?.label ?? `${ms / 1000} s`}`;
}

export function Tokens() {
  const { subject, owner } = useCaller();
  const [created, setCreated] = useState<NewToken>();
  return (
    <>
      <ListCard
        label="API tokens"
        description="Scripts and CI use API tokens. A token can never do more than its creator."
        query={useAll("/tokens")}
        create={{
          label: "Create token",
          disabledReason: owner ? "An API token cannot create tokens. Sign in as a user." : "",
          dialog: (onClose) => <TokenDialog onCreated={setCreated} onClose={onClose} />,
        }}
        rowKey={(row) => row.name}
        columns={[
          { header: "Token", cell: (row) => <strong>{row.name}</strong> },
          {
            header: "State",
            cell: ({ state }) => (
              <Badge tone={state === "active" ? "success" : "neutral"}>
                {{ active: "Active", expired: "Expired", revoked: "Revoked" }[state]}
              </Badge>
            ),
          },
          { header: "Role", cell: (row) => row.role },
          { header: "Scope", cell: describeScope },
          { header: "Quota", cell: describeQuota },
          { header: "Created by", cell: (row) => <Subject name={row.created_by} /> },
          { header: "Expires", cell: (row) => <Time ms={row.expires_at_ms} /> },
          {
            header: "Actions",
            kind: "actions",
            cell: ({ name: token, created_by }) => (
              <ActionButton
                small
                isDestructive
                need={created_by === subject ? undefined : { permission: "token.revoke" }}
                label="Revoke"
                title={`Revoke the token ${token}?`}
                done={`Revoked ${token}.`}
                run={(reason) => request("delete", "/tokens/{token}", { path: { token }, reason })}
              >
                <p>Every node refuses the token within two seconds.</p>
              </ActionButton>
            ),
          },
        ]}
        empty={
          <EmptyState icon={KeySquare} title="There are no API tokens">
            Create a token, and give it to the CLI as <code>MOLECULE_TOKEN</code> or send it as{" "}
            <code>Authorization: Bearer</code>.
          </EmptyState>
        }
      />
      {created && <Secret {...created} onClose={() => setCreated(undefined)} />}
    </>
  );
}

function TokenDialog(props: { onCreated: (token: NewToken) => void; onClose: () => void }) {
  const [own = VIEWER_EVERYWHERE] = useCaller().roles;
  const [name, setName] = useState("");
  const [days, setDays] = useState("90");
  const [role, setRole] = useState(own.role === "launcher" ? own : { ...own, role: "viewer" });
  const [rate, setRate] = useState("");
  const [period, setPeriod] = useState("60000");
  const quota = rate ? { rate: Number(rate), rate_per_ms: Number(period) } : {};
  const body = { name, ...role, ...quota, lifetime_ms: Number(days) * DAY_MS };
  return (
    <ActionDialog
      title="Create an API token"
      label="Create"
      done={`Created ${name}.`}
      run={(reason) => request("post", "/tokens", { body, reason }).then(props.onCreated)}
      onClose={props.onClose}
    >
      <TextField label="Name" required autoComplete="off" value={name} onChange={setName} />
      <RoleFields value={role} onChange={setRole} />
      <Select label="Expires after" value={days} onChange={setDays} options={LIFETIMES} />
      <TextField
        label="Quota (optional)"
        hint="The executions that it may start on each node."
        type="number"
        min={1}
        value={rate}
        onChange={setRate}
      />
      {rate && <Select label="Quota per" value={period} onChange={setPeriod} options={PERIODS} />}
    </ActionDialog>
  );
}

function Secret({ name, token, onClose }: NewToken & { onClose: () => void }) {
  const copy = () =>
    navigator.clipboard.writeText(token).then(
      () => toast("The token is copied."),
      () => toast("The browser refused to copy. Select the token and copy it.", "danger"),
    );
  return (
    <Dialog title={`Your new token ${name}`} isPersistent onClose={onClose}>
      <Notice tone="warning">Copy the token now. It is never shown again.</Notice>
      <pre className="code">{token}</pre>
      <div className="row end">
        <Button onClick={onClose}>Done</Button>
        <Button variant="primary" icon={Copy} onClick={copy}>
          Copy token
        </Button>
      </div>
    </Dialog>
  );
}
