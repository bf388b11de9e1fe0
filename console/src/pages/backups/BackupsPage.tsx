import { Lock } from "lucide-react";
import { describeMissing } from "@/api/permissions";
import { useCan } from "@/app/session";
import { EmptyState, Page } from "@/ui";
import { HeldWork } from "./HeldWork";
import { BackupSettings, CONFIGURE } from "./BackupSettings";
import { BackupButton, LastBackup } from "./LastBackup";
import { Retention } from "./Retention";

const READ = { permission: "backup.read" };

export default function BackupsPage() {
  const can = useCan();
  return (
    <Page
      title="Backups"
      description="The last backup, and how much data the cluster keeps."
      actions={<BackupButton />}
    >
      <HeldWork />
      {can(READ) ? (
        <LastBackup />
      ) : (
        <EmptyState icon={Lock} title="You cannot see backups">
          {describeMissing(READ)}
        </EmptyState>
      )}
      {can(CONFIGURE) && <BackupSettings />}
      {can({ permission: "retention.read" }) && <Retention />}
    </Page>
  );
}
