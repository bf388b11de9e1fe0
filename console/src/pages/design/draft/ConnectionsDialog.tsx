import { Plug, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { useComponents } from "@/designer/forms/components";
import type { NewConnectionRequest } from "@/designer/forms/context";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { ConnectionEditor } from "@/pages/connections/form/ConnectionEditor";
import { whyIncomplete } from "@/pages/connections/form/layout";
import { connectorTitle } from "@/pages/connections/status";
import { Badge, Button, Card, DataTable, Dialog, EmptyState, IconButton } from "@/ui";
import { Loaded, Notice } from "@/ui";
import { overlay } from "../files";
import type { Files } from "../files";
import { baseAfterEdit } from "./bases";
import { addressOf, listConnections, withConnection, withoutConnection } from "./connections";
import type { Connection } from "./connections";
import type { Workspace } from "./workspace";

interface Props {
  workspace: Workspace;
  /** Opens the form for a step's new connection at once, and closes the dialog after it. */
  request?: NewConnectionRequest;
  onImport: () => void;
  onClose: () => void;
}

/** List the connections that the draft can use, and add or change them in the draft. */
export function ConnectionsDialog({ request, ...props }: Props) {
  const { environment, process, files, edit } = props.workspace;
  const components = useComponents();
  const deployed = useDeployedFiles(environment);
  const [editing, setEditing] = useState<
    { existing?: Connection; deployed?: Files; draft?: Workspace } | undefined
  >(request && {});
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

  const stopEditing = request ? props.onClose : () => setEditing(undefined);

  function save(connection: Connection, _: Files, profile: Files) {
    // A connector file that the draft or the environment already has may contain the user's changes.
    const added = Object.fromEntries(Object.entries(profile).filter(([path]) => !(path in all)));
    edit((current) => {
      // The form shows the values from when it was opened, so those are its base.
      const draft = editing?.draft ?? current;
      const files = withConnection(
        { ...added, ...draft.files },
        environment,
        connection,
        all[connection.path],
      );
      return {
        files,
        base_files: baseAfterEdit(draft, files, editing?.deployed ?? {}, environment),
      };
    });
    request?.onCreated(connection.name);
    stopEditing();
  }

  function remove(connection: Connection) {
    edit(({ files }) => ({ files: withoutConnection(files, environment, connection) }));
  }

  return (
    <Dialog title={title} size="wide" onClose={props.onClose}>
      <Loaded query={components}>
        {(catalog) =>
          editing ? (
            <>
              {existing && existing.path in deployed.files && (
                <Notice tone="warning">
                  This connection is deployed. A new address or secret applies to every process in{" "}
                  {environment} that uses it.
                </Notice>
              )}
              <ConnectionEditor
                {...{ catalog, environment, process }}
                existing={existing && { ...existing, text: all[existing.path]! }}
                draftFiles={files}
                connector={request?.connector}
                application={request?.application}
                onImport={props.onImport}
                takenNames={connections.map(({ name }) => name)}
                onSave={save}
                onCancel={stopEditing}
              />
            </>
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
                    {
                      header: "Type",
                      cell: (row) => connectorTitle(catalog, row.settings.connector),
                    },
                    {
                      header: "Address",
                      cell: (row) => {
                        const problem = whyIncomplete(catalog, all, environment, row.name);
                        if (problem)
                          return <Badge tone="warning">{problem.replace(/\.$/, "")}</Badge>;
                        return <code>{addressOf(row)}</code>;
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
                            onClick={() =>
                              setEditing({
                                existing: row,
                                deployed: deployed.files,
                                draft: props.workspace,
                              })
                            }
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
