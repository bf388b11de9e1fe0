import { useMutation } from "@tanstack/react-query";
import { Download } from "lucide-react";
import { requestFile } from "@/api/client";
import { useShares } from "@/app/session";
import { needs } from "@/pages/executions/execution";
import type { Execution } from "@/pages/executions/execution";
import { Button, toast } from "@/ui";
import { download } from "@/ui/download";

export function DownloadRejectedRows({ execution }: { execution: Execution }) {
  const isShared = useShares()("payloads");
  const id = execution.part_of || execution.id;
  const action = useMutation({
    mutationFn: () =>
      requestFile("/executions/{execution}/rejected-rows", { path: { execution: id } }),
    onSuccess: (file) => download(`rejected-${id}.csv`, file, file.type),
    onError: (error) => toast(`Nothing was downloaded. ${error.message}`, "danger"),
  });
  return (
    <Button
      small
      icon={Download}
      busy={action.isPending}
      need={needs("payload.read", execution)}
      disabledReason={isShared ? undefined : "This site does not share payloads with its hub."}
      onClick={() => action.mutate()}
    >
      Download rejected rows
    </Button>
  );
}
