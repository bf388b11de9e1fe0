/** Choose the columns of a table that a step creates, from its table here or from a draft run. */

import { WrittenNumber } from "@/api/json";
import type { Step } from "@/process/model";
import type { Column } from "../forms/database";
import { isRecord } from "../samples/shape";
import { namedFields } from "./columnProblems";
import { findColumn, sentRows } from "./tables";

/** The usual values of `column_types`. */
export const TYPE_LABELS: Readonly<Record<string, string>> = {
  text: "Text",
  bigint: "Whole number",
  numeric: "Decimal number",
  date: "Date",
  timestamp: "Date and time",
  timestamptz: "Date and time with zone",
  boolean: "True or false",
  jsonb: "JSON",
};

/** Each database's names for a type, and the name in `column_types`. The first match counts. */
const PORTABLE: [RegExp, string][] = [
  [/^(bool|tinyint\(1\)|bit$)/, "boolean"],
  [/^(smallint|integer)$/, "$1"],
  [/^(tiny|small|medium|big)?int(eger|\d)?\b/, "bigint"],
  [/^decimal\(65, ?30\)/, "numeric"],
  [/^(?:numeric|decimal|number)\((\d+), ?(\d+)\)/, "numeric($1,$2)"],
  [/^(numeric|decimal|number|calculated)\b/, "numeric"],
  [/^real\b/, "real"],
  [/^(double|float|binary_double)/, "double precision"],
  [/^(?:n?varchar2?|character varying)\((\d+)/, "varchar($1)"],
  [/^((tiny|medium|long|n|ci)?text|n?(var)?char|n?clob)/, "text"],
  [/^time(stamp)?\(([7-9])\)/, "text"],
  [/^(timestamptz|timestamp.* with time zone|datetimeoffset)/, "timestamptz"],
  [/^(timestamp|datetime)/, "timestamp"],
  [/^(timetz|time.* with time zone)/, "timetz"],
  [/^(date|time|uuid|interval)\b/, "$1"],
  [/^(json|\{)/, "jsonb"],
  [/^(bytea|(tiny|medium|long)?blob|(var)?binary)/, "bytea"],
];

/** Return the name that `column_types` has for a database's or a field's type, if it has one. */
export function portableType(type: string): string | undefined {
  const name = type.toLowerCase();
  if (name.endsWith("[]")) {
    const item = portableType(name.slice(0, -2));
    return item && item !== "jsonb" ? `${item}[]` : undefined;
  }
  for (const [pattern, portable] of PORTABLE) {
    const start = pattern.exec(name)?.[0];
    if (start) return start.replace(pattern, portable);
  }
  return undefined;
}

function typeOfValues(values: readonly unknown[]): string | undefined {
  const isNumber = (value: unknown) => typeof value === "number" || value instanceof WrittenNumber;
  if (!values.length) return undefined;
  if (values.every((value) => typeof value === "boolean")) return "boolean";
  if (values.every(isNumber)) {
    return values.every((value) => /^-?\d{1,18}$/.test(String(value))) ? "bigint" : "numeric";
  }
  return values.some((value) => typeof value === "object" && !isNumber(value)) ? "jsonb" : "text";
}

export interface CreatedColumn {
  name: string;
  /** Undefined if only the column's first value can decide it. */
  type?: string;
  isKey: boolean;
  example: unknown;
}

/**
 * Return the columns that a step creates. `table` has those that exist in the draft's environment.
 *
 * A type comes from the step itself, else from that table, the field's declared type, or its values.
 */
export function createdColumns(
  step: Step,
  table: readonly Column[],
  effects: readonly { sent?: unknown; types?: Readonly<Record<string, string>> | null }[],
): CreatedColumn[] {
  const { column_types, match, where } = step.data;
  const stored = isRecord(column_types) ? column_types : {};
  const rows = effects.flatMap(({ sent }) => sentRows(step.data, sent));
  const declared = Object.assign({}, ...effects.map(({ types }) => types)) as Record<
    string,
    string
  >;
  // The created table has no defaults, so a column that only the database fills would stay empty.
  const filled = table.filter((each) => !each.generated && (each.nullable || each.required));
  const listed = namedFields(step)?.concat(isRecord(where) ? Object.keys(where) : []);
  const fields = [
    ...(listed ?? [...Object.keys(stored), ...filled.map(({ name }) => name)]),
    ...rows.flatMap(Object.keys),
  ];
  const nameOf = (field: string) => findColumn(table, field)?.name ?? field;
  const keys = [match ?? []].flat().map((field) => nameOf(String(field)));
  return [...new Set(fields.map(nameOf))].flatMap((name) => {
    const column = findColumn(table, name);
    if (!column && table.length && step.data.new_columns === "ignore") return [];
    const field = fields.findLast((each) => nameOf(each) === name)!;
    const values = rows.map((row) => row[field]).filter((value) => value != null);
    const known = column?.type || declared[field];
    const type = Object.hasOwn(stored, name)
      ? String(stored[name])
      : known
        ? portableType(known)
        : typeOfValues(values);
    return { name, type, isKey: keys.includes(name), example: values[0] };
  });
}
