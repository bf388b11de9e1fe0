import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { request } from "@/api/client";
import { Dialog, Loaded, Notice } from "@/ui";
import { ReplaceDialog } from "./ReplaceDialog";

interface DeployedTable {
  environment: string;
  process: string;
  path: string;
  text: string;
}

/** Return the table of the latest earlier deployment in which it was different. */
async function readEarlier({ environment, process, path, text }: DeployedTable) {
  const { deployments } = await request("get", "/processes/{process}", { path: { process } });
  const former = deployments.find((each) => each.environment === environment)?.former ?? [];
  for (const { version } of former) {
    const { files } = await request("get", "/processes/{process}/versions/{version}", {
      path: { process, version },
    });
    if (files[path] !== text) return files[path] ?? null;
  }
  return null;
}

/** Deploy a table's earlier rows. Unlike a rollback, this keeps later changes to the processes. */
export function UndoDialog({ onClose, ...props }: DeployedTable & { onClose: () => void }) {
  const [table] = useState(props);
  const query = useQuery({
    queryKey: ["earlier table", table],
    queryFn: () => readEarlier(table),
    staleTime: "static",
    refetchInterval: false,
    gcTime: 0,
  });
  if (query.data) return <ReplaceDialog {...table} restored={query.data} onClose={onClose} />;
  return (
    <Dialog title={`Undo the last change to ${table.path}`} onClose={onClose}>
      <Loaded query={query}>
        {() => (
          <Notice>This table has not changed in the stored versions of {table.process}.</Notice>
        )}
      </Loaded>
    </Dialog>
  );
}
