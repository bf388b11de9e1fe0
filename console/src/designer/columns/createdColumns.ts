/** Predict the columns of a table that a step creates, from the rows of a draft run. */

import { WrittenNumber } from "@/api/json";
import type { Fields } from "@/process/document";
import { isRecord } from "../samples/shape";

const DECLARED: [RegExp, string][] = [
  [/\[\]$/, "List"],
  [/^(small|big)?int(eger|\d)?\b/, "Whole number"],
  [/^(numeric|decimal|real|double|float)/, "Decimal number"],
  [/^(text|(var)?char)/, "Text"],
  [/^date$/, "Date"],
  [/^timestamp(tz|.* with time zone)/, "Date and time with zone"],
  [/^timestamp/, "Date and time"],
  [/^bool/, "True or false"],
];

function typeOfValues(values: readonly unknown[]): string {
  const isNumber = (value: unknown) => typeof value === "number" || value instanceof WrittenNumber;
  if (!values.length) return "Decided by its first value";
  if (values.every((value) => typeof value === "boolean")) return "True or false";
  if (values.every(isNumber)) {
    return values.every((value) => /^-?\d+$/.test(String(value)))
      ? "Whole number"
      : "Decimal number";
  }
  return values.some((value) => typeof value === "object" && !isNumber(value)) ? "JSON" : "Text";
}

/** `sent` has the step's requests, and `types` the declared types of its input's fields. */
export function createdColumns(
  step: Fields,
  sent: readonly unknown[],
  types: Readonly<Record<string, string>>,
) {
  const rows = sent
    .flatMap((each) => (step.type === "sql.replace" && isRecord(each) ? each.rows : each))
    .filter(isRecord);
  const keys = [step.match ?? []].flat();
  return [...new Set(rows.flatMap(Object.keys))].map((name) => {
    const declared = types[isRecord(step.values) ? String(step.values[name]) : name];
    const values = rows.map((row) => row[name]).filter((value) => value != null);
    const type =
      declared === "calculated"
        ? "Decimal number"
        : declared
          ? (DECLARED.find(([pattern]) => pattern.test(declared))?.[1] ?? declared)
          : typeOfValues(values);
    return { name, type, isKey: keys.includes(name), example: values[0] };
  });
}
