/** Turn dead letters into the rows of a grid, and edited cells back into documents. */

import type { Schema } from "@/api/client";
import { fromFields, labelOf, NUMBER_PATTERN, toFields } from "@/pages/executions/recovery/fields";
import type { DocumentField } from "@/pages/executions/recovery/fields";
import { cellsOf, correctable, isUnread, lineOf } from "../unreadRows";

export interface Row {
  deadLetter: Schema<"DeadLetter">;
  /** The business key and the row in the file, or else the position in the list. */
  name: string;
  /** Empty if the dead letter holds neither a record, nor cells, nor text. */
  fields: DocumentField[];
}

/** The new text of a row's cells, and the type if the user has chosen one, by `columnOf`. */
export type Edits = Record<string, Partial<Pick<DocumentField, "text" | "kind">>>;

const PATTERNS: Partial<Record<DocumentField["kind"], string>> = {
  number: NUMBER_PATTERN,
  boolean: "true|false",
};

export const columnOf = ({ path }: DocumentField) => JSON.stringify(path);
export const patternOf = ({ kind }: DocumentField) => PATTERNS[kind];

/** Return the rows in source order, given dead letters that are listed newest first. */
export function rowsOf(deadLetters: Row["deadLetter"][]): Row[] {
  // The unreadable rows of a watched file belong to its trigger, and the others to its execution.
  const sourceOf = (one: Row["deadLetter"]) =>
    `${one.process}/${factsOf(one).file ?? one.execution}`;
  const sources = deadLetters.map(sourceOf).reverse();
  const fileOrder = (one: Row["deadLetter"]) => sources.indexOf(sourceOf(one));
  return deadLetters
    .toReversed()
    .sort(
      (a, b) =>
        fileOrder(a) - fileOrder(b) ||
        (factsOf(a).line ?? 0) - (factsOf(b).line ?? 0) ||
        a.document.localeCompare(b.document, "en", { numeric: true }),
    )
    .map((deadLetter) => {
      const isText = cellsOf(deadLetter) || lineOf(deadLetter) !== undefined;
      const isEditable = isUnread(deadLetter) ? isText : deadLetter.documents?.[0];
      return {
        deadLetter,
        name: nameOf(deadLetter),
        fields: isEditable ? toFields(correctable(deadLetter)) : [],
      };
    });
}

/** Return the file and the line of a row that a trigger has read. */
function factsOf({ documents }: Row["deadLetter"]): { file?: string; line?: number } {
  return (documents?.[0]?.properties as { trigger?: object } | undefined)?.trigger ?? {};
}

function nameOf(deadLetter: Row["deadLetter"]): string {
  const { record, document, documents } = deadLetter;
  const { place } = (documents?.[0]?.properties ?? {}) as { place?: unknown };
  const { file, line } = factsOf(deadLetter);
  const inFile = file && line ? `${file}, line ${line}` : typeof place === "string" ? place : "";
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
  return fields.some((field) => isChanged(field, edits));
}

export function isChanged(field: DocumentField, edits: Edits = {}): boolean {
  const { text, kind } = edited(field, edits);
  return text !== field.text || kind !== field.kind;
}

/** Return a cell with its edits. It keeps its type unless one is chosen, but null becomes text. */
export function edited(field: DocumentField, edits: Edits = {}): DocumentField {
  const { text = field.text, kind = field.kind } = edits[columnOf(field)] ?? {};
  return { ...field, text, kind: kind === "null" && text ? "text" : kind };
}

/** Build a row's document. An emptied number or truth value becomes null. */
export function corrected({ fields }: Row, edits: Edits = {}): unknown {
  return fromFields(
    fields.map((field): DocumentField => {
      const cell = edited(field, edits);
      return patternOf(cell) && !cell.text ? { ...cell, kind: "null" } : cell;
    }),
  );
}
