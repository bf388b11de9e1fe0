import { useMemo } from "react";
import { parseDiff } from "./diff";
import type { DiffFile } from "./diff";
import styles from "./DiffView.module.css";
import { plural } from "./format";

const LINES_MAX = 2_000;

interface Props {
  /** A unified diff, as text or as lines. */
  diff: string | readonly string[];
  /** Shown if the diff is empty. */
  empty?: string;
}

export function DiffView({ diff, empty = "There are no differences." }: Props) {
  const files = useMemo(() => parseDiff(typeof diff === "string" ? diff : diff.join("\n")), [diff]);
  if (!files.length) return <p className="muted">{empty}</p>;
  return (
    <div className="stack">
      {files.map((file, index) => (
        <FileDiff key={index} {...file} />
      ))}
    </div>
  );
}

function FileDiff({ name, lines }: DiffFile) {
  const count = (kind: string) => lines.filter((line) => line.kind === kind).length;
  return (
    <div className={styles.file} role="group" aria-label={`Changes to ${name || "the file"}`}>
      <div className={styles.heading}>
        <code className="truncate">{name}</code>
        <small data-tone="success">{count("added")} added</small>
        <small data-tone="danger">{count("removed")} removed</small>
      </div>
      {lines.slice(0, LINES_MAX).map(({ kind, text, before, after }, index) => (
        <div key={index} className={styles.line} data-kind={kind}>
          <span aria-hidden>{before}</span>
          <span aria-hidden>{after}</span>
          <span>{kind === "added" ? "+" : kind === "removed" ? "−" : ""}</span>
          {kind === "added" ? (
            <ins>{text}</ins>
          ) : kind === "removed" ? (
            <del>{text}</del>
          ) : (
            <div>{kind === "gap" ? text || "⋯" : text}</div>
          )}
        </div>
      ))}
      {lines.length > LINES_MAX && (
        <div className={styles.heading}>{plural(lines.length - LINES_MAX, "more line")}</div>
      )}
    </div>
  );
}
