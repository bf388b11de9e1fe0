/** Show what the mapping produces from the sample document. */

import { CircleAlert, SquareFunction } from "lucide-react";
import type { ReactNode } from "react";
import type { Fields } from "@/process/document";
import { JsonView, Notice } from "@/ui";
import { remedy, valueProblem } from "../columns/refusedRows";
import { tokenize } from "../expressions/tokens";
import { useEvaluation } from "../expressions/useEvaluation";
import type { SampleDocument } from "../samples/SampleProvider";
import { preview } from "../samples/shape";
import styles from "./mapper.module.css";
import { SINGLE } from "./mapping";
import type { Target } from "./mapping";
import type { MapSettings } from "./mapStep";
import { withoutNull } from "./recipes/patterns";

/** Return why the column of a target field would refuse a value, and how to fix that. */
export function columnMisfit(field: Target, value: unknown, write: Fields = {}) {
  const { columnType, enforced } = field;
  // With a type of its own, the step converts the value before the column gets it.
  if (!columnType || (enforced && enforced !== SINGLE)) return undefined;
  const nullable = !field.isRequired;
  const problem = valueProblem(value, { type: columnType, nullable, key: false }, write);
  if (!problem) return undefined;
  const fix = remedy(problem);
  return `The column has the type ${columnType}, and ${preview(value, 40)} ${problem}.${fix}`;
}

interface ValueProps {
  findMisfit: (value: unknown) => string | undefined;
  /** The field's own expression, and the one that evaluates it against the document. */
  expression: string;
  source: string;
  /** Whether the result has one value for each item of a list. */
  isPerItem: boolean;
  /** The type to which the step converts the value. */
  enforced?: string;
  document: SampleDocument | undefined;
}

export function FieldValue(props: ValueProps) {
  const { expression, source, isPerItem, enforced, document, findMisfit } = props;
  const result = useEvaluation({ source }, document);
  const isComputed = tokenize(withoutNull(expression)).some(
    ({ kind, text }) => kind !== "name" && text !== ".",
  );
  const values = isPerItem && Array.isArray(result?.value) ? result.value : [result?.value];
  const text = values
    .slice(0, 8)
    .map((each) => preview(each, 60))
    .join(", ");
  const value = result?.value === undefined ? result && <i>no value</i> : text;
  const misfit = values.map(findMisfit).find(Boolean);
  return (
    <>
      {result?.error ? (
        <span data-tone="danger" title={result.error}>
          <CircleAlert size={12} aria-hidden /> Error
        </span>
      ) : misfit ? (
        <span data-tone="warning" title={misfit}>
          <CircleAlert size={12} aria-hidden /> Does not fit
        </span>
      ) : (
        <code title={expression}>{document ? value : expression}</code>
      )}
      {enforced && enforced !== SINGLE && <i>as {enforced}</i>}
      {isComputed && <SquareFunction size={14} role="img" aria-label="computed" />}
    </>
  );
}

interface ResultProps {
  title: string;
  settings: MapSettings;
  document: SampleDocument | undefined;
  actions: ReactNode;
}

export function MappingResult({ title, settings, document, actions }: ResultProps) {
  const { to } = settings;
  const result = useEvaluation(to === undefined ? undefined : settings, document);
  let content;
  if (!document) content = <p className="muted">Add sample data to see the result as you map.</p>;
  else if (to === undefined) content = <p className="muted">Connect a field to see the result.</p>;
  else if (!result) content = <p className="muted">Evaluating…</p>;
  else if (result.error) content = <Notice tone="warning">{result.error}</Notice>;
  else content = <JsonView label="Mapped document" value={result.value} />;
  return (
    <section className={styles.result} aria-label="Result">
      <div className="row spread">
        <h3>{title}</h3>
        {actions}
      </div>
      {content}
    </section>
  );
}
