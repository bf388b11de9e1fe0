/** Start editing a deployed process, or add one of its executions to a draft as a test case. */

import { Pencil } from "lucide-react";
import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useAction } from "@/api/queries";
import { useCan } from "@/app/session";
import { Button, CancelButton, Card, Dialog, ErrorNotice, Select, toast } from "@/ui";
import { formatInstant, formatList } from "@/ui/format";
import { findFile } from "../files";
import { FilesWarning } from "../FilesWarning";
import { sampleDataOfCase } from "../sampleData";
import { withBuiltCase } from "../testCases";
import { DraftTable } from "./DraftTable";
import type { Deployment } from "./status";

type Scope = Pick<Deployment, "environment" | "process">;

function useDrafts({ environment, process }: Scope) {
  const enabled = useCan()({ permission: "draft.list", environment, process });
  return useAll("/drafts", { query: { environment, process } }, { enabled });
}

/** Copy only the process file. The environment supplies connections, tables and called processes. */
export async function draftOf({ environment, process }: Scope, version: string) {
  const { files } = await request("get", "/processes/{process}/versions/{version}", {
    path: { process, version },
  });
  const path = findFile(files, "processes", process) ?? `processes/${process}.yaml`;
  return { environment, process, base_version: version, files: { [path]: files[path] ?? "" } };
}

export function EditButton({ deployment }: { deployment: Deployment }) {
  const { environment, process, version, source } = deployment;
  const [, navigate] = useLocation();
  const [isAsking, setAsking] = useState(false);
  const query = useDrafts(deployment);
  const drafts = query.data ?? [];
  const create = useAction(async () => {
    const body = await draftOf(deployment, version);
    navigate(`/drafts/${(await request("post", "/drafts", { body })).id}`);
  });

  function edit() {
    const [first, second] = drafts;
    if (source !== "console" || second || (first && first.base_version !== version)) {
      setAsking(true);
    } else if (first) navigate(`/drafts/${first.id}`);
    else create.mutate(undefined, { onError: () => setAsking(true) });
  }

  return (
    <>
      <Button
        variant="primary"
        icon={Pencil}
        need={{ permission: "draft.create", environment, process }}
        busy={query.isLoading || create.isPending}
        onClick={edit}
      >
        Edit
      </Button>
      {isAsking && (
        <Dialog
          title={`Edit ${process}`}
          size={drafts.length ? "wide" : "normal"}
          onClose={() => setAsking(false)}
        >
          {source !== "console" && <FilesWarning />}
          <p>
            {drafts.length > 0 && "Continue one of these drafts, or start a new one. "}
            The active version keeps running until you deploy the draft.
          </p>
          {drafts.length > 0 && (
            <Card flush>
              <DraftTable drafts={drafts} deployed={[deployment]} />
            </Card>
          )}
          <ErrorNotice error={create.error} />
          <div className="row end">
            <CancelButton />
            <Button variant="primary" busy={create.isPending} onClick={() => create.mutate()}>
              Start a new draft
            </Button>
          </div>
        </Dialog>
      )}
    </>
  );
}

/** Save a test case in the chosen draft, or else in a new draft of `version`. Returns its ID. */
export async function addToDraft(
  scope: Scope,
  version: string,
  built: Schema<"ExecutionTestCase">,
  chosen = "",
) {
  let id = chosen;
  if (!id) {
    const draft = await draftOf(scope, version);
    const body = { ...draft, sample_data: sampleDataOfCase(built.case) };
    ({ id } = await request("post", "/drafts", { body }));
  }
  // Even a new draft may have tests, because it gets those of the deployed process.
  const path = { draft: id };
  const draft = await request("get", "/drafts/{draft}", { path, query: { fresh: true } });
  const files = withBuiltCase(draft.files, built);
  await request("put", "/drafts/{draft}", { path, body: { revision: draft.revision, files } });
  return id;
}

export function describeCase({ assumed, reproduces }: Schema<"ExecutionTestCase">): string {
  const examples = `Responses are not recorded, so it uses examples for ${formatList(assumed)}.`;
  return [
    "The test case was saved.",
    assumed.length ? examples : "",
    reproduces ? "" : "It does not yet end as the execution did: adjust its responses.",
  ].join(" ");
}

interface TestFromProps extends Scope {
  execution: string;
  deployment?: Deployment;
  onClose: () => void;
}

export function TestFromDialog({ execution, deployment, onClose, ...scope }: TestFromProps) {
  const [, navigate] = useLocation();
  const query = useDrafts(scope);
  const drafts = query.data ?? [];
  const [choice, setChoice] = useState<string>();
  const chosen = choice ?? drafts[0]?.id ?? "";
  const save = useAction(async () => {
    const built = await request("get", "/executions/{execution}/test-case", {
      path: { execution },
    });
    if (built.process !== scope.process) {
      throw new Error(
        `This is an execution of ${built.process}. Open it and try again from there.`,
      );
    }
    const id = await addToDraft(scope, deployment?.version ?? built.version, built, chosen);
    toast(describeCase(built));
    navigate(`/drafts/${id}?panel=tests`, { replace: true });
  });
  return (
    <Dialog title="Save the execution as a test case" onClose={onClose}>
      <p>
        The test case has the input of <code>{execution}</code> and expects the same outcome. It is
        saved in a draft, where you can reproduce the problem and fix it with nothing sent.
      </p>
      {deployment && deployment.source !== "console" && <FilesWarning />}
      {drafts.length > 0 && (
        <Select
          label="Draft"
          value={chosen}
          onChange={setChoice}
          options={[
            ...drafts.map(({ id, saved_by, saved_at_ms }) => ({
              value: id,
              label: `Saved by ${saved_by.replace(/^user:/, "")}, ${formatInstant(saved_at_ms)}`,
            })),
            { value: "", label: "A new draft" },
          ]}
        />
      )}
      <small>The audit log records who views payloads.</small>
      <ErrorNotice error={save.error} />
      <div className="row end">
        <CancelButton />
        <Button
          variant="primary"
          need={{ permission: chosen ? "draft.save" : "draft.create", ...scope }}
          busy={query.isLoading || save.isPending}
          onClick={() => save.mutate()}
        >
          Save test case
        </Button>
      </div>
    </Dialog>
  );
}
