import { Save } from "lucide-react";
import { useState } from "react";
import { useParams } from "wouter";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { READ_ONCE, useAction, useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { ProcessEditor } from "@/designer/editor/ProcessEditor";
import { SampleProvider } from "@/designer/samples/SampleProvider";
import { Badge, Button, ErrorNotice, Loaded, Page, toast } from "@/ui";

export default function DraftPage() {
  const { id = "" } = useParams();
  const query = useRead("/drafts/{draft}", { path: { draft: id } }, READ_ONCE);
  return <Loaded query={query}>{(draft) => <DraftEditor key={id} draft={draft} />}</Loaded>;
}

function DraftEditor({ draft }: { draft: Schema<"DraftShape"> }) {
  const { environment, process } = draft;
  const [files, setFiles] = useState(draft.files);
  const [revision, setRevision] = useState(draft.revision);
  const path =
    Object.keys(files).find((each) => each.startsWith("processes/")) ?? `processes/${process}.yaml`;
  const need = { permission: "draft.save", environment, process };
  const readOnly = !useCan()(need);
  const save = useAction(async () => {
    const body = { revision, files };
    const saved = await request("put", "/drafts/{draft}", { path: { draft: draft.id }, body });
    setRevision(saved.revision);
    toast("The draft was saved.");
  });
  return (
    <Page
      fill
      title={process}
      status={<Badge>Draft for {environment}</Badge>}
      actions={
        <Button
          variant="primary"
          icon={Save}
          need={need}
          busy={save.isPending}
          onClick={() => save.mutate()}
        >
          Save
        </Button>
      }
    >
      <ErrorNotice error={save.error} />
      <SampleProvider environment={environment} process={process}>
        <ProcessEditor
          {...{ environment, files, path, readOnly }}
          text={files[path] ?? ""}
          onChange={(text) => setFiles({ ...files, [path]: text })}
        />
      </SampleProvider>
    </Page>
  );
}
