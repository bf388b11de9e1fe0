import { SlidersHorizontal } from "lucide-react";
import { setValue } from "@/process/edit";
import { Button, Dialog, TextField } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { environmentPath, fieldsAt } from "../files";
import type { Workspace } from "./workspace";

/** Edit the environment's text values that a draft brings along, as an imported one does. */
export function ValuesButton({ workspace }: { workspace: Workspace }) {
  const { environment, process, files, edit } = workspace;
  const path = environmentPath(environment);
  const values = Object.entries(fieldsAt(files[path], ["values"])).filter(
    ([, value]) => typeof (value ?? "") === "string",
  );
  if (!values.length) return null;
  const change = (name: string, text: string) =>
    edit(({ files }) => ({
      files: { ...files, [path]: setValue(files[path]!, ["values", name], text) },
    }));
  return (
    <DialogButton
      icon={SlidersHorizontal}
      need={{ permission: "draft.save", environment, process }}
      dialog={(onClose) => (
        <Dialog title="Environment values" isUnsaved={false} onClose={onClose}>
          <p className="muted">
            Deploying the draft sets these for all processes in {environment}.
          </p>
          {values.map(([name, value]) => (
            <TextField
              key={name}
              label={name}
              value={String(value ?? "")}
              onChange={(text) => change(name, text)}
            />
          ))}
          <div className="row end">
            <Button variant="primary" onClick={onClose}>
              Done
            </Button>
          </div>
        </Dialog>
      )}
    >
      Values
    </DialogButton>
  );
}
