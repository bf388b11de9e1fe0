import { keepPreviousData, useMutation } from "@tanstack/react-query";
import { Download } from "lucide-react";
import { requestFile } from "@/api/client";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { useShares } from "@/app/session";
import { Button, Card, Facts, toast } from "@/ui";
import { download } from "@/ui/download";
import { formatCount, formatDuration } from "@/ui/format";
import { Gauge } from "@/ui/Gauge";
import { needs, UNFINISHED } from "../execution";
import type { Execution } from "../execution";

/** A load writes a checkpoint this often, and no event announces it. */
const REFRESH_MS = 2_000;

/** Show the rows that an execution has read, written and rejected, if it has a long list. */
export function LoadProgress({ execution }: { execution: Execution }) {
  const isFinished = !UNFINISHED.includes(execution.state);
  const { data } = useRead(
    "/executions/{execution}/progress",
    { path: { execution: execution.id }, query: { fresh: isFinished || undefined } },
    {
      placeholderData: keepPreviousData,
      staleTime: isFinished ? "static" : 0,
      refetchInterval: execution.state === "ASSIGNED" && REFRESH_MS,
    },
  );
  const progress = data?.execution === execution.id && data.progress;
  if (!progress) return null;
  const { rows_per_second: rate, time_left_ms: leftMs } = progress;
  return (
    <Card
      title="Progress"
      actions={progress.rejected > 0 && <DownloadRejectedRows execution={execution} />}
    >
      <div className="stack">
        <Facts
          items={{
            "Rows read": formatCount(progress.read),
            "Rows written": formatCount(progress.written),
            "Rows rejected": formatCount(progress.rejected),
            [progress.step ? "Rate" : "Mean rate"]:
              rate && `${formatCount(rate < 10 ? rate : Math.round(rate))} rows/s`,
            "Time left in this step": leftMs && formatDuration(Math.ceil(leftMs / 1_000) * 1_000),
          }}
        />
        {progress.step && <CurrentStep {...progress} />}
      </div>
    </Card>
  );
}

function CurrentStep({ step, done, total, total_is_estimate }: Schema<"RowCounts">) {
  const all = total ? ` of ${total_is_estimate ? "about " : ""}${formatCount(total)}` : "";
  return (
    <Gauge
      label={`Step ${step}`}
      text={`${formatCount(done)}${all} rows`}
      share={total ? done / total : undefined}
      tone="accent"
    />
  );
}

function DownloadRejectedRows({ execution }: { execution: Execution }) {
  const isShared = useShares()("payloads");
  const action = useMutation({
    mutationFn: () =>
      requestFile("/executions/{execution}/rejected-rows", { path: { execution: execution.id } }),
    onSuccess: (file) => download(`rejected-${execution.id}.csv`, file, file.type),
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
