import { ClipboardPaste, FlaskConical, History, Trash2 } from "lucide-react";
import { useState } from "react";
import { Button, EmptyState, IconButton, JsonView, Notice } from "@/ui";
import { plural } from "@/ui/format";
import { DocumentPager } from "./DocumentPager";
import { processIn } from "./previewFile";
import { NO_SAMPLE, useSamples } from "./SampleProvider";
import type { Sample } from "./SampleProvider";
import { ExecutionPicker, PasteJson, UploadSample } from "./sources";
import { currentWarnings } from "./untypedNumbers";

/** Load sample input from a file, a past execution or pasted JSON, and show it. */
export function SamplePanel({ onLoaded }: { onLoaded?: () => void }) {
  const samples = useSamples();
  const { documents, origin, index, setSample, environment, process } = samples;
  const warnings = currentWarnings(processIn(samples.files), samples);
  const [source, setSource] = useState<"paste" | "execution">();
  const load = (sample: Sample) => {
    setSample(sample);
    setSource(undefined);
    if (!sample.warnings?.length) onLoaded?.();
  };
  const toggle = (name: typeof source) => ({
    "aria-pressed": source === name,
    onClick: () => setSource(source === name ? undefined : name),
  });
  return (
    <div className="stack">
      <UploadSample onLoad={load}>
        <Button
          small
          icon={History}
          need={{ permission: "payload.read", environment, process, anywhere: true }}
          {...toggle("execution")}
        >
          Past execution
        </Button>
        <Button small icon={ClipboardPaste} {...toggle("paste")}>
          Paste JSON
        </Button>
      </UploadSample>
      {source === "paste" && <PasteJson onLoad={load} />}
      {source === "execution" && <ExecutionPicker onLoad={load} />}
      {documents.length > 0 && (
        <>
          <div className="row spread">
            <span className="truncate">
              <strong>{origin}</strong> <small>{plural(documents.length, "document")}</small>
            </span>
            <span className="row">
              <DocumentPager index={index} count={documents.length} />
              <IconButton
                small
                icon={Trash2}
                label="Remove sample"
                onClick={() => setSample(NO_SAMPLE)}
              />
            </span>
          </div>
          {warnings.length > 0 && <Notice tone="warning">{warnings.join("\n")}</Notice>}
          <JsonView label="Sample document" value={(documents[index] ?? documents[0])?.value} />
        </>
      )}
      {!documents.length && !source && (
        <EmptyState icon={FlaskConical} title="No sample data">
          Add a sample to see each expression’s result as you type, complete field names, and map
          fields visually.
        </EmptyState>
      )}
    </div>
  );
}
