import { FileDiff, Undo2 } from "lucide-react";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { RollbackDialog } from "@/pages/environments/RollbackDialog";
import { VersionDiff } from "@/pages/environments/CompareDialog";
import { Badge, Card, DataTable, Dialog, Time } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { Subject } from "@/ui/Subject";
import { useVersions } from "@/ui/Version";
import type { Deployment } from "./status";
import { versionRows } from "./versionHistory";

/** List the active version and those that it can be rolled back to, newest first. */
export function Versions({ deployment }: { deployment: Deployment }) {
  const { environment, process } = deployment;
  const enabled = useCan()({ permission: "process.history", environment });
  const history = useRead("/deployments", { query: { environment } }, { enabled }).data?.items;
  const environments = useRead("/environments").data?.items ?? [];
  const { name } = useVersions(process);
  const rows = versionRows(deployment, history ?? []);
  return (
    <Card title="Versions" flush>
      <DataTable
        label="Versions"
        rows={rows}
        rowKey={(row) => `${row.version} ${row.activated_at_ms}`}
        empty={null}
        columns={[
          {
            header: "Version",
            cell: ({ version }) => <strong title={version}>{name(version)}</strong>,
          },
          {
            header: "Deployed",
            cell: (row) => (
              <>
                <Time exact ms={row.activated_at_ms} />{" "}
                {row.state === "active" && <Badge tone="success">Active</Badge>}
                {row.state === "undone" && <Badge>Rolled back</Badge>}
              </>
            ),
          },
          { header: "Author", cell: (row) => <Subject name={row.actor} /> },
          {
            header: "Reason",
            isHidden: !rows.some((row) => row.reason),
            cell: (row) => row.reason,
          },
          {
            header: "Actions",
            kind: "actions",
            cell: (row) => (
              <>
                {row.state !== "active" && (
                  <DialogButton
                    small
                    icon={Undo2}
                    aria-label={`${row.state === "undone" ? "Restore" : "Roll back to"} ${name(row.version)}`}
                    need={{ permission: "process.rollback", environment, process }}
                    dialog={(onClose) => (
                      <RollbackDialog
                        {...{ environments, onClose }}
                        deployment={{ ...deployment, former: [row] }}
                      />
                    )}
                  >
                    {row.state === "undone" ? "Restore" : "Roll back"}
                  </DialogButton>
                )}
                <DialogButton
                  small
                  icon={FileDiff}
                  aria-label={`Changes in ${name(row.version)}`}
                  need={{ permission: "version.read", environment, process }}
                  dialog={(onClose) => (
                    <Dialog
                      title={`Changes in version ${name(row.version)}`}
                      size="wide"
                      onClose={onClose}
                    >
                      <p className="muted">
                        {row.previous
                          ? `Compared with the version that it replaced, ${name(row.previous)}.`
                          : "This is the oldest version in the list, so all its files are shown."}
                      </p>
                      <VersionDiff process={process} from={row.previous} to={row.version} />
                    </Dialog>
                  )}
                >
                  Changes
                </DialogButton>
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}
