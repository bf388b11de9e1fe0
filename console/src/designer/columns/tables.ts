/** Find the database tables that a process names. */

import type { Fields } from "@/process/document";
import type { Column } from "../forms/database";
import { isRecord } from "../samples/shape";

/** The parts of the databases' catalogs that have been read. */
export interface Database {
  /** The tables of the connection that the trigger replicates. */
  tables: readonly string[];
  /** The columns of each existing table, by `tableKey`. */
  columns: Readonly<Record<string, readonly Column[]>>;
}

const WRITES = ["sql.insert", "sql.upsert", "sql.replace"];
/** Each table takes a request, so a pattern that applies to more of them is not checked. */
const TABLES_MAX = 20;

export function tableKey(owner: Fields | undefined, table: string | undefined): string {
  return JSON.stringify([owner?.connection, table]);
}

export function targetTable({ type, table }: Fields): string | undefined {
  return WRITES.includes(String(type)) && typeof table === "string" ? table : undefined;
}

export function findColumn(columns: readonly Column[], field: string): Column | undefined {
  return (
    columns.find(({ name }) => name === field) ??
    columns.find(({ name }) => name.toLowerCase() === field.toLowerCase())
  );
}

/** Return the rows of one request of a draft run. */
export function sentRows(step: Fields, sent: unknown): Fields[] {
  return [step.type === "sql.replace" && isRecord(sent) ? sent.rows : sent].flat().filter(isRecord);
}

/** Return the names of the required columns that a row with these fields leaves out. */
export function lackedColumns(columns: readonly Column[], fields: readonly string[]): string[] {
  const written = fields.map((field) => findColumn(columns, field.replace(/\[\]$/, "")));
  return columns.filter((each) => each.required && !written.includes(each)).map(({ name }) => name);
}

export const LACKS = "requires a value in";

export function describeLack({ id, table, type }: Fields, column: string): string {
  const when = type === "sql.upsert" ? " for each new row" : "";
  return `The table ${String(table)} ${LACKS} \`${column}\`, so step ${String(id)} would fail${when}`;
}

export function refusesNewColumns(step: Fields): boolean {
  return (step.new_columns ?? "fail") === "fail";
}

export function matches(name: string, pattern: string): boolean {
  const escaped = pattern.replace(/[.+^${}()|[\]\\]/g, "\\$&");
  return new RegExp(`^${escaped.replace(/\*+/g, ".*").replaceAll("?", ".")}$`, "i").test(name);
}

function strings(setting: unknown): string[] {
  return [setting].flat().filter((each) => typeof each === "string");
}

/** The catalog omits the default schema from its names, so schemas are not compared. */
function mayName(table: string, pattern: string): boolean {
  return pattern.includes("[") || matches(table.split(".").at(-1)!, pattern.split(".").at(-1)!);
}

/** Return the column patterns of a replication, each with the tables in which it may match. */
export function columnPatterns(trigger: Fields | undefined, all: readonly string[]) {
  if (trigger?.type !== "sql.replicate") return [];
  const wanted = strings(trigger.tables ?? "*");
  const selected = all.filter((table) => wanted.some((each) => mayName(table, each)));
  return ["hash", "exclude"].flatMap((setting) =>
    strings(trigger[setting]).flatMap((pattern) => {
      const [column = "", owner = "*"] = pattern.split(".").reverse();
      const tables = selected.filter((table) => mayName(table, owner));
      const isChecked = tables.length <= TABLES_MAX && !column.includes("[");
      return isChecked ? [{ setting, pattern, column, tables }] : [];
    }),
  );
}
