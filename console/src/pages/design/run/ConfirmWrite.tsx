/** Ask before a step's write is sent. The first choice never changes the target. */

import { Send } from "lucide-react";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useAction } from "@/api/queries";
import { useDesignSite } from "@/designer/site/designSite";
import { withholds } from "@/designer/site/withheld";
import { ensureEnvironment } from "@/pages/environments/NewEnvironment";
import { Button, CancelButton, Dialog, ErrorNotice, Facts, LinkButton, Notice } from "@/ui";
import { download } from "@/ui/download";
import { formatBytes, formatList } from "@/ui/format";
import styles from "./run.module.css";
import type { Runner } from "./useRunner";

interface Props {
  runner: Runner;
}

function consequences({ is_transaction, has_key }: Schema<"WritePreview">): string {
  const scope = is_transaction
    ? "All steps of the transaction run together, for the first document. A rollback leaves the rows as they were, but a commit cannot be undone here."
    : "Sending changes a real system, and cannot be undone here. Only the step’s first request is sent, and it is never retried.";
  const afterwards = has_key
    ? "neither a draft nor the deployed process repeats it for this record"
    : "the deployed process may repeat it for this record";
  return `${scope} After a ${is_transaction ? "commit" : "request"}, ${afterwards}.`;
}

function Content({ request }: { request: Schema<"WritePreview"> }) {
  const { content, is_binary: isBinary, size_bytes: size, settings } = request;
  if (!size) return null;
  const save = () =>
    download(
      String(settings.path ?? "content").replace(/.*\//, ""),
      Uint8Array.from(atob(content), (character) => character.charCodeAt(0)),
    );
  return (
    <div className={styles.part}>
      <h3>
        Content <small>{formatBytes(size)}</small>
      </h3>
      {isBinary ? (
        <span className="row">
          <span className="muted">The content is not text.</span>
          <Button small onClick={save}>
            Download it
          </Button>
        </span>
      ) : (
        <pre className={`code ${styles.request}`} role="group" aria-label="Content" tabIndex={0}>
          {content}
        </pre>
      )}
    </div>
  );
}

function Lines({ title, values }: { title: string; values: Record<string, unknown> }) {
  const lines = Object.entries(values).map(
    ([name, value]) => `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`,
  );
  if (!lines.length) return null;
  return (
    <div className={styles.part}>
      <h3>{title}</h3>
      <pre className={`code ${styles.request}`} role="group" aria-label={title} tabIndex={0}>
        {lines.join("\n")}
      </pre>
    </div>
  );
}

function WritesAreOff({ runner }: Props) {
  const { environment } = runner.need;
  const isNew = useAll("/environments").data?.every((each) => each.environment !== environment);
  const create = useAction(async () => {
    await ensureEnvironment(environment);
    // Invariant: only "Send request" sends a confirmation, because only one node knows it is used.
    runner.live.mutate({ ...runner.live.variables!, confirmed: undefined });
  });
  const action = isNew ? (
    <Button
      small
      need={{ permission: "process.apply", environment }}
      busy={create.isPending}
      onClick={() => create.mutate()}
    >
      Create it for development
    </Button>
  ) : (
    <LinkButton small href={`/environments/${encodeURIComponent(environment)}`}>
      Open the environment
    </LinkButton>
  );
  return (
    <>
      <Notice tone="warning" action={action}>
        The environment {environment}{" "}
        {isNew ? "does not exist yet." : "does not allow writes from drafts."}
      </Notice>
      <ErrorNotice error={create.error} />
    </>
  );
}

/** Show a write exactly as it would be sent. */
export function ConfirmWrite({ runner }: Props) {
  const { data: run, variables, reset, mutate } = runner.live;
  const site = useDesignSite(runner.need.environment);
  const request = run?.result.request;
  if (!run || !request || withholds(run.result, "payloads")) return null;
  const [maySend, isTransaction] = [run.result.may_send, request.is_transaction];
  const mayTry = maySend && isTransaction;
  const send = (rollsBack: boolean) =>
    mutate({ ...variables, step: run.step, confirmed: run, rollsBack });
  return (
    <Dialog
      title={isTransaction ? "Run this transaction?" : "Send this request?"}
      size="wide"
      onClose={reset}
    >
      <div className="stack">
        {maySend ? <p>{consequences(request)}</p> : <WritesAreOff runner={runner} />}
        <code className={styles.target}>{request.target}</code>
        <Facts
          items={{
            Step: run.step,
            Environment: runner.need.environment,
            Site: run.result.site ?? (site || undefined),
            Destination: formatList(request.destinations),
            Credential: formatList(request.credentials),
          }}
        />
        <Lines title="Headers" values={request.headers} />
        <Lines title={isTransaction ? "Steps" : "Settings"} values={request.settings} />
        <Content request={request} />
        <div className="row end">
          <CancelButton autoFocus onCancel={reset} />
          <Button icon={Send} disabled={!maySend} onClick={() => send(false)}>
            {isTransaction ? "Commit" : "Send request"}
          </Button>
          <Button
            variant="primary"
            onClick={() => (mayTry ? send(true) : runner.assume(variables.until))}
          >
            {mayTry ? "Try and roll back" : "Continue without sending"}
          </Button>
        </div>
      </div>
    </Dialog>
  );
}
