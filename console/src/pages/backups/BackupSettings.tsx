import { Settings2 } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { ActionDialog, Card, Facts, Loaded, Select, TextField } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { formatDuration, plural } from "@/ui/format";

type Settings = Schema<"BackupSettingsShape">;

export const CONFIGURE = { permission: "backup.configure" };
const HOUR_MS = 3_600_000;
const INTERVALS_MS = [HOUR_MS / 4, HOUR_MS, 6 * HOUR_MS, 24 * HOUR_MS];

export function BackupSettings() {
  const query = useRead("/cluster/backup/settings");
  const settings = query.data;
  const button = settings && settings.source !== "configuration" && (
    <DialogButton
      icon={Settings2}
      variant={settings.source === "none" ? "primary" : undefined}
      need={CONFIGURE}
      dialog={(onClose) => <SettingsDialog {...{ settings, onClose }} />}
    >
      {settings.source === "none" ? "Set up backups" : "Change"}
    </DialogButton>
  );
  return (
    <Card title="Location and schedule" actions={button}>
      <Loaded query={query}>
        {({ source, to, every_ms, keep }) =>
          source === "none" ? (
            <p>Backups are not set up, so nothing can be restored if the nodes' disks are lost.</p>
          ) : (
            <>
              <Facts
                items={{
                  Location: <code>{to}</code>,
                  Schedule: `Every ${formatDuration(every_ms)}`,
                  Kept: `The last ${plural(keep, "backup")}`,
                }}
              />
              {Boolean(settings?.sites_not_covered?.length) && (
                <p>These backups cover only the hub. Set up each site's own in its console.</p>
              )}
              {source === "configuration" && (
                <small>These settings are in the nodes' configuration, so change them there.</small>
              )}
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

function SettingsDialog({ settings, onClose }: { settings: Settings; onClose: () => void }) {
  const [to, setTo] = useState(settings.to);
  const [region, setRegion] = useState(settings.region ?? "");
  const [every, setEvery] = useState(String(settings.every_ms));
  const [keep, setKeep] = useState(String(settings.keep));
  const hasRegion = to.trim().startsWith("s3://");
  const body = {
    to: to.trim(),
    every_ms: Number(every),
    keep: Number(keep),
    region: (hasRegion && region.trim()) || null,
  };
  return (
    <ActionDialog
      label="Save"
      title="Set up backups"
      clearsErrorOnEdit
      run={(reason) => request("put", "/cluster/backup/settings", { body, reason })}
      done={(saved) => `Backups go to ${saved.to}.`}
      onClose={onClose}
    >
      <TextField
        label="Folder or bucket"
        placeholder="/mnt/backups"
        hint="Choose a folder on another machine that every voter has mounted, or a bucket (s3://, gs:// or az://) that accepts the machines' identity."
        value={to}
        onChange={setTo}
        required
      />
      {hasRegion && <TextField label="Region" value={region} onChange={setRegion} />}
      <Select
        label="Schedule"
        value={every}
        onChange={setEvery}
        options={[...new Set([...INTERVALS_MS, settings.every_ms])].map((ms) => ({
          value: String(ms),
          label: `Every ${formatDuration(ms)}`,
        }))}
      />
      <TextField
        label="Backups to keep"
        hint="Older backups are deleted."
        inputMode="numeric"
        pattern="[1-9][0-9]*"
        value={keep}
        onChange={setKeep}
        required
      />
      <p>
        A new location is tested, and gets its first backup at once. A restore needs the master key,
        so keep a copy of it outside the cluster.
      </p>
    </ActionDialog>
  );
}
