import { ApiError } from "@/api/client";
import { SITE } from "@/api/site";
import { Prose } from "@/designer/forms/Hint";
import { Button, Notice } from "@/ui";
import { capitalize, formatCount, plural } from "@/ui/format";
import { Examples } from "./Examples";
import type { SaveTest } from "./Examples";
import type { Run } from "./useReplayRuns";

const TONES = {
  empty: "info",
  same: "success",
  incomplete: "warning",
  different: "warning",
  failing: "danger",
} as const;

interface Props {
  run: Run;
  saveTest?: SaveTest;
  onAllowReads: () => void;
  onRetry: () => void;
}

/** The counts, gaps and examples of one process. */
export function ReplayResult({ run, saveTest, onAllowReads, onRetry }: Props) {
  const { process, page, error, candidate } = run;
  const { environment } = candidate;
  if (!page && error instanceof ApiError && error.status === 403) {
    return (
      <small>
        {process} is not replayed here: {error.message}
      </small>
    );
  }
  if (page?.verdict === "empty") {
    return (
      <small>
        {process} has no recent executions in {environment} to replay.
      </small>
    );
  }
  const allowReads = !SITE &&
    !candidate.reads &&
    page?.skipped.some(({ reason }) => reason === "needs_read") && (
      <Button
        small
        need={{ permission: "process.dry_run", environment, process }}
        tooltip={`Send the reads to the real systems of ${environment}, at a limited rate. Nothing is written.`}
        onClick={onAllowReads}
      >
        Allow real reads
      </Button>
    );
  return (
    <>
      {page && (
        <Notice tone={TONES[page.verdict]} action={allowReads}>
          <strong>
            <Prose text={page.summary} />
          </strong>
          <p>
            Recent inputs of {process} in {environment}, replayed with and without this change.
            {page.reads > 0 && ` ${plural(page.reads, "read")} reached real systems.`}
          </p>
          {page.skipped.map(({ reason, count, explanation }) => (
            <p key={reason}>
              {formatCount(count)} not replayed: {explanation}
            </p>
          ))}
        </Notice>
      )}
      {error && (
        <Notice
          tone="warning"
          title={`The replay of ${process} did not finish`}
          action={
            <Button small onClick={onRetry}>
              Replay again
            </Button>
          }
        >
          {capitalize(error.message)}
        </Notice>
      )}
      {page && page.examples.length > 0 && <Examples {...{ run, page, saveTest }} />}
    </>
  );
}
