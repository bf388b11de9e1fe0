import { Download } from "lucide-react";
import { useState } from "react";
import { ApiError, request } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { Button, CancelButton, Dialog, EnvironmentSelect, ErrorNotice, Notice } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { download } from "@/ui/download";
import { formatList } from "@/ui/format";
import { byStage } from "../stages";

/** Download an environment as a repository. Without `environment`, the user chooses one. */
export function ExportButton({ environment }: { environment?: string }) {
  return (
    <DialogButton
      icon={Download}
      need={{ permission: "process.export", environment, anywhere: !environment }}
      dialog={(onClose) => <ExportDialog given={environment} onClose={onClose} />}
    >
      Export
    </DialogButton>
  );
}

function ExportDialog({ given, onClose }: { given?: string; onClose: () => void }) {
  const [chosen, choose] = useState(given);
  const first = byStage(useRead("/environments").data?.items ?? [])[0]?.environment;
  const environment = chosen ?? first ?? "";
  const save = useAction(async (newest: boolean) => {
    const [{ files, tests }, { toZip }] = await Promise.all([
      request("get", "/environments/{environment}/files", {
        path: { environment },
        query: { fresh: true, tests: true, newest },
      }),
      import("./archive"),
    ]);
    download(`${environment}.zip`, toZip({ ...files, ...tests }), "application/zip");
    onClose();
  });
  const problem = save.error instanceof ApiError ? save.error.problem : {};
  const { differing } = problem as { differing?: string[] };
  return (
    <Dialog title={`Export ${given ?? "an environment"}`} onClose={onClose}>
      <p>
        The zip file holds the active processes, connections, lookup tables, settings and tests, as
        the folder that <code>molecule apply</code> reads. Commit it to keep changes made in the
        console. Credential values and drafts are not included.
      </p>
      {!given && (
        <EnvironmentSelect
          value={environment}
          onChange={(name) => {
            choose(name);
            save.reset();
          }}
        />
      )}
      {differing ? (
        <Notice tone="warning" title="Processes have different copies of a file">
          A folder holds only one copy of {formatList(differing)}. If you export the newest,
          applying the folder updates the processes that have an older one.
        </Notice>
      ) : (
        <ErrorNotice error={save.error} />
      )}
      <div className="row end">
        <CancelButton />
        <Button
          variant="primary"
          icon={Download}
          need={{ permission: "process.export", environment }}
          busy={save.isPending}
          onClick={() => save.mutate(Boolean(differing))}
        >
          {differing ? "Download with the newest copies" : "Download zip"}
        </Button>
      </div>
    </Dialog>
  );
}
