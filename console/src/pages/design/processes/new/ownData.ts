/**
 * Rewrite a template for the user's own file, table or application.
 *
 * Test cases get invented values, so that no real record is stored with the process.
 */

import { stringify } from "yaml";
import { isScalarType } from "@/designer/columns/refusedRows";
import { quoteName, writePath } from "@/designer/expressions/paths";
import { matchByName, newColumns } from "@/designer/forms/sql/columns";
import { AS_WRITTEN, ISO_DATE } from "@/designer/mapper/recipes/dates";
import { trimmed, writeRecipe } from "@/designer/mapper/recipes/recipe";
import { isRecord } from "@/designer/samples/shape";
import { isFields, valueAt } from "@/process/document";
import type { Fields } from "@/process/document";
import { setValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import { fieldsAt, pathsIn, without } from "../../files";
import type { Files } from "../../files";
import { codeRule, convertedKinds, convertingTo, declaredTypes, expressionFor } from "./newTable";
import { inventFor, proposeColumns, storedKey } from "./newTable";
import type { NewColumn } from "./newTable";
import { countRepeats, EXAMINED_MAX, inventLike, looksLikeValue } from "./sampleValues";
import { processPath } from "./templateFiles";

export interface OwnField {
  name: string;
  /** A type of a database, of a profile or of JSON. */
  type: string;
  /** Where a record has the value, if that is not under `name`. */
  path?: string[];
  /** Whether the sample has an object with a `name` here, which a scalar column gets instead. */
  hasName?: boolean;
  /** The fields of the sample's objects. */
  members?: OwnField[];
  /** The items of the sample's lists, unless all lists are empty. */
  item?: OwnField;
  /** Invented strings that have the form of the sample's numbers or dates. */
  examples?: string[];
  /** The number of the sample's records that repeat an earlier record's value. */
  repeats?: number;
}

/** A target table that already exists. */
export interface ExistingTable {
  /** The fields that can be saved, including those that only a sample has shown. */
  fields: OwnField[];
  columns: OwnField[];
  /** The column for each field. A field without one is left out. */
  columnOf: ReadonlyMap<string, string>;
  /** Whether a `date` column also stores the time of day, as in Oracle. */
  dateHasTime?: boolean;
}

export interface OwnData {
  /** The name of the file, table or record type. */
  source: string;
  fields: OwnField[];
  key: string;
  /** The field that the source declares as unique. */
  uniqueField?: string;
  existing?: ExistingTable;
  /** The records of the user's file. They are never written to the draft. */
  records?: readonly unknown[];
  /** The columns with which the table is created, unless it is `existing`. */
  newTable?: readonly NewColumn[];
  /** Whether the database has shown that the target table does not exist. */
  isNewTable?: boolean;
  /** The table, or the path in an API, that receives the records. */
  target: string;
  /** The column that shows when a row was last changed. */
  cursor?: string;
  topic?: string;
  /** The settings with which the source is read, such as a file's format. */
  read?: Fields;
  /** The character that quotes a name in the source's SQL. */
  quote?: string;
}

type Question = "key" | "table" | "path" | "cursor" | "topic";

interface Rewrite {
  description: string;
  trigger?: Fields;
  track?: Fields;
  steps: Fields[];
  cases: Fields[];
}

export interface Starter {
  from: "file" | "message" | "table" | "application";
  asks: Question[];
  /** Whether the members of an object are fields of their own, such as `order.number`. */
  readsMembers?: boolean;
  /** `connection` returns the connection of the template's first step of a connector. */
  rewrite: (own: OwnData, connection: (connector: string) => string) => Rewrite;
}

const TODAY = '${$local_date($now(), "UTC")}';
const TEST_DAY = "2026-01-01";
const TEST_EXECUTION = "rehearsal";
const KEY_COUNT = "_key_count";
const RESERVED = /^(order|group|user|key|table|from|to|end|desc|index|default|check|limit|rank)$/;
const NESTED = /^(object|array|any)$/;

/** Return a name for a table, a file or a path, such as `price_list` for `Price List.csv`. */
export function stemOf(source: string): string {
  return Object.keys(newColumns([source.toLowerCase()]))[0]!;
}

export function withoutExtension(file: string): string {
  return file.replace(/(\.\w{2,7})?(\.gz|\.zip)?$/i, "") || file;
}

/** Escape a user's text for a setting that is a template. */
function literal(text: string): string {
  return text.replaceAll("${", '${"${"}');
}

function identifier(name: string, quote = '"'): string {
  const isPlain = /^[a-z_][a-z0-9_]*$/.test(name) && !RESERVED.test(name);
  return isPlain ? name : quote + name.replaceAll(quote, quote + quote) + quote;
}

function select({ source, fields, quote }: OwnData): string {
  const table = source.split(".").map((part) => identifier(part, quote));
  const columns = fields.map(({ name }) => identifier(name, quote));
  return `SELECT ${columns.join(", ")} FROM ${table.join(".")}`;
}

function isInteger(type: string): boolean {
  return /^(tiny|small|medium|big)?(int(eger|\d)?|serial)\b/.test(type);
}

function isNumeric(type: string): boolean {
  return isInteger(type) || /^(num|dec|real|double|float)/.test(type);
}

function invented(field: OwnField, number: number): unknown {
  const { name, type, examples, hasName, members, item } = field;
  if (item) return [invented(item, number)];
  if (members)
    return Object.fromEntries(members.map((each) => [each.name, invented(each, number)]));
  if (examples) return examples[number - 1];
  if (type === "array") return [];
  if (type === "object") return hasName ? { name: `${stemOf(name)}-${number}` } : {};
  if (isNumeric(type)) return number;
  if (type.startsWith("bool")) return true;
  if (type === "date") return `2025-12-0${number}`;
  if (/^(timestamp|datetime)/.test(type)) return `2025-12-0${number}T09:00:00Z`;
  return `${stemOf(name)}-${number}`;
}

function createdColumns({ existing, newTable = [] }: OwnData): readonly NewColumn[] {
  return existing ? [] : newTable;
}

/** Return the columns that the mapping converts from the file's text. */
function typedColumns(own: OwnData): readonly NewColumn[] {
  const { existing, records = [], key } = own;
  if (!existing) return createdColumns(own);
  const proposed = proposeColumns({ fields: [...existing.columnOf.keys()], records, key });
  return proposed.flatMap((each) => {
    const name = existing.columnOf.get(each.field);
    const type = existing.columns.find((column) => column.name === name)?.type ?? "";
    if (isNumeric(type)) return convertingTo(each, isInteger(type) ? "integer" : "decimal");
    if (type === "date") return convertingTo(each, type);
    return [];
  });
}

/** Return the file's settings. A reader refuses `1.000` in a column without a type. */
function fileSettings(own: OwnData): Fields | undefined {
  const kinds = convertedKinds(typedColumns(own));
  if (!Object.keys(kinds).length) return own.read;
  return { ...own.read, layout: { ...(own.read?.layout as Fields | undefined), kinds } };
}

function typedColumn(own: OwnData, field: string): NewColumn | undefined {
  return typedColumns(own).find((column) => column.field === field);
}

export function withValue(record: unknown, [key, ...rest]: string[], value: unknown): Fields {
  const old = isFields(record) ? record : {};
  return { ...old, [key!]: rest.length ? withValue(old[key!], rest, value) : value };
}

export function record(own: OwnData, number: number): Fields {
  return own.fields.reduce<Fields>((result, field) => {
    const column = typedColumn(own, field.name);
    const examples = (column && inventFor(column)) ?? field.examples;
    return withValue(result, field.path ?? [field.name], invented({ ...field, examples }, number));
  }, {});
}

export function pathOf({ fields }: OwnData, name: string): string[] {
  return fields.find((field) => field.name === name)?.path ?? [name];
}

/** Return how a column can store a field: as it is, by the object's `name`, or not at all. */
export function fitOf({ type, hasName }: OwnField, column: OwnField): "whole" | "name" | "none" {
  if (!["object", "array"].includes(type) || !isScalarType(column.type)) return "whole";
  return hasName ? "name" : "none";
}

/** Return whether a field's column gets the `name` of the field's object. */
function savesName(existing: ExistingTable | undefined, name: string): boolean {
  const field = existing?.fields.find((each) => each.name === name);
  const column = existing?.columns.find((each) => each.name === existing.columnOf.get(name));
  return !!field && !!column && fitOf(field, column) === "name";
}

/** Return whether a column gets only the date of a timestamp. A key would then merge records. */
export function savesDate({ key, existing }: OwnData, field: OwnField, column: OwnField): boolean {
  if (field.name === key || existing?.dateHasTime) return false;
  return /^(timestamp|datetime)/.test(field.type) && column.type === "date";
}

/** Return the names of the fields of which an existing table gets only the date. */
export function fieldsSavedAsDate(own: OwnData): string[] {
  const { fields = [], columns = [], columnOf } = own.existing ?? {};
  return fields.flatMap((field) => {
    const column = columns.find(({ name }) => name === columnOf?.get(field.name));
    return column && savesDate(own, field, column) ? [field.name] : [];
  });
}

/** Return the mapper's conversion of a timestamp to the date that is written in it. */
function dateOf(value: string): string {
  const conversion = { kind: "date", from: "iso", to: ISO_DATE, zone: AS_WRITTEN } as const;
  return writeRecipe({ rules: [], value, conversion, fallback: "null" });
}

/** Match the fields with the columns of an existing table that have their names and fit them. */
export function matchTable(fields: OwnField[], columns: OwnField[]): ExistingTable {
  const to = matchByName(
    columns.map(({ name }) => name),
    fields.map(({ name }) => name),
  );
  const pairs = fields.flatMap((field) => {
    const { name } = field;
    const matches = columns
      .filter((each) => to[each.name] === quoteName(name) && fitOf(field, each) !== "none")
      .map((each) => each.name);
    const column = matches.includes(name) ? name : matches[0];
    return column === undefined ? [] : [[name, column] as const];
  });
  return { fields, columns, columnOf: new Map(pairs) };
}

/** Return the column for each field that is saved. */
function columnsFor({ fields, existing, newTable }: OwnData): ReadonlyMap<string, string> {
  if (existing) return existing.columnOf;
  if (newTable) return new Map(newTable.map(({ field, name }) => [field, name]));
  const to = newColumns(fields.map(({ name }) => name));
  const columnOf = (name: string) => Object.keys(to).find((each) => to[each] === quoteName(name))!;
  return new Map(fields.map(({ name }) => [name, columnOf(name)]));
}

/** Return the steps that reject a record with an earlier one's key, which it would overwrite. */
function rejectingRepeats(own: OwnData): [count: Fields, check: Fields] {
  const { key, existing } = own;
  const created = typedColumn(own, key);
  const column = existing?.columns.find(({ name }) => name === existing.columnOf.get(key));
  // A numeric column stores 007 and 7 as the same key.
  const written = isNumeric((column ?? created)?.type ?? "")
    ? `$replace($trim($string(${quoteName(key)})), /^[+0]+(?=\\d)/, "")`
    : quoteName(key);
  const by = (created && storedKey(created)) ?? written;
  const rule = {
    name: `${key} must differ from that of every earlier row`,
    that: `${KEY_COUNT} = 1`,
  };
  return [
    { id: "count-key", type: "running_total", by, into: KEY_COUNT },
    { id: "check-repeat", type: "validate", rules: [rule] },
  ];
}

/** Like `rejectingRepeats`, but output unchanged records. A declared key needs no steps. */
function requiringUniqueKey(own: OwnData, settings?: Fields): Fields[] {
  if (own.key === own.uniqueField) return [];
  const [count, check] = rejectingRepeats(own);
  const to = `$sift($, function($value, $name) { $name != "${KEY_COUNT}" })`;
  return [count, { ...check, ...settings }, { id: "drop-count", type: "map", to }];
}

/** Return the steps that check, map and save a record, and the row for an invented one. */
function saving(own: OwnData, connection: string, columnOf = columnsFor(own)) {
  const savedPath = (name: string) => (savesName(own.existing, name) ? [name, "name"] : [name]);
  const dates = fieldsSavedAsDate(own);
  const to = Object.fromEntries(
    [...columnOf].map(([name, column]) => {
      const [created, value] = [typedColumn(own, name), writePath(savedPath(name))];
      if (created) return [column, expressionFor(created)];
      return [column, dates.includes(name) ? dateOf(value) : value];
    }),
  );
  const types = declaredTypes(createdColumns(own));
  // The mapping turns a blank key into null, unless its column is text.
  const isConverted = (typedColumn(own, own.key)?.type ?? "text") !== "text";
  const notBlank = isConverted ? ` and ${trimmed(quoteName(own.key))} != ""` : "";
  const rule = { name: `${own.key} must not be empty`, that: hasValue(own, own.key) + notBlank };
  const codeRules = createdColumns(own).flatMap(codeRule);
  const match = [columnOf.get(own.key)!];
  return {
    check: { id: "check-key", type: "validate", rules: [rule, ...codeRules] },
    map: { id: "map-row", type: "map", to, ...(Object.keys(types).length > 0 && { types }) },
    save: {
      id: "save-row",
      type: "sql.upsert",
      connection,
      table: own.target,
      match,
      ...(!own.existing && { create: true }),
    },
    track: { [match[0]!]: quoteName(own.key) },
    row: (number: number) =>
      Object.fromEntries(
        [...columnOf].map(([name, column]) => {
          const value = valueAt(record(own, number), savedPath(name));
          return [column, dates.includes(name) ? String(value).split("T")[0] : value];
        }),
      ),
  };
}

function expressionOf({ name, path = [name] }: OwnField): string {
  return writePath(path);
}

/** Return the step that maps an application's record to a row. */
function mappingTo(own: OwnData, existing: ExistingTable): Fields {
  const { fields, columnOf } = existing;
  const dates = fieldsSavedAsDate(own);
  const saved = fields.filter(({ name }) => columnOf.has(name));
  const to = saved.map((field) => {
    const member = savesName(existing, field.name) ? ".name" : "";
    const value = expressionOf(field) + member;
    return [columnOf.get(field.name), dates.includes(field.name) ? dateOf(value) : value];
  });
  return { id: "map-row", type: "map", to: Object.fromEntries(to) };
}

export function hasValue(own: OwnData, name: string): string {
  const value = writePath(pathOf(own, name));
  return `$not(${value} in [null, ""])`;
}

/** Return the request that sends a record, and its effect for an invented one. */
function sending(own: OwnData, connection: string) {
  const base = `/${own.target}`.replace(/^\/+/, "/").replace(/\/$/, "");
  const path = `${literal(base)}/\${${writePath(pathOf(own, own.key))}}`;
  const sent = record(own, 1);
  const key = encodeURIComponent(String(valueAt(sent, pathOf(own, own.key))));
  return {
    base,
    send: { id: "send-row", type: "http.request", connection, method: "PUT", path },
    answers: { "send-row": { status: 204 } },
    effects: [{ step: "send-row", target: `PUT ${base}/${key}`, sent }],
  };
}

function watching(own: OwnData): Fields {
  const pattern = `*${own.source.slice(withoutExtension(own.source).length)}`;
  // Only an execution that has the whole file can see a repeated key.
  return { pattern, per: "event", ...fileSettings(own) };
}

function query(own: OwnData, connection: string) {
  return { id: "read-rows", type: "sql.query", connection, statement: select(own) };
}

/** The templates that can start from the user's data, by ID. */
export const STARTERS: Record<string, Starter | undefined> = {
  "csv-to-database": {
    from: "file",
    asks: ["key", "table"],
    rewrite(own, connection) {
      const { check, map, save } = saving(own, connection("sql"));
      const folder = { connection: connection("file") };
      const report = `errors/${stemOf(withoutExtension(own.source))}`;
      const path = literal(own.source);
      // CSV cannot hold nested fields.
      const isNested = own.fields.some(({ type }) => NESTED.test(type));
      const [format, extension] = isNested ? ["json_lines", "jsonl"] : ["csv", "csv"];
      const steps = [
        { id: "add-reason", type: "error.describe", file: path },
        { id: "one-file", type: "combine", format },
        {
          ...{ id: "write-errors", type: "file.write", ...folder },
          ...{ path: `${report}-${TODAY}-\${$execution.id}.${extension}`, format: "bytes" },
        },
        { id: "skip-bad-rows", type: "stop" },
      ];
      const body = [check, ...rejectingRepeats(own), map, save];
      const withKey = (key: unknown) => ({ ...record(own, 2), [own.key]: key });
      const rows = [record(own, 1), withKey(""), withKey(record(own, 1)[own.key])];
      const target = `write ${report}-${TEST_DAY}-${TEST_EXECUTION}.${extension}`;
      const written = { step: "write-errors", target };
      return {
        description: `Load ${own.source} into ${own.target} every night, and list bad rows in an error file.`,
        steps: [
          { id: "read-file", type: "file.read", ...folder, path, ...fileSettings(own) },
          { id: "each-row", type: "try", each: true, body, catch: [{ errors: ["data"], steps }] },
          { id: "require-saved-rows", type: "assert", that: "true", when_empty: "fail" },
        ],
        cases: [
          {
            name: `saves a row, and lists those whose ${own.key} is empty or repeated`,
            answers: { "read-file": [rows] },
            // The saved values are not compared, because the user is expected to edit the mapping.
            expect: { effects: [save.id, written] },
          },
          {
            name: "fails if no row is saved",
            answers: { "read-file": [[withKey("")]] },
            expect: { state: "FAILED" },
          },
        ],
      };
    },
  },
  "folder-to-database": {
    from: "file",
    asks: ["key", "table"],
    rewrite(own, connection) {
      const { check, map, save, track } = saving(own, connection("sql"));
      const steps = [check, ...rejectingRepeats(own), map, save];
      const withKey = (key: unknown) => ({ ...record(own, 2), [own.key]: key });
      return {
        description: `Load each new file such as ${own.source} into ${own.target}, and then archive the file.`,
        trigger: watching(own),
        track,
        steps: steps.map((step) => ({ ...step, on_error: "dead_letter" })),
        cases: [
          {
            name: `saves a row, and sets those whose ${own.key} is empty or repeated aside`,
            input: [record(own, 1), withKey(""), withKey(record(own, 1)[own.key])],
            expect: { effects: [save.id], dead_letters: [check.id, "check-repeat"] },
          },
        ],
      };
    },
  },
  "folder-to-api": {
    from: "file",
    asks: ["key", "path"],
    rewrite(own, connection) {
      const { base, send, answers, effects } = sending(own, connection("http"));
      const check = { ...saving(own, "").check, on_error: "dead_letter" };
      const rows = [record(own, 1), { ...record(own, 2), [own.key]: record(own, 1)[own.key] }];
      return {
        description: `Send each row of a new file such as ${own.source} to ${base}, and then archive the file.`,
        trigger: watching(own),
        track: saving(own, "").track,
        steps: [
          check,
          ...requiringUniqueKey(own, { on_error: "dead_letter" }),
          { id: "each-row", type: "foreach", steps: [send] },
        ],
        cases: [
          {
            name: `sends a row, and sets one that repeats its ${own.key} aside`,
            input: rows,
            answers,
            expect: { effects, dead_letters: ["check-repeat"] },
          },
        ],
      };
    },
  },
  "order-webhook": {
    from: "message",
    asks: ["key", "path"],
    readsMembers: true,
    rewrite(own, connection) {
      const { base, send, answers, effects } = sending(own, connection("http"));
      return {
        description: `Send each request to ${base}, and reject one without ${own.key}.`,
        track: { [stemOf(own.key)]: writePath(pathOf(own, own.key)) },
        steps: [saving(own, "").check, send],
        cases: [{ name: "sends a request", input: [record(own, 1)], answers, expect: { effects } }],
      };
    },
  },
  "webhook-to-database": {
    from: "message",
    asks: ["key", "table"],
    rewrite(own, connection) {
      const { check, map, save, track, row } = saving(own, connection("sql"));
      const body = { error: "${$error.message}" };
      const rejected = [{ id: "reject", type: "respond", status: 422, body }];
      return {
        description: `Store each request in ${own.target}, and reject one without ${own.key}.`,
        track,
        steps: [{ ...check, rejected }, map, save, { id: "confirm", type: "respond", status: 201 }],
        cases: [
          {
            name: "stores a request",
            input: [record(own, 1)],
            expect: { effects: [save.id], answer: { status: 201, body: row(1) } },
          },
          {
            name: `rejects a request without ${own.key}`,
            input: [{ ...record(own, 1), [own.key]: null }],
            expect: { effects: [], answer: { status: 422 } },
          },
        ],
      };
    },
  },
  "kafka-to-database": {
    from: "message",
    asks: ["topic", "key", "table"],
    rewrite(own, connection) {
      const { check, map, save, track, row } = saving(own, connection("sql"));
      const expect = { documents: [row(1)], effects: [save.id] };
      return {
        description: `Keep the latest message for each ${own.key} of the topic ${own.topic} in ${own.target}.`,
        trigger: { topics: [own.topic] },
        track,
        steps: [check, map, save],
        cases: [{ name: "saves a message", input: [record(own, 1)], expect }],
      };
    },
  },
  "lookup-api": {
    from: "table",
    asks: ["key"],
    rewrite(own, connection) {
      const read = query(own, connection("sql"));
      const statement = `${read.statement} WHERE ${identifier(own.key, own.quote)} = :id`;
      const keyType = own.fields.find(({ name }) => name === own.key)?.type ?? "";
      const row = record(own, 1);
      const id = isInteger(keyType) ? row[own.key] : String(row[own.key]);
      const request = { input: [null], trigger: { path: { id } } };
      return {
        description: `Get one row of ${own.source} by ${own.key}.`,
        trigger: { parameters: { id: isInteger(keyType) ? "integer" : "string" } },
        track: { [stemOf(own.key)]: "$trigger.path.id" },
        steps: [{ ...read, statement, parameters: { id: "$trigger.path.id" } }],
        cases: [
          {
            ...{ name: "returns one row", ...request, answers: { [read.id]: [[row]] } },
            expect: { answer: { status: 200, body: row } },
          },
          {
            ...{ name: "responds 404 without a row", ...request, answers: { [read.id]: [[]] } },
            expect: { answer: { status: 404 } },
          },
        ],
      };
    },
  },
  "database-copy": {
    from: "table",
    asks: ["key", "cursor", "table"],
    rewrite(own, connection) {
      const isTime = /^(timestamp|datetime)/.test(
        own.fields.find(({ name }) => name === own.cursor)?.type ?? "",
      );
      const changes = own.cursor ? { cursor: own.cursor, ...(isTime && { lookback: "10m" }) } : {};
      const read = { ...query(own, connection("sql.query")), ...changes };
      const sameNames = new Map(own.fields.map(({ name }) => [name, name]));
      const columnOf = own.existing?.columnOf ?? sameNames;
      const { map, save, row } = saving(own, connection("sql.upsert"), columnOf);
      const checks = own.key === own.uniqueField ? [] : rejectingRepeats(own);
      const rows = [record(own, 1), record(own, 2)];
      return {
        description: `Copy ${own.cursor ? "new and changed" : "all"} rows of ${own.source} to another database every 15 minutes.`,
        steps: [read, ...checks, ...(checks.length || own.existing ? [map] : []), save],
        cases: [
          {
            name: "saves each row",
            answers: { [read.id]: [rows] },
            expect: { documents: [row(1), row(2)], effects: [save.id, save.id] },
          },
        ],
      };
    },
  },
  "database-to-api": {
    from: "table",
    asks: ["key", "path"],
    rewrite(own, connection) {
      const read = query(own, connection("sql"));
      const { base, send, answers, effects } = sending(own, connection("http"));
      const check = { ...saving(own, "").check, on_error: "dead_letter" };
      const rows = [record(own, 1), { ...record(own, 2), [own.key]: null }];
      return {
        description: `Send the rows of ${own.source} to ${base} every night.`,
        steps: [
          read,
          check,
          ...requiringUniqueKey(own, { on_error: "dead_letter" }),
          { id: "each-row", type: "foreach", steps: [send] },
        ],
        cases: [
          {
            name: `sends a row, and sets one without ${own.key} aside`,
            answers: { [read.id]: [rows], ...answers },
            expect: { effects, dead_letters: [check.id] },
          },
        ],
      };
    },
  },
  "database-to-sftp": {
    from: "table",
    asks: [],
    rewrite(own, connection) {
      const read = query(own, connection("sql"));
      const stem = stemOf(own.source);
      const upload = { id: "upload-file", type: "sftp.write", connection: connection("sftp") };
      return {
        description: `Upload the rows of ${own.source} as one CSV file every morning.`,
        steps: [
          read,
          { id: "one-file", type: "combine", format: "csv" },
          { ...upload, path: `${stem}-${TODAY}.csv`, format: "bytes" },
        ],
        cases: [
          {
            name: "uploads one file",
            answers: { [read.id]: [[record(own, 1), record(own, 2)]] },
            expect: { effects: [{ step: upload.id, target: `write ${stem}-${TEST_DAY}.csv` }] },
          },
        ],
      };
    },
  },
  // Each application has its own responses, so the user pins a real one to get a test case.
  "api-to-database": {
    from: "application",
    asks: ["key", "table"],
    rewrite(own, connection) {
      const { existing } = own;
      const save = {
        ...{ id: "save-row", type: "sql.upsert", connection: connection("sql"), table: own.target },
        match: [existing?.columnOf.get(own.key) ?? own.key],
        ...(!existing && { create: true }),
        // Applications omit empty fields, so the first records may not show every column.
        ...(own.isNewTable && { new_columns: "add" }),
      };
      return {
        description: `Copy all ${own.source} into ${own.target} every hour.`,
        steps: [
          { id: "read-records", ...own.read },
          ...requiringUniqueKey(own),
          ...(existing ? [mappingTo(own, existing)] : []),
          save,
        ],
        cases: [],
      };
    },
  },
  "api-to-excel": {
    from: "application",
    asks: [],
    rewrite(own, connection) {
      // The cell of an object already holds its members.
      const isMember = ({ name }: OwnField) =>
        own.fields.some((each) => each.type === "object" && name.startsWith(`${each.name}.`));
      const cells = own.fields
        .filter((field) => !isMember(field))
        .map((field) => {
          const [{ name, type }, value] = [field, expressionOf(field)];
          const text = `${value} = null ? null : $string(${value})`;
          return [name, NESTED.test(type) ? text : value];
        });
      const path = `${stemOf(own.source)}-${TODAY}.xlsx`;
      const write = { id: "write-file", type: "file.write", connection: connection("file") };
      return {
        description: `Write all ${own.source} to one Excel file.`,
        steps: [
          { id: "read-records", ...own.read, when_empty: "fail" },
          ...(cells.length ? [{ id: "map-row", type: "map", to: Object.fromEntries(cells) }] : []),
          { id: "one-file", type: "combine", format: "excel" },
          { ...write, path, format: "bytes" },
          { id: "report-file", type: "message", value: { file: path } },
        ],
        cases: [],
      };
    },
  },
};

/** Replaces the requests of `database-to-api` if its target is an application. */
export const TABLE_TO_APPLICATION: Starter = {
  from: "table",
  asks: [],
  rewrite(own, connection) {
    const sync = {
      id: "sync",
      type: "sync",
      source: connection("sql"),
      target: connection("http"),
    };
    const records = { [stemOf(own.source)]: { source: { table: own.source }, target: {} } };
    return {
      description: `Keep the rows of ${own.source} up to date in the application every night.`,
      steps: [{ ...sync, records }],
      cases: [],
    };
  },
};

/** Describe a sampled object or list. Return nothing for any other value. */
export function nestingOf(value: unknown): Partial<OwnField> | undefined {
  if (Array.isArray(value)) return { type: "array" };
  if (!isRecord(value)) return undefined;
  return { type: "object", ...(typeof value.name === "string" && { hasName: true }) };
}

/** Describe a field by its values. Objects and lists get the members that any of them has. */
function describeField(name: string, sampled: readonly unknown[]): OwnField {
  const values = sampled.filter((each) => each != null);
  const [value = ""] = values;
  const examined = values.slice(0, EXAMINED_MAX);
  if (Array.isArray(value)) {
    const items = examined.filter(Array.isArray).flat();
    return { name, type: "array", item: items.length ? describeField(name, items) : undefined };
  }
  if (isRecord(value)) {
    const members = fieldsOf([], examined).filter((member) => !looksLikeValue(member.name));
    return { name, type: "object", ...nestingOf(value), members };
  }
  // A number that a float would round is a raw JSON object.
  const type = typeof value === "object" ? "number" : typeof value;
  return { name, type, examples: inventLike(values) };
}

/** Return the fields of a file's or a message's records. */
export function fieldsOf(columns: readonly string[], records: readonly unknown[]): OwnField[] {
  const objects = records.filter(isRecord);
  return [...new Set([...columns, ...objects.flatMap(Object.keys)])].map((name) => {
    const values = objects.map((each) => each[name]).filter((each) => each != null);
    return { ...describeField(name, values), repeats: countRepeats(values) };
  });
}

/** Like `fieldsOf`, but return the members of an object in its place. */
export function membersOf(records: readonly unknown[], parent: string[] = []): OwnField[] {
  return fieldsOf([], records).flatMap((field) => {
    if (parent.length && looksLikeValue(field.name)) return [];
    const path = [...parent, field.name];
    const values = records.map((each) => valueAt(each, [field.name]));
    const members = membersOf(values, path);
    return members.length ? members : [{ ...field, name: path.join("."), path }];
  });
}

/** Replace the example in a template's files. The trigger's type and the connections stay. */
export function withOwnData(files: Files, process: string, starter: Starter, own: OwnData): Files {
  const [path, tests] = [processPath(process), `tests/${process}.yaml`];
  const example = parseProcess(files[path] ?? "");
  const connection = (prefix: string) =>
    String(example.steps.find(({ type }) => type.startsWith(prefix))?.data.connection);
  const { description, trigger, track, steps, cases } = starter.rewrite(own, connection);
  const options = { ...fieldsAt(files[path], ["options"]), ...(track && { track }) };
  const data = { ...example.data, description, trigger: { ...example.trigger, ...trigger } };
  const print = (value: Fields) => stringify(value, { aliasDuplicateObjects: false, lineWidth: 0 });
  const described = pathsIn(files, "connections").map((each) => [
    each,
    setValue(files[each]!, ["description"], undefined),
  ]);
  return {
    ...[tests, ...pathsIn(files, "tables")].reduce((rest, each) => without(rest, each), files),
    ...Object.fromEntries(described),
    [path]: print({ ...data, options, steps }),
    ...(cases.length > 0 && { [tests]: print({ process, cases }) }),
  };
}
