/** Find the values of a draft run that do not fit the declared type of their column. */

import type { Fields } from "@/process/document";
import type { Process } from "@/process/model";
import { plural } from "@/ui/format";
import type { Column } from "../forms/database";
import { isRecord } from "../samples/shape";
import { describeLack, findColumn, lackedColumns, refusesNewColumns } from "./tables";
import { sentRows, tableKey, targetTable } from "./tables";
import type { Database } from "./tables";

const NUMBER = /^[+-]?(?=\.?\d)0*(\d*)(?:\.(\d*?)0*)?$/;
const OTHER_NUMBER = /^[+-]?([\d.]+e[+-]?\d+|nan|inf(inity)?)$/i;
const INTEGER_TYPE = /^(tiny|small|medium|big)?int(eger)?\b/;
const NUMBER_TYPE = /^(numeric|decimal|number|real|double|float)\b/;
/** MariaDB reports a JSON column as `longtext`, and SQL Server keeps JSON in `nvarchar`. */
const OTHER_SCALAR_TYPE = /^(n?(var)?char|(tiny|medium|ci|n)?text|string|uuid|date|time|bool)/;
const TIME_AFTER_MIDNIGHT = /[\sT](?=\d\d?:)[0:.,]*[1-9]/;
const QUOTED_MAX = 40;
const FIXES: Record<string, string> = {
  "is not a number": "choose Number",
  "is not a whole number": "choose Number, to set its format and its decimals",
  "has too many decimals": "choose Number, to set its format and its decimals",
  "is not a date": "choose Date",
  "is not written as YYYY-MM-DD": "choose Date",
  "would lose its time": "choose Date, to keep only the date",
  "is neither true nor false": "choose Condition",
  "is not allowed": "choose Default, and enter the value that replaces an empty one",
  "is an object": "connect one of the object’s fields instead",
  "is a list": "connect one of the list’s items instead",
};

/** Return whether a column is known to hold a single value, and so no object or list. */
export function isScalarType(type: string): boolean {
  const patterns = [INTEGER_TYPE, NUMBER_TYPE, OTHER_SCALAR_TYPE];
  return !/(\]|^nvarchar)$/.test(type) && patterns.some((pattern) => pattern.test(type));
}

function numberProblem(text: string, type: string, step: Fields): string | undefined {
  const [isNumber, whole = "", fraction = ""] = NUMBER.exec(text) ?? [];
  if (!isNumber) return OTHER_NUMBER.test(text) ? undefined : "is not a number";
  if (step.create) return undefined; // The step may widen the column.
  if (INTEGER_TYPE.test(type)) return fraction ? "is not a whole number" : undefined;
  const [, precision, scale] = /\((\d+), ?(\d+)\)/.exec(type) ?? [];
  if (whole.length > Number(precision) - Number(scale)) return "is too large";
  const mayRound = (step.rounding ?? "fail") !== "fail";
  return fraction.length > Number(scale) && !mayRound ? "has too many decimals" : undefined;
}

function dateProblem(text: string, type: string, step: Fields): string | undefined {
  const [isIso, year, month, day] = /^(\d{4})-(\d\d)-(\d\d)/.exec(text) ?? [];
  if (isIso) {
    const date = new Date(Date.UTC(Number(year), Number(month) - 1, Number(day)));
    if (date.getUTCMonth() !== Number(month) - 1) return "is not a date";
    const losesTime = type === "date" && TIME_AFTER_MIDNIGHT.test(text);
    return losesTime && (step.rounding ?? "fail") === "fail" ? "would lose its time" : undefined;
  }
  if (/^\d\d?[-/.]\d\d?[-/.]\d/.test(text) && step.ambiguous_dates !== "allow") {
    return "is not written as YYYY-MM-DD";
  }
  return /\d|^-?infinity$/i.test(text) ? undefined : "is not a date";
}

/** Return the sentence with the remedy for a problem that `valueProblem` has returned. */
export function remedy(problem: string): string {
  const fix = FIXES[problem];
  return fix ? ` In the data mapper, select the field and ${fix}.` : "";
}

export function valueProblem(
  value: unknown,
  { type, nullable, key, required }: Omit<Column, "name">,
  step: Fields,
) {
  const isTyped = [INTEGER_TYPE, NUMBER_TYPE, /^(date|time|bool)/].some((one) => one.test(type));
  if (value === "" && isTyped) return nullable ? undefined : "is not allowed";
  // The database may generate a key.
  if (value === null) return nullable || (key && !required) ? undefined : "is not allowed";
  if (isRecord(value) && isScalarType(type)) return "is an object";
  if (Array.isArray(value) && isScalarType(type)) return "is a list";
  if ((typeof value !== "string" && typeof value !== "number") || type.endsWith("]")) return;
  const text = String(value).trim();
  if (INTEGER_TYPE.test(type) || NUMBER_TYPE.test(type)) return numberProblem(text, type, step);
  if (/^(date|datetime2?|timestamp)\b/.test(type)) return dateProblem(text, type, step);
  if (type === "boolean" && !/^(t|true|f|false|y|yes|n|no|on|off|0|1)$/i.test(text)) {
    return "is neither true nor false";
  }
  const length = Number(/char\w*\((\d+)/.exec(type)?.[1]);
  return Array.from(text).length > length && !step.create ? "is too long" : undefined;
}

function* rowProblems(row: Fields, columns: readonly Column[], step: Fields) {
  const table = String(step.table);
  for (const name of lackedColumns(columns, Object.keys(row)))
    yield { text: describeLack(step, name), fix: " Give the column a value in that step." };
  for (const [field, value] of Object.entries(row)) {
    const column = findColumn(columns, field);
    if (!column && refusesNewColumns(step))
      yield { text: `The table ${table} has no column \`${field}\``, fix: "" };
    const problem = column && valueProblem(value, column, step);
    if (!problem) continue;
    // Distinct objects have the same problem, and would each get a sentence.
    const isNested = isRecord(value) || Array.isArray(value);
    const quoted = isNested ? "the value" : JSON.stringify(value).slice(0, QUOTED_MAX);
    const text = `\`${table}.${column.name}\` (${column.type}): ${quoted} ${problem}`;
    yield { text, fix: remedy(problem) };
  }
}

/** Return a sentence for each distinct problem of the rows that a run would write. */
export function refusedRows(
  process: Process,
  database: Database,
  effects: readonly { step: string; sent?: unknown }[],
): string[] {
  const counts = new Map<string, { fix: string; count: number }>();
  for (const { step: path, sent } of effects) {
    const step = process.byPath.get(path)?.data ?? {};
    const columns = database.columns[tableKey(step, targetTable(step))];
    if (!columns) continue;
    for (const row of sentRows(step, sent)) {
      for (const { text, fix } of rowProblems(row, columns, step)) {
        counts.set(text, { fix, count: (counts.get(text)?.count ?? 0) + 1 });
      }
    }
  }
  return [...counts].map(([text, { fix, count }]) => `${text} (${plural(count, "row")}).${fix}`);
}
