import { useState } from "react";
import { Button, CancelButton, Dialog, Loaded, Notice, TextArea } from "@/ui";
import { useDeployedFiles } from "../forms/useDeployedFiles";
import { useSettled } from "../forms/useSettled";
import { useSamples } from "../samples/SampleProvider";
import styles from "./schemas.module.css";
import { ShapeTree } from "./ShapeTree";
import { schemaPath } from "./shapeView";
import { useSchemaIn } from "./useSchemas";

/** Show a schema's fields beside its file. Editing a deployed schema copies it to the draft. */
export default function SchemaDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const { environment = "", files = {}, onFilesChange } = useSamples();
  const path = schemaPath(name);
  const deployed = useDeployedFiles(environment).files;
  const [edited, setEdited] = useState<string>();
  const settled = useSettled(edited);
  const next = settled === undefined ? files : { ...files, [path]: settled };
  const query = useSchemaIn(environment, next, name);
  const text = edited ?? files[path] ?? deployed[path];
  function save() {
    onFilesChange?.(next);
    onClose();
  }
  return (
    <Dialog title={`Schema ${name}`} size="wide" onClose={onClose}>
      {text !== undefined && (
        <TextArea
          label={path}
          className={styles.source}
          rows={Math.min(12, text.split("\n").length)}
          spellCheck={false}
          readOnly={!onFilesChange}
          value={text}
          onChange={setEdited}
        />
      )}
      <Loaded query={query}>
        {({ shape, error }) =>
          shape ? <ShapeTree view={shape} /> : <Notice tone="danger">{error}</Notice>
        }
      </Loaded>
      {edited !== undefined && (
        <div className="row end">
          <CancelButton />
          <Button
            variant="primary"
            busy={edited !== settled || query.isLoading}
            disabledReason={query.data?.error}
            onClick={save}
          >
            Save schema
          </Button>
        </div>
      )}
    </Dialog>
  );
}
