import { KeyRound, Plus } from "lucide-react";
import { Link } from "wouter";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { useDependencies } from "@/pages/connections/dependencies";
import { ActionButton, Badge, Card, DataTable, EmptyState } from "@/ui";
import { ErrorNotice, Loaded, Notice, Page, Time, useUrlState } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import { DialogButton } from "@/ui/DialogButton";
import { plural } from "@/ui/format";
import { Subject } from "@/ui/Subject";
import { CredentialDialog } from "./CredentialDialog";

interface Row {
  environment: string;
  credential: string;
  stored?: Schema<"CredentialShape">;
  connections: Set<string>;
}

/** Combine the stored credentials with those that connections need. Missing ones come first. */
function toRows(
  items: Schema<"CredentialShape">[],
  uses: ReturnType<typeof useDependencies>["uses"],
): Row[] {
  const rows = new Map<string, Row>();
  const row = (environment: string, credential: string) => {
    const key = `${environment}/${credential}`;
    const entry = rows.get(key) ?? { environment, credential, connections: new Set<string>() };
    rows.set(key, entry);
    return entry;
  };
  for (const item of items) row(item.environment, item.credential).stored = item;
  for (const { environment, connection, credentials } of uses) {
    for (const name of credentials) row(environment, name).connections.add(connection);
  }
  return [...rows.values()].sort((a, b) => Number(!!a.stored) - Number(!!b.stored));
}

export default function CredentialsPage() {
  const [environment] = useUrlState("environment");
  const query = useRead("/credentials", { query: { environment } });
  const { uses, error } = useDependencies(environment);
  const rows = query.data ? toRows(query.data.items, uses) : [];
  const missing = rows.filter(({ stored }) => !stored).length;
  return (
    <Page
      title="Credentials"
      description="Secrets for connections. You can set and replace a value, but nobody can read it back."
      actions={
        <DialogButton
          variant="primary"
          icon={Plus}
          need={{ permission: "credential.set", environment, anywhere: true }}
          dialog={(onClose) => <CredentialDialog environment={environment} onClose={onClose} />}
        >
          Add credential
        </DialogButton>
      }
    >
      <div className="filters">
        <EnvironmentFilter />
      </div>
      <ErrorNotice error={error} />
      {missing > 0 && (
        <Notice tone="warning">
          {plural(missing, "credential is", "credentials are")} missing. Steps fail until their
          credential has a value.
        </Notice>
      )}
      <Card flush>
        <Loaded query={query}>{() => <CredentialTable rows={rows} />}</Loaded>
      </Card>
    </Page>
  );
}

function CredentialTable({ rows }: { rows: Row[] }) {
  return (
    <DataTable
      label="Credentials"
      rows={rows}
      rowKey={(row) => `${row.environment}/${row.credential}`}
      columns={[
        { header: "Credential", cell: (row) => <strong>{row.credential}</strong> },
        { header: "Environment", cell: (row) => row.environment },
        {
          header: "Value",
          cell: ({ stored }) => (
            <Badge tone={stored ? "success" : "danger"}>{stored ? "Set" : "Missing"}</Badge>
          ),
        },
        {
          header: "Connections",
          cell: ({ environment, connections }) => (
            <div className="row">
              {[...connections].map((name) => (
                <Link key={name} href={`/connections/${environment}/${name}`}>
                  {name}
                </Link>
              ))}
              {!connections.size && <span className="muted">–</span>}
            </div>
          ),
        },
        { header: "Set by", cell: (row) => <Subject name={row.stored?.actor ?? ""} /> },
        { header: "Last set", cell: (row) => <Time ms={row.stored?.set_at_ms} /> },
        { header: "Actions", kind: "actions", cell: (row) => <Actions {...row} /> },
      ]}
      empty={
        <EmptyState icon={KeyRound} title="No credentials are stored">
          Add a password or an API key here, and name it in a connection's settings, such as{" "}
          <code>credential: crm-token</code>.
        </EmptyState>
      }
    />
  );
}

function Actions({ environment, credential, stored, connections }: Row) {
  const path = { environment, credential };
  return (
    <>
      <DialogButton
        small
        need={{ permission: "credential.set", environment }}
        dialog={(onClose) => <CredentialDialog {...path} replaces={!!stored} onClose={onClose} />}
      >
        {stored ? "Replace" : "Set value"}
      </DialogButton>
      {stored && (
        <ActionButton
          small
          isDestructive
          need={{ permission: "credential.delete", environment }}
          label="Delete"
          title={`Delete ${credential} from ${environment}?`}
          done={`Deleted ${credential}.`}
          run={(reason) =>
            request("delete", "/credentials/{environment}/{credential}", { path, reason })
          }
        >
          <p>
            The value cannot be recovered.
            {connections.size > 0 &&
              ` Steps that use ${[...connections].join(", ")} fail until you set it again.`}
          </p>
        </ActionButton>
      )}
    </>
  );
}
