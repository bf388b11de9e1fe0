import { strToU8, zipSync } from "fflate";
import { Download, Trash2 } from "lucide-react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { ActionButton, Button, toast } from "@/ui";
import { download } from "@/ui/download";
import { overlay } from "../files";
import type { Autosave } from "./autosave";
import type { Workspace } from "./workspace";

/** `apply` reads a complete repository, so the zip holds the whole environment. */
export function DownloadButton({ workspace }: { workspace: Workspace }) {
  const { environment, process, files } = workspace;
  const deployed = useDeployedFiles(environment);

  function save() {
    const all = deployed.isIncomplete ? files : overlay(deployed.files, files, environment);
    const entries = Object.entries(all).map(([path, text]) => [path, strToU8(text)] as const);
    const zip = new Uint8Array(zipSync(Object.fromEntries(entries)));
    download(`${process}-${environment}.zip`, zip, "application/zip");
    if (deployed.isIncomplete) {
      toast(
        `The files of ${environment} could not be exported, so the zip holds only the draft’s own. Merge them into your repository before you apply it.`,
        "danger",
      );
    }
  }

  return (
    <Button
      icon={Download}
      tooltip={`The draft and the other files of ${environment}, for molecule apply`}
      busy={deployed.isLoading}
      onClick={save}
    >
      Download
    </Button>
  );
}

export function DiscardButton(props: { id: string; workspace: Workspace; autosave: Autosave }) {
  const { id, autosave } = props;
  const { environment, process } = props.workspace;
  const [, navigate] = useLocation();
  return (
    <ActionButton
      label="Discard"
      title={`Discard the draft of ${process}`}
      icon={Trash2}
      isDestructive
      need={{ permission: "draft.delete", environment, process }}
      run={async (reason) => {
        await autosave.flush();
        const query = { revision: autosave.read().revision };
        await request("delete", "/drafts/{draft}", { path: { draft: id }, query, reason });
        autosave.reset();
        navigate("/processes");
      }}
      done="The draft was discarded."
    >
      <p>
        The draft, its test cases and its sample data are deleted for all users. Deployed versions
        and their tests do not change.
      </p>
    </ActionButton>
  );
}
