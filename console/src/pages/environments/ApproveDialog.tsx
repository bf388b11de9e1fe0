import { request } from "@/api/client";
import { useAll } from "@/api/paging";
import { useCan } from "@/app/session";
import { useReplay } from "@/pages/design/replay/useReplay";
import { ActionDialog } from "@/ui";
import type { Change } from "./changes";

export function ApproveDialog({ change, onClose }: { change: Change; onClose: () => void }) {
  const { environment, id: promotion, processes } = change;
  // New settings also reach the processes that keep their version.
  const enabled = useCan()({ permission: "process.list", environment }) && change.changes_settings;
  const deployed = useAll("/processes", { query: { environment } }, { enabled });
  const replaced = processes.filter(
    (each) => each.previous_version && each.version !== each.previous_version,
  );
  const staying = (enabled ? (deployed.data ?? []) : []).filter(
    ({ process }) => !replaced.some((each) => each.process === process),
  );
  const affected = deployed.isLoading
    ? []
    : [...replaced.filter((each) => each.version), ...staying];
  const replay = useReplay({
    candidate: { environment, promotion },
    subjects: affected.map(({ process }) => ({ process })),
  });
  return (
    <ActionDialog
      label="Approve and deploy"
      title="Approve this request?"
      size="wide"
      done={`Deployed to ${environment}.`}
      isBlocked={deployed.isLoading || replay.isBlocked}
      onClose={onClose}
      run={(reason) =>
        replay.send((acceptance) =>
          request("post", "/promotions/{promotion}/approve", {
            path: { promotion },
            body: { reason, ...acceptance },
          }),
        )
      }
    >
      {replay.results}
      <p>Approving deploys exactly this diff to {environment} now.</p>
      {replay.consent}
    </ActionDialog>
  );
}
