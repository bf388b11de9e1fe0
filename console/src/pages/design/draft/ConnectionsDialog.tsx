import { Plug, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { useComponents } from "@/designer/forms/components";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { Badge, Button, Card, DataTable, Dialog, EmptyState, IconButton, Loaded } from "@/ui";
import { overlay } from "../files";
import { addressFields, ConnectionForm, missingFields } from "./ConnectionForm";
import { isPlaceholder, listConnections, withConnection, withoutConnection } from "./connections";
import type { Connection } from "./connections";
import type { Workspace } from "./workspace";

/** List the connections that the draft can use, and add or change them in the draft. */
export function ConnectionsDialog(props: { workspace: Workspace; onClose: () => void }) {
  const { environment, process, files, edit } = props.workspace;
  const components = useComponents();
  const deployed = useDeployedFiles(environment);
  const [editing, setEditing] = useState<{ existing?: Connection }>();
  const existing = editing?.existing;
  const all = overlay(deployed.files, files, environment);
  const connections = listConnections(all, environment).sort(
    (a, b) => Number(b.path in files) - Number(a.path in files),
  );
  const need = { permission: "draft.save", environment, process };
  const title = editing
    ? existing
      ? `Connection ${existing.name}`
      : "New connection"
    : "Connections";
  const empty = (
    <EmptyState icon={Plug} title="No connections yet">
      A connection tells steps how to reach a service, a database, a broker or a file server.
    </EmptyState>
  );

  function save(connection: Connection) {
    edit(({ files }) => ({
      files: withConnection(files, environment, connection, all[connection.path]),
    }));
    setEditing(undefined);
  }

  function remove(connection: Connection) {
    edit(({ files }) => ({ files: withoutConnection(files, environment, connection) }));
  }

  return (
    <Dialog title={title} size="wide" onClose={props.onClose}>
      <Loaded query={components}>
        {(catalog) =>
          editing ? (
            <ConnectionForm
              {...{ catalog, environment, existing }}
              isDeployed={Boolean(existing && existing.path in deployed.files)}
              takenNames={connections.map(({ name }) => name)}
              onSave={save}
              onCancel={() => setEditing(undefined)}
            />
          ) : (
            <>
              <p className="muted">
                Steps can use these connections in {environment}. Changes take effect when you
                deploy the draft.
              </p>
              <Card flush>
                <DataTable
                  label="Connections"
                  rows={connections}
                  rowKey={(row) => row.path}
                  empty={empty}
                  columns={[
                    { header: "Connection", cell: (row) => row.name },
                    { header: "Connector", cell: (row) => String(row.settings.connector) },
                    {
                      header: "Address",
                      cell: (row) => {
                        if (isPlaceholder(row.address) || missingFields(catalog, row).length) {
                          return <Badge tone="warning">Needs an address</Badge>;
                        }
                        const [first] = addressFields(catalog, row.settings, row.address);
                        return <code>{String(row.address[first?.key ?? ""] ?? "")}</code>;
                      },
                    },
                    {
                      header: "Defined in",
                      cell: (row) => (row.path in files ? "This draft" : environment),
                    },
                    {
                      header: "Actions",
                      kind: "actions",
                      cell: (row) => (
                        <>
                          {row.path in files && (
                            <IconButton
                              small
                              need={need}
                              icon={Trash2}
                              label={`Remove ${row.name} from the draft`}
                              onClick={() => remove(row)}
                            />
                          )}
                          <Button
                            small
                            need={need}
                            aria-label={`Edit ${row.name}`}
                            onClick={() => setEditing({ existing: row })}
                          >
                            Edit
                          </Button>
                        </>
                      ),
                    },
                  ]}
                />
              </Card>
              <div className="row spread">
                <Button
                  icon={Plus}
                  need={need}
                  busy={deployed.isLoading}
                  onClick={() => setEditing({})}
                >
                  Add connection
                </Button>
                <Button variant="primary" onClick={props.onClose}>
                  Done
                </Button>
              </div>
            </>
          )
        }
      </Loaded>
    </Dialog>
  );
}
