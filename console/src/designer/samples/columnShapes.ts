/** Describe the columns of database tables, queries and files as fields. */

import { valueAt } from "@/process/document";
import type { Fields } from "@/process/document";
import type { Shape, ValueType } from "./shape";

interface Column {
  name: string;
  type: string;
  nullable: boolean;
  key: boolean;
  generated?: boolean;
}

const SELECT = /^\s*select\s+(?:distinct\s+)?(.+?)\s+from\s+([\w.]+)(.*)$/is;
const TYPES: [RegExp, ValueType][] = [
  [/\[\]|json|array|interval|point/i, "any"],
  [/^bool|^bit$/i, "boolean"],
  [/int|serial|numeric|decimal|number|real|double|float/i, "number"],
  [/char|text|uuid|date|time/i, "string"],
];

export function record(children: Shape[]): Shape | undefined {
  return children.length ? { name: "", type: "object", isList: false, children } : undefined;
}

export function untyped(name: string): Shape {
  return { name, type: "any", isList: false, children: [] };
}

function columnField({ name, type }: Column): Shape {
  const valueType = TYPES.find(([pattern]) => pattern.test(type))?.[1] ?? "any";
  return { ...untyped(name), type: valueType, columnType: type, isDate: /^date$/i.test(type) };
}

/** Return the table into which a step writes each document's fields. */
export function writtenTable(step: Fields | undefined): string | undefined {
  const isWrite = (step?.type === "sql.insert" || step?.type === "sql.upsert") && !step.values;
  return isWrite && typeof step.table === "string" ? step.table : undefined;
}

/** Return the table whose rows a step or trigger outputs as documents. */
export function readTable(step: Fields | undefined): string | undefined {
  if (step?.type === "sql.watch" && step.per !== "batch") {
    return typeof step.table === "string" ? step.table : undefined;
  }
  const outputsRows = step?.rows !== "all" && (step?.output ?? "replace") === "replace";
  if (step?.type !== "sql.query" || !outputsRows) return undefined;
  return SELECT.exec(String(step.statement))?.[2];
}

/** Return the fields that a write takes. The database may generate a key, so it is not required. */
export function writtenShape(step: Fields | undefined, columns: readonly Column[] = []) {
  const match = [step?.match].flat();
  return record(
    columns.map((column) => ({
      ...columnField(column),
      isRequired:
        match.includes(column.name) || (!column.nullable && !column.key && !column.generated),
      ...(column.generated && !match.includes(column.name) && { isReadOnly: true }),
    })),
  );
}

/** Return the fields that a read outputs, as far as its statement names them plainly. */
export function readShape(step: Fields | undefined, columns: readonly Column[] = []) {
  if (!readTable(step)) return undefined;
  const selected = SELECT.exec(String(step?.statement))?.[1] ?? "*";
  const fields = selected.split(/,(?![^(]*\))/).flatMap((item) => {
    const alias = /\sas\s+(?:"([^"]+)"|(\w+))\s*$/i.exec(item);
    if (alias) return untyped(alias[1] ?? alias[2]!);
    const name = /^(?:\w+\.)?"?([^"]+)"?$/.exec(item.trim())?.[1]?.toLowerCase();
    return columns
      .filter((each) => name === "*" || each.name.toLowerCase() === name)
      .map(columnField);
  });
  return record([...new Map(fields.map((field) => [field.name, field])).values()]);
}

/** Return the names of all fields that a read outputs, unless it may have others. */
export function readNames(step: Fields | undefined, columns: readonly Column[]) {
  const [, selected = "*", , rest = ""] = SELECT.exec(String(step?.statement)) ?? [];
  const names = readShape(step, columns)?.children.map(({ name }) => name);
  if (selected === "*") return /^\s*($|;|where\s|order\s)/i.test(rest) ? names : undefined;
  const items = selected.split(",").map((item) => item.trim());
  return items.every((item) => names?.includes(item)) ? names : undefined;
}

/** Return the columns that the `layout` of a file step or trigger lists. */
export function layoutShape(step: Fields | undefined) {
  const columns = valueAt(step, ["layout", "columns"]);
  const names = Array.isArray(columns)
    ? columns.map((each) => valueAt(each, ["name"]) ?? each)
    : [];
  return record(names.filter((name) => typeof name === "string").map(untyped));
}
