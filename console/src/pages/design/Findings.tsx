import type { ReactNode } from "react";
import type { Schema } from "@/api/client";
import { adviceOf, locate } from "@/designer/editor/problems";
import { inFormWords } from "@/designer/forms/advice";
import { Prose } from "@/designer/forms/Hint";
import { Button, Notice } from "@/ui";
import type { Files } from "./files";

export type Finding = Pick<Schema<"FindingShape">, "file" | "line" | "path" | "message" | "fix"> &
  Partial<Pick<Schema<"FindingShape">, "column" | "code">>;

/** The draft in whose editor findings can be solved. */
export interface FindingEditor {
  files: Files;
  onSelect: (path: string | undefined) => void;
}

function Line({ finding, editor }: { finding: Finding; editor?: FindingEditor }) {
  const { file, line, path, message, fix } = finding;
  const text = file.startsWith("processes/") ? editor?.files[file] : undefined;
  const [problem] = text ? locate([{ severity: "error", column: 1, ...finding }], file, text) : [];
  if (!problem) {
    return (
      <p>
        <Prose text={inFormWords(fix ? `${message}; ${fix}` : message)} />{" "}
        <small>{[path, file && `${file}:${line}`].filter(Boolean).join(" in ")}</small>
      </p>
    );
  }
  return (
    <p>
      <Prose text={adviceOf(problem)} />{" "}
      <Button small onClick={() => editor?.onSelect(problem.path)}>
        Go to {problem.location}
      </Button>
    </p>
  );
}

/** List the errors that prevent a run or a deployment. */
export function Findings(props: {
  title: string;
  findings: readonly Finding[];
  editor?: FindingEditor;
  action?: ReactNode;
}) {
  if (!props.findings.length) return null;
  return (
    <Notice tone="danger" title={props.title} action={props.action}>
      {props.findings.map((finding, index) => (
        <Line key={index} finding={finding} editor={props.editor} />
      ))}
    </Notice>
  );
}
