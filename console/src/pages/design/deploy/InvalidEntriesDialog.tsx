import { ownerName } from "@/designer/editor/problems";
import type { DraftEntry } from "@/designer/forms/invalidEntries";
import { parseProcess } from "@/process/model";
import { Button, Dialog, Notice } from "@/ui";
import type { Files } from "../files";

interface Props {
  entries: readonly DraftEntry[];
  files: Files;
  onShowStep: (path: string | undefined) => void;
  onDiscard: (entry: DraftEntry) => void;
  onClose: () => void;
}

/** Stand in for the deployment, which would use the earlier values of these fields. */
export function InvalidEntriesDialog({ entries, files, onShowStep, onDiscard, onClose }: Props) {
  return (
    <Dialog title="Fix these errors before you deploy" size="wide" onClose={onClose}>
      {entries.map((entry) => {
        const { file, owner, field, message } = entry;
        const name = ownerName(parseProcess(files[file] ?? ""), owner);
        const actions = (
          <span className="row">
            <Button small onClick={() => onShowStep(owner)}>
              Go to {name}
            </Button>
            <Button small onClick={() => onDiscard(entry)}>
              Keep the earlier value
            </Button>
          </span>
        );
        return (
          <Notice key={[file, owner, field].join()} tone="danger" title={name} action={actions}>
            {message}
          </Notice>
        );
      })}
      <div className="row end">
        <Button onClick={onClose}>Back to the draft</Button>
      </div>
    </Dialog>
  );
}
