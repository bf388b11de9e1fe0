/**
 * Propose the columns of a table that a file's first load creates, and write their conversions.
 *
 * Invariant: a type is proposed only if it keeps every value of the sample. A format that the
 * sample leaves ambiguous stays empty until the user chooses it.
 */

import { quoteName } from "@/designer/expressions/paths";
import { isColumnName, newColumns } from "@/designer/forms/sql/columns";
import { exampleOf, fitsDateFormat, ISO_DATE } from "@/designer/mapper/recipes/dates";
import { SOURCE_FORMATS } from "@/designer/mapper/recipes/dates";
import { detectNotations, fitsNotation, NOTATIONS, PLAIN } from "@/designer/mapper/recipes/numbers";
import { trimmed, writeRecipe } from "@/designer/mapper/recipes/recipe";
import type { Conversion } from "@/designer/mapper/recipes/recipe";
import { isFields } from "@/process/document";

/** The names that `types` of a `map` step takes. `source` keeps the type that the file declares. */
export const COLUMN_TYPES = {
  source: "As in the file",
  text: "Text",
  integer: "Whole number",
  decimal: "Decimal number",
  date: "Date",
  timestamp: "Date and time",
  timestamptz: "Date and time with zone",
  boolean: "True or false",
};
export type ColumnType = keyof typeof COLUMN_TYPES;

export interface NewColumn {
  field: string;
  name: string;
  type: ColumnType;
  /** How the file writes a number or a date. Empty for other types, and until it is chosen. */
  format: string;
  /** The sample's distinct strings that are not blank. They are never written to the draft. */
  texts: readonly string[];
  /** The notation of the file's numbers, for a column whose own values do not show it. */
  fileNotation: string;
}

const PROPOSED: ColumnType[] = ["date", "timestamp", "timestamptz", "boolean", "decimal"];
/** The characters that `$trim` removes. */
const BLANK = /^[ \t\r\n]*$/;
const WHOLE = /^-?\d+$/;
const LEADING_ZERO = /^-?0\d/;
/** Longer numbers are usually identifiers, and a float would round them. */
const DIGITS_MAX = 15;
const CODE_DIGITS_MIN = 4;
const PHONE_DIGITS_MIN = 7;
const ISO_FORMS: Partial<Record<ColumnType, [example: string, pattern: RegExp]>> = {
  date: ["2026-12-31", /^\d{4}-\d\d-\d\d$/],
  timestamp: ["2026-12-31 14:05:09", /^\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d{1,6})?)?)?$/],
  timestamptz: [
    "2026-12-31T14:05:09Z",
    /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d{1,6})?)?(Z|[+-]\d\d(:\d\d)?)$/,
  ],
};
const PICTURES = SOURCE_FORMATS.filter((format) => format.startsWith("["));
const hasTime = (picture: string) => picture.includes("[m01]");
const isNumber = (type: ColumnType) => type === "integer" || type === "decimal";

/** Return the formats in which a file can write the values of a type. */
export function formatsOf(type: ColumnType): string[] {
  if (isNumber(type)) return Object.keys(NOTATIONS);
  if (type === "date") return ["iso", ...PICTURES.filter((each) => !hasTime(each))];
  if (type === "timestamp") return ["iso", ...PICTURES.filter(hasTime)];
  return type === "timestamptz" ? ["iso"] : [];
}

/** Return a value in a format, such as `31.12.2026`. */
export function exampleIn(type: ColumnType, format: string): string {
  if (isNumber(type)) return format;
  return format === "iso" ? ISO_FORMS[type]![0] : exampleOf(format);
}

function fits(type: ColumnType, format: string, text: string): boolean {
  if (type === "boolean") return /^(true|false)$/i.test(text);
  if (type === "decimal") return fitsNotation(format, text);
  if (type === "integer")
    return fitsNotation(format, text) && !text.includes(NOTATIONS[format]![1]);
  const iso = ISO_FORMS[type];
  return !iso || (format === "iso" ? iso[1].test(text) : fitsDateFormat(format, text));
}

/** Return the formats that all values have, or `[""]` if they fit a type without formats. */
function sharedFormats(type: ColumnType, texts: readonly string[]): string[] {
  const formats = formatsOf(type);
  return (formats.length ? formats : [""]).filter((format) =>
    texts.every((text) => fits(type, format, text)),
  );
}

/** Change a column's type. It gets a format only if its values allow exactly one reading. */
export function withType(column: NewColumn, type: ColumnType): NewColumn {
  const { texts, fileNotation } = column;
  const formats = isNumber(type) ? detectNotations(texts) : sharedFormats(type, texts);
  const isUnmarked = isNumber(type) && texts.every((text) => WHOLE.test(text));
  const candidates = formatsOf(type).length === 1 ? formatsOf(type) : formats;
  const format = isUnmarked ? fileNotation : candidates.length === 1 ? candidates[0]! : "";
  return { ...column, type, format };
}

/** Return a value that is an identifier rather than a number, because a number would change it. */
function findIdentifier(texts: readonly string[]): string | undefined {
  return texts.find(
    (text) => LEADING_ZERO.test(text) || text.replace(/\D/g, "").length > DIGITS_MAX,
  );
}

/** Return whether whole numbers may be postcodes, phone numbers or the like, rather than counts. */
function mayBeCodes(texts: readonly string[]): boolean {
  const lengths = texts.filter((text) => !text.startsWith("-")).map((text) => text.length);
  if (lengths.length < texts.length) return false;
  return lengths.every((n) => n >= CODE_DIGITS_MIN) || lengths.some((n) => n >= PHONE_DIGITS_MIN);
}

function proposeType(texts: readonly string[], isKey: boolean): ColumnType {
  if (!texts.length) return "text";
  // 20261231 may be a date, but it would not stay as it is written.
  if (texts.every((text) => WHOLE.test(text))) {
    return findIdentifier(texts) || mayBeCodes(texts) ? "text" : "integer";
  }
  const type = PROPOSED.find((each) => sharedFormats(each, texts).length) ?? "text";
  // The keys 1.1 and 1.10 would be the same number.
  return type === "decimal" && (isKey || findIdentifier(texts)) ? "text" : type;
}

interface Sample {
  fields: readonly string[];
  records: readonly unknown[];
  key: string;
  delimiter?: unknown;
}

export function proposeColumns({ fields, records, key, delimiter }: Sample): NewColumn[] {
  const names = Object.keys(newColumns(fields, "lower case"));
  const rows = records.filter(isFields);
  // A later file may have 1.000 in a column of whole numbers. In either of these notations, the
  // other one's decimal mark is an error.
  const assumed = delimiter === ";" ? "1234,56" : PLAIN;
  const columns = fields.map((field, at) => {
    const values = [...new Set(rows.map((row) => row[field] ?? ""))].filter(
      (each) => typeof each !== "string" || !BLANK.test(each),
    );
    const texts = values.filter((each) => typeof each === "string");
    const type = texts.length < values.length ? "source" : proposeType(texts, field === key);
    const column = { field, name: names[at]!, type, format: "", texts, fileNotation: assumed };
    return withType(column, type);
  });
  const shown = new Set(
    columns.flatMap(({ type, format }) => (type === "decimal" && format) || []),
  );
  if (shown.size !== 1) return columns;
  return columns.map((column) =>
    withType({ ...column, fileNotation: [...shown][0]! }, column.type),
  );
}

function lacksFormat({ type, format }: NewColumn): boolean {
  return !format && formatsOf(type).length > 0;
}

/** Return what the user should know about a column's type before the table is created. */
export function describeDoubt(column: NewColumn): string | undefined {
  const { type, format, texts } = column;
  if (lacksFormat(column)) {
    const isAmbiguous = texts.length > 0 && sharedFormats(type, texts).length > 1;
    const example = texts.find((text) => !WHOLE.test(text));
    return isAmbiguous
      ? `“${example}” can be read in more than one way. Choose the format.`
      : "Choose the format.";
  }
  const misfit = texts.find((text) => !fits(type, format, text));
  if (misfit) return `“${misfit}” does not fit, so its row goes to the error file.`;
  const padded = isNumber(type) && texts.find((text) => LEADING_ZERO.test(text));
  return padded ? `“${padded}” loses its leading zeros.` : undefined;
}

export function whyNotCreatable(columns: readonly NewColumn[]): string | undefined {
  const invalid = columns.find(({ name }) => !isColumnName(name));
  if (invalid) {
    return `Name the column for ${invalid.field} with letters, digits and underscores, starting with a letter.`;
  }
  const names = columns.map(({ name }) => name.toLowerCase());
  const repeated = names.find((name, at) => names.indexOf(name) < at);
  if (repeated) return `Two columns are named ${repeated}.`;
  const open = columns.find(lacksFormat);
  return open && `Choose the format of ${open.field}.`;
}

/** The step's `types` reads plain numbers and ISO 8601 by itself. */
function conversionOf({ type, format: from }: NewColumn): Conversion | undefined {
  if (["", "iso", PLAIN].includes(from)) return undefined;
  if (isNumber(type)) return { kind: "number", from, to: "number" };
  const to = type === "date" ? ISO_DATE : `${ISO_DATE} [H01]:[m01]:[s01]`;
  return { kind: "date", from, to, zone: "UTC" };
}

/** Return the conversion that a column of an existing table needs, if the sample leaves no doubt. */
export function convertingTo(column: NewColumn, type: ColumnType): NewColumn[] {
  const typed = withType(column, type);
  const { texts, format } = typed;
  const isPlain = texts.every((text) => WHOLE.test(text));
  const isClear = conversionOf(typed) && texts.every((text) => fits(type, format, text));
  return isClear && !isPlain ? [typed] : [];
}

/** Return a column's expression, as the mapper's forms write it. */
export function expressionFor(column: NewColumn): string {
  const conversion = conversionOf(column);
  const value = quoteName(column.field);
  if (conversion) return writeRecipe({ rules: [], value, conversion, fallback: "null" });
  // The step's `types` turns only an empty string into null.
  const blank = { when: `${trimmed(value)} = ""`, then: "null" };
  return writeRecipe({ rules: column.type === "text" ? [] : [blank], value });
}

/** Return the rule that keeps a later code such as 01067 from being stored as a number. */
export function codeRule({ field, type, texts }: NewColumn) {
  // The user has accepted the loss of the zeros that the sample shows.
  if (type !== "integer" || texts.some((text) => LEADING_ZERO.test(text))) return [];
  return {
    name: `${field} must not start with 0 or +, which its number column would drop`,
    that: `$not($contains($string(${quoteName(field)}), /^\\s*(0\\d|\\+)/))`,
  };
}

/** Return an expression for a key column's value, if the file can write it in several ways. */
export function storedKey(column: NewColumn): string | undefined {
  if (conversionOf(column)) return expressionFor(column);
  return column.type === "decimal" ? `$number(${quoteName(column.field)})` : undefined;
}

/** Return the `types` of the mapping, from which the table's columns get theirs. */
export function declaredTypes(columns: readonly NewColumn[]): Record<string, string> {
  const typed = columns.filter(({ type }) => type !== "source" && type !== "text");
  return Object.fromEntries(typed.map(({ name, type }) => [name, type]));
}

/** Return the file's `kinds`, which keep the text of each number that the mapping converts. */
export function convertedKinds(columns: readonly NewColumn[]): Record<string, string> {
  const numbers = columns.filter((column) => conversionOf(column)?.kind === "number");
  return Object.fromEntries(numbers.map(({ field }) => [field, "text"]));
}

/** Return two invented values that a converted column accepts. */
export function inventFor({ type, format }: NewColumn): string[] | undefined {
  if (type === "boolean") return ["true", "false"];
  if (!format) return undefined;
  return ["1", "2"].map((digit) => {
    if (type === "integer") return digit;
    if (type === "decimal") return format.replace(/\d/g, digit);
    return exampleIn(type, format).replace("31", `2${digit}`);
  });
}
