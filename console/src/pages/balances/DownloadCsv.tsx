import { useMutation } from "@tanstack/react-query";
import { Download } from "lucide-react";
import { Button, toast } from "@/ui";
import { download } from "@/ui/download";

export function DownloadCsv({ name, read }: { name: string; read: () => Promise<Blob> }) {
  const action = useMutation({
    mutationFn: read,
    onSuccess: (file) => download(`${name}.csv`, file, file.type),
    onError: (error) => toast(`Nothing was downloaded. ${error.message}`, "danger"),
  });
  return (
    <Button icon={Download} busy={action.isPending} onClick={() => action.mutate()}>
      Download CSV
    </Button>
  );
}
