/** Small displays that the tables and details of executions share. */

import { Link } from "wouter";
import { isWithheld } from "@/api/site";
import { useNow } from "@/ui";
import { withControlNames } from "@/ui/controlNames";
import { formatDuration } from "@/ui/format";
import { placeName } from "@/ui/siteNames";
import { durationMs } from "./execution";
import type { Deployed, Execution } from "./execution";
import styles from "./executions.module.css";
import { executionHref } from "./links";

const REDACTED = "[redacted: needs payload.read]";

/** Link to an execution. With a label, its ID is the tooltip. */
export function ExecutionLink({ id, label }: { id: string; label?: string }) {
  return (
    <Link href={executionHref(id)} {...(label ? { title: id } : { className: "mono" })}>
      {label ?? id}
    </Link>
  );
}

export function ProcessName({ process, ...place }: Deployed & { site?: string }) {
  return (
    <span className={styles.lines}>
      <span>{process}</span>
      <small>{placeName(place)}</small>
    </span>
  );
}

export function Duration({ execution }: { execution: Execution }) {
  return formatDuration(durationMs(execution, useNow()));
}

/** Show text that the server may have withheld because it can quote a payload. */
export function Guarded({ text }: { text: string }) {
  if (isWithheld(text)) return <span className="muted">{text}</span>;
  if (!text.includes(REDACTED)) return text;
  return (
    <>
      {text.replaceAll(REDACTED, "")}
      <span className="muted">(hidden without payload.read)</span>
    </>
  );
}

/** Show an error in a table: its step and code, above one line of its message. */
export function ErrorCell(props: { step?: string | null; code?: string | null; text: string }) {
  const text = withControlNames(props.text);
  return (
    <span className={`${styles.lines} ${styles.error}`}>
      <span className="truncate">
        {props.step}
        {props.step && props.code && " · "}
        <code>{props.code}</code>
      </span>
      <small title={text}>
        <Guarded text={text} />
      </small>
    </span>
  );
}
