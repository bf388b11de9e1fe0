import { useState } from "react";
import { Dialog, Notice } from "@/ui";
import type { Sample } from "../samples/SampleProvider";
import { isJsonSchema, shapeOfSamples, shapeOfSchema } from "../samples/shape";
import type { Shape } from "../samples/shape";
import { PasteJson, UploadSample } from "../samples/sources";

/** Ask for a JSON Schema or an example of the output, and return its fields. */
export function TargetImport({
  onImport,
  onClose,
}: {
  onImport: (shape: Shape) => void;
  onClose: () => void;
}) {
  const [isEmpty, setEmpty] = useState(false);
  const load = ({ documents }: Sample) => {
    const values = documents.map(({ value }) => value);
    const shape = isJsonSchema(values[0]) ? shapeOfSchema(values[0]) : shapeOfSamples(values);
    if (!shape.children.length) return setEmpty(true);
    onImport(shape);
    onClose();
  };
  return (
    <Dialog title="Import target fields" onClose={onClose}>
      <p className="muted">
        Upload or paste a JSON Schema, or an example of the output. Its fields are added to the
        target, and existing mappings stay.
      </p>
      <UploadSample onLoad={load} />
      <PasteJson onLoad={load} isOneValue />
      {isEmpty && (
        <Notice tone="danger">
          This has no fields. Use an object, or a schema with <code>properties</code>.
        </Notice>
      )}
    </Dialog>
  );
}
