import type { ReactNode } from "react";
import type { Schema } from "@/api/client";
import { Prose } from "@/designer/forms/Hint";
import { Notice } from "@/ui";

export type Finding = Pick<Schema<"FindingShape">, "file" | "line" | "path" | "message" | "fix">;

/** List the errors that prevent a run or a deployment. */
export function Findings(props: {
  title: string;
  findings: readonly Finding[];
  action?: ReactNode;
}) {
  if (!props.findings.length) return null;
  return (
    <Notice tone="danger" title={props.title} action={props.action}>
      {props.findings.map(({ file, line, path, message, fix }, index) => (
        <p key={index}>
          <Prose text={fix ? `${message}; ${fix}` : message} />{" "}
          <small>{[path, file && `${file}:${line}`].filter(Boolean).join(" in ")}</small>
        </p>
      ))}
    </Notice>
  );
}
