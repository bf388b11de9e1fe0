import { DatabaseBackup } from "lucide-react";
import { request } from "@/api/client";
import { POLLED, useRead } from "@/api/queries";
import { ActionButton, Badge, Card, EmptyState, Facts, Loaded, Notice, Time } from "@/ui";
import { formatBytes } from "@/ui/format";

export function BackupButton({ site }: { site?: string }) {
  return (
    <ActionButton
      variant="primary"
      icon={DatabaseBackup}
      need={{ permission: "backup.start" }}
      label="Back up now"
      title="Create a backup?"
      run={(reason) => request("post", "/cluster/backup", { body: {}, reason, site })}
      done={({ under_way }) => (under_way ? "The backup has started." : "The backup is complete.")}
    >
      <p>
        The cluster keeps working meanwhile. The file is encrypted, and goes to the backup location.
      </p>
    </ActionButton>
  );
}

export function LastBackup({ site }: { site?: string }) {
  const query = useRead("/cluster/backup", { site }, POLLED);
  const running = query.data?.under_way && <Badge tone="info">A backup is running</Badge>;
  return (
    <Card title="Last backup" actions={running}>
      {query.data?.failure && (
        <Notice tone="danger" title="The last attempt failed">
          <Time ms={query.data.failed_at_ms} /> on {query.data.failure}
        </Notice>
      )}
      <Loaded query={query}>
        {(backup) =>
          backup.is_missing ? (
            <Notice tone="danger" title="The last backup is missing">
              <code>{backup.name}</code> is no longer in the backup location, so it cannot be
              restored from there. Put the files back, or back up now.
            </Notice>
          ) : backup.name ? (
            <>
              <Facts
                items={{
                  Created: <Time ms={backup.made_at_ms} />,
                  Verified: <Time ms={backup.verified_at_ms} />,
                  Size: formatBytes(backup.size_bytes),
                  "Written by": backup.node,
                  "Restorable up to": (
                    <Time exact ms={Math.max(backup.log_archived_until_ms, backup.made_at_ms)} />
                  ),
                }}
              />
              <code>{backup.name}</code>
              <small>A restore needs the master key. Keep a copy of it outside the cluster.</small>
            </>
          ) : (
            <EmptyState icon={DatabaseBackup} title="There is no backup yet">
              An administrator can set up backups on {site ? "the site's own" : "this"} page.
            </EmptyState>
          )
        }
      </Loaded>
    </Card>
  );
}
