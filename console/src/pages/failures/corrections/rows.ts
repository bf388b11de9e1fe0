/** Turn dead letters into the rows of a grid, and edited cells back into documents. */

import type { Schema } from "@/api/client";
import { fromFields, labelOf, NUMBER_PATTERN, toFields } from "@/pages/executions/recovery/fields";
import type { DocumentField } from "@/pages/executions/recovery/fields";

export interface Row {
  deadLetter: Schema<"DeadLetter">;
  /** The business key and the row in the file, or else the position in the list. */
  name: string;
  /** Empty if the dead letter holds no parsed record. */
  fields: DocumentField[];
}

/** The new text of a row's cells, by `columnOf`. */
export type Edits = Record<string, string>;

const PATTERNS: Partial<Record<DocumentField["kind"], string>> = {
  number: NUMBER_PATTERN,
  boolean: "true|false",
};

export const columnOf = ({ path }: DocumentField) => JSON.stringify(path);
export const patternOf = ({ kind }: DocumentField) => PATTERNS[kind];

/** Return the rows in source order, given dead letters that are listed newest first. */
export function rowsOf(deadLetters: Row["deadLetter"][]): Row[] {
  const executions = deadLetters.map(({ execution }) => execution).reverse();
  return deadLetters
    .toReversed()
    .sort(
      (a, b) =>
        executions.indexOf(a.execution) - executions.indexOf(b.execution) ||
        a.document.localeCompare(b.document, "en", { numeric: true }),
    )
    .map((deadLetter) => {
      const document = deadLetter.documents?.[0];
      const isParsed = document && deadLetter.error_code !== "bad_record";
      return {
        deadLetter,
        name: nameOf(deadLetter),
        fields: isParsed ? toFields(document.value) : [],
      };
    });
}

function nameOf({ record, document, documents }: Row["deadLetter"]): string {
  const properties = documents?.[0]?.properties ?? {};
  const { trigger, place } = properties as {
    trigger?: { file?: string; line?: number };
    place?: unknown;
  };
  const row = trigger?.file && trigger.line ? `${trigger.file}, row ${trigger.line}` : "";
  const inFile = typeof place === "string" ? place : row;
  if (record) return inFile ? `${record} (${inFile})` : record;
  const index = /(?:^|\.)(\d+)$/.exec(document)?.[1];
  return inFile || (index ? `Item ${Number(index) + 1} of its list` : "The input");
}

/** Return the id and the heading of each field that any row has. */
export function columnsOf(rows: Row[]): [string, string][] {
  const fields = rows.flatMap((row) => row.fields);
  return [...new Map(fields.map((field) => [columnOf(field), labelOf(field.path)]))];
}

export function isEdited({ fields }: Row, edits: Edits = {}): boolean {
  return fields.some((field) => (edits[columnOf(field)] ?? field.text) !== field.text);
}

/** Build a row's document. Cells keep their type, except that null and an empty cell convert. */
export function corrected({ fields }: Row, edits: Edits = {}): unknown {
  return fromFields(
    fields.map((field): DocumentField => {
      const text = edits[columnOf(field)] ?? field.text;
      if (text === field.text) return field;
      if (!patternOf(field)) return { ...field, text, kind: "text" };
      return { ...field, text, kind: text ? field.kind : "null" };
    }),
  );
}
