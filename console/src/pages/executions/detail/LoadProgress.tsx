import { keepPreviousData } from "@tanstack/react-query";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { DownloadRejectedRows } from "@/pages/failures/DownloadRejectedRows";
import { Card, Facts } from "@/ui";
import { formatCount, formatDuration } from "@/ui/format";
import { Gauge } from "@/ui/Gauge";
import { UNFINISHED } from "../execution";
import type { Execution } from "../execution";
import { useDeadLetterCount } from "./reads";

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
  const deadLetters = useDeadLetterCount(execution);
  const progress = data?.execution === execution.id && data.progress;
  if (!progress) return null;
  const { rows_per_second: rate, time_left_ms: leftMs } = progress;
  return (
    <Card
      title="Progress"
      actions={deadLetters > 0 && <DownloadRejectedRows execution={execution} />}
    >
      <div className="stack">
        <Facts
          items={{
            "Rows read": formatCount(progress.read),
            "Rows written": formatCount(progress.written),
            "Rows left out": progress.left_out ? formatCount(progress.left_out) : null,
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
