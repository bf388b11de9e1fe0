/** The three ways to load sample documents. */

import { useMutation } from "@tanstack/react-query";
import { Upload } from "lucide-react";
import { useRef, useState } from "react";
import type { ReactNode } from "react";
import { request } from "@/api/client";
import { parseJson } from "@/api/json";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { Button, Checkbox, ErrorNotice, Loaded, StateBadge, TextArea, Time } from "@/ui";
import { DOCUMENTS_MAX, fileSource, previewFile, processIn, sourceSettings } from "./previewFile";
import { useSamples } from "./SampleProvider";
import type { Sample } from "./SampleProvider";
import styles from "./samples.module.css";

interface Props {
  onLoad: (sample: Sample) => void;
}

interface UploadProps extends Props {
  /** The file is an example of a step's output, so the source's schema does not apply. */
  isOutput?: boolean;
  children?: ReactNode;
}

const EXECUTIONS_SHOWN = 8;

/** Show the upload button in a row with `children`, and any error below the row. */
export function UploadSample({ onLoad, isOutput, children }: UploadProps) {
  const input = useRef<HTMLInputElement>(null);
  const { environment, files } = useSamples();
  const upload = useMutation({
    async mutationFn(file: File) {
      if (isOutput) return previewFile(file);
      const sample = await previewFile(file, sourceSettings(environment, files, file.name));
      const source = fileSource(processIn(files));
      const isWatched = source && !source.step && "pattern" in source.fields;
      return isWatched ? { ...sample, trigger: { file: file.name } } : sample;
    },
    onSuccess: onLoad,
  });
  return (
    <>
      <div className="row">
        <input
          ref={input}
          type="file"
          hidden
          onChange={({ target }) => {
            if (target.files?.[0]) upload.mutate(target.files[0]);
            target.value = "";
          }}
        />
        <Button
          small
          icon={Upload}
          need={{ permission: "process.design", anywhere: true }}
          busy={upload.isPending}
          onClick={() => input.current?.click()}
        >
          Upload file
        </Button>
        {children}
      </div>
      <ErrorNotice error={upload.error} />
    </>
  );
}

export function PasteJson({ onLoad, isOneValue }: Props & { isOneValue?: boolean }) {
  const [text, setText] = useState("");
  const [splits, setSplits] = useState(true);
  const [error, setError] = useState("");
  const maySplit = !isOneValue && text.trimStart().startsWith("[");
  const load = () => {
    let value: unknown;
    try {
      value = parseJson(text);
    } catch (failure) {
      return setError(`This is not valid JSON: ${(failure as Error).message}`);
    }
    const values: unknown[] = maySplit && splits && Array.isArray(value) ? value : [value];
    if (!values.length) return setError("The list is empty. Add at least one document.");
    const documents = values.slice(0, DOCUMENTS_MAX).map((each) => ({ value: each }));
    const note =
      values.length > DOCUMENTS_MAX ? ` (first ${DOCUMENTS_MAX} of ${values.length})` : "";
    onLoad({ origin: `Pasted JSON${note}`, documents });
  };
  return (
    <>
      <TextArea
        label="JSON"
        className="mono"
        rows={8}
        autoFocus
        spellCheck={false}
        placeholder={'{"number": "A-1", "lines": [{"sku": "X", "qty": 2}]}'}
        value={text}
        error={error}
        onChange={(typed) => {
          setText(typed);
          setError("");
        }}
      />
      <div className="row">
        <Button small variant="primary" disabled={!text.trim()} onClick={load}>
          Use JSON
        </Button>
        {maySplit && (
          <Checkbox label="One document per item" checked={splits} onChange={setSplits} />
        )}
      </div>
    </>
  );
}

async function readInput(execution: string): Promise<Sample> {
  const { documents, hint, truncated } = await request("get", "/executions/{execution}/documents", {
    path: { execution },
  });
  if (!documents.length)
    throw new Error(hint || "This execution had no input. Choose another one.");
  return {
    origin: `Execution ${execution}`,
    documents: documents.map(({ value, properties }) => ({ value, properties })),
    warnings: truncated ? ["Long values were shortened."] : [],
  };
}

export function ExecutionPicker({ onLoad }: Props) {
  const { process } = useSamples();
  const can = useCan();
  const [isAll, setAll] = useState(!process);
  const mayList = can({ permission: "execution.list", anywhere: true });
  const executions = useRead(
    "/executions",
    { query: { process: isAll ? "" : process, sort: "-accepted", limit: EXECUTIONS_SHOWN } },
    // The list must not move while the user is choosing.
    { enabled: mayList, staleTime: "static", gcTime: 0, refetchInterval: false },
  );
  const input = useMutation({ mutationFn: readInput, onSuccess: onLoad });
  if (!mayList)
    return <small>You need the permission execution.list to choose an execution.</small>;
  return (
    <div className={styles.executions}>
      {process && <Checkbox label="Include other processes" checked={isAll} onChange={setAll} />}
      <Loaded query={executions}>
        {({ items }) =>
          items.length ? (
            items.map(({ id, process, environment, state, track, file, accepted_at_ms }) => (
              <Button
                key={id}
                variant="quiet"
                need={{ permission: "payload.read", environment, process }}
                busy={input.isPending && input.variables === id}
                onClick={() => input.mutate(id)}
              >
                <span className="truncate">
                  {isAll && `${process} · `}
                  {file ?? Object.values(track)[0] ?? id}
                </span>
                <small>
                  {environment} · <Time ms={accepted_at_ms} />
                </small>
                <StateBadge state={state} />
              </Button>
            ))
          ) : (
            <p className="muted">No executions yet.</p>
          )
        }
      </Loaded>
      <ErrorNotice error={input.error} />
      <small>The audit log records who views payloads.</small>
    </div>
  );
}
