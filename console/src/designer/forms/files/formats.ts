/** The names, file extensions and settings of the file formats. */

import type { FieldSchema } from "../components";
import { BOOLEAN, choiceOf, INTEGER, mapOf, objectOf, TEXT, TEXTS } from "../schemas";

export const FORMAT_LABELS = {
  csv: "CSV",
  excel: "Excel",
  json: "JSON",
  json_lines: "JSON Lines",
  xml: "XML",
  parquet: "Parquet",
  avro: "Avro",
  protobuf: "Protobuf",
  fixed_width: "Fixed width",
  x12: "X12",
  edifact: "EDIFACT",
  hl7: "HL7",
  mt940: "MT940",
  text: "Text",
  bytes: "Bytes, unchanged",
};
const BY_EXTENSION = new Map([
  ["csv", "csv"],
  ["xlsx", "excel"],
  ["json", "json"],
  ["jsonl", "json_lines"],
  ["ndjson", "json_lines"],
  ["xml", "xml"],
  ["parquet", "parquet"],
  ["avro", "avro"],
  ["pb", "protobuf"],
]);

/** Return the format that a file's name implies. */
export function formatOfName(path: unknown): string | undefined {
  return BY_EXTENSION.get(/\.(\w+)$/.exec(String(path))?.[1]?.toLowerCase() ?? "");
}

export function hasExtension(format: unknown): boolean {
  return [...BY_EXTENSION.values()].includes(String(format));
}

const LINE_END = choiceOf({ crlf: "Windows (CRLF)", lf: "Unix (LF)" });
const KINDS = {
  text: "Text",
  integer: "Whole number",
  decimal: "Decimal number",
  float: "Floating-point number",
  boolean: "Yes or no",
  date: "Date",
  time: "Time",
  timestamp: "Date and time",
  timestamptz: "Date, time and zone",
  uuid: "UUID",
  binary: "Binary",
};
const TABLE: Record<string, FieldSchema> = {
  header: { ...BOOLEAN, default: true, label: "The first row holds the column names" },
  columns: { ...TEXTS, description: "The names of all columns, in their order in the file." },
  kinds: { ...mapOf(choiceOf(KINDS)), label: "Column types" },
  first_row: { ...INTEGER, minimum: 1, description: "The row at which the table starts." },
  nulls: { ...TEXTS, label: "Values that mean null" },
  decimal: { ...choiceOf({ ".": "Point", ",": "Comma" }), label: "Decimal mark" },
  thousands: {
    ...choiceOf({ ",": "Comma", ".": "Point", " ": "Space", "'": "Apostrophe" }),
    label: "Thousands separator",
  },
  date_format: { ...TEXT, description: "Such as `DD.MM.YYYY`, for columns of the type Date." },
  date_time_format: { ...TEXT, label: "Date and time format" },
  first_year: {
    ...INTEGER,
    label: "First year of two-digit years",
    description: "With 1950, `YY` stands for 1950 to 2049.",
  },
  footer_rows: { ...INTEGER, label: "Last rows to skip" },
  trim: { ...BOOLEAN, label: "Always remove spaces around values" },
};
const WRITTEN_TYPES: FieldSchema = {
  ...choiceOf({ source: "The source's types", values: "Decimals and dates as text" }),
  label: "Types when writing",
};
const CSV = objectOf({
  delimiter: choiceOf({ "": "Automatic", ",": "Comma", ";": "Semicolon", "\t": "Tab", "|": "Bar" }),
  ...TABLE,
  kinds: { ...TABLE.kinds, description: "A column without a type is read as text." },
  quote: { ...choiceOf({ '"': "Double quote", "'": "Single quote", none: "None" }), default: '"' },
  line_end: { ...LINE_END, default: "crlf" },
  escape_formulas: { enum: ["default", "strict", "none"] },
});
const EXCEL = objectOf({
  sheet: TEXT,
  ...TABLE,
  merged_cells: {
    ...choiceOf({ repeat: "Repeat the value in each cell", first: "Only the first cell has it" }),
    label: "Merged cells",
  },
  types: WRITTEN_TYPES,
});
const FIXED_COLUMNS: FieldSchema = {
  items: objectOf(
    {
      name: TEXT,
      width: { ...INTEGER, minimum: 1 },
      kind: { ...choiceOf(KINDS), default: "text" },
      align: { enum: ["left", "right"] },
      pad: TEXT,
      decimals: INTEGER,
      sign: { enum: ["leading", "trailing", "overpunch"] },
    },
    ["name", "width"],
  ),
};
const record = (description: string): FieldSchema => ({ ...TEXT, description });
const LAYOUTS: Record<string, FieldSchema> = {
  csv: { ...CSV, isSection: true },
  excel: { ...EXCEL, isSection: true },
  json: {
    ...objectOf({ record: record("The list of records, such as `data/items`.") }),
    isSection: true,
  },
  parquet: {
    ...objectOf({ columns: { ...mapOf(TEXT), label: "Column types" }, types: WRITTEN_TYPES }),
    isSection: true,
  },
  avro: {
    ...objectOf({
      codec: { enum: ["deflate", "snappy", "zstandard", "bzip2", "xz", "none"] },
    }),
    isSection: true,
  },
  protobuf: { ...objectOf({ delimited: { ...BOOLEAN, default: true } }), isSection: true },
  xml: objectOf(
    {
      record: record("The element of one record, such as `orders/order`."),
      lists: { ...TEXTS, label: "Elements that are always lists" },
      namespace: TEXT,
      namespaces: mapOf(TEXT),
      order: { ...mapOf(TEXTS), label: "Order of child elements" },
    },
    ["record"],
  ),
  fixed_width: objectOf({
    columns: FIXED_COLUMNS,
    records: { ...mapOf(FIXED_COLUMNS), label: "Columns by record code" },
    trimmed: { ...BOOLEAN, label: "Lines have no trailing spaces" },
    line_end: {
      ...choiceOf({ crlf: "Windows (CRLF)", lf: "Unix (LF)", none: "None" }),
      default: "lf",
    },
    widths: { enum: ["characters", "bytes"] },
  }),
};

/** Return the schema of a format's `layout`: null if it has none, undefined if it needs YAML. */
export function layoutSchema(format: unknown, isRead: boolean): FieldSchema | null | undefined {
  const name = String(format) as keyof typeof FORMAT_LABELS;
  if (format == null || ["text", "bytes", "json_lines", "mt940"].includes(name)) return null;
  if (name === "json" && !isRead) return null;
  if (!Object.hasOwn(LAYOUTS, name)) return undefined;
  return { ...LAYOUTS[name], label: `${FORMAT_LABELS[name]} settings`, description: undefined };
}
