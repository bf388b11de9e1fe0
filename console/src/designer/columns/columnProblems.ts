/** Compare the names in a process with the columns of its tables. */

import { TRIGGER } from "@/process/model";
import type { Process, Step } from "@/process/model";
import type { Problem } from "../editor/problems";
import { readNames, readTable } from "../samples/columnShapes";
import { producerOf } from "../samples/dataFlow";
import type { SampleDocument } from "../samples/SampleProvider";
import { isRecord } from "../samples/shape";
import { columnPatterns, findColumn, matches, refusesNewColumns } from "./tables";
import { describeLack, lackedColumns, tableKey, targetTable } from "./tables";
import type { Database } from "./tables";

type Inputs = Readonly<Record<string, readonly SampleDocument[]>>;

function inputOf(inputs: Inputs, { id }: Step) {
  return Object.hasOwn(inputs, id) ? inputs[id]! : [];
}

/** Give each step that has no sample, and follows a query, a document with the query's columns. */
export function withSourceColumns(process: Process, database: Database, inputs: Inputs): Inputs {
  const declared = process.steps.flatMap((step) => {
    const producer = producerOf(step);
    const read = producer === TRIGGER ? process.trigger : producer?.data;
    const columns = database.columns[tableKey(read, readTable(read))];
    const names = columns && !read?.when ? readNames(read, columns) : undefined;
    if (!names || inputOf(inputs, step).length) return [];
    // An empty list may have any nested field, as a JSON column may.
    const value = Object.fromEntries(names.map((name) => [name, []]));
    return [[step.id, [{ value, isDeclared: true }]] as const];
  });
  return { ...inputs, ...Object.fromEntries(declared) };
}

/** Return the fields that a step writes, with the step and the setting that name them. */
function writtenFields(step: Step, inputs: Inputs): [string[], Step, string?] {
  const { values, children } = step.data;
  if (values || children) return [isRecord(values) ? Object.keys(values) : [], step, "values"];
  const map = producerOf(step);
  if (map !== TRIGGER && map?.type === "map" && !map.data.output && isRecord(map.data.to)) {
    return [Object.keys(map.data.to), map, "to"];
  }
  const rows = inputOf(inputs, step).map(({ value }) => value);
  return [[...new Set(rows.filter(isRecord).flatMap(Object.keys))], step];
}

/** Return all fields that a step writes, if the step or the mapping before it lists them. */
export function namedFields(step: Step): string[] | undefined {
  const [fields, owner, setting] = writtenFields(step, {});
  const isOpen = owner !== step && (owner.data.merge || owner.data.when);
  return setting && fields.length && !isOpen
    ? fields.map((field) => field.replace(/\[\]$/, ""))
    : undefined;
}

/** Report each required column that a step has no value for. */
function ofRequired(step: Step, database: Database, inputs: Inputs): Problem[] {
  const { data, id, path, keyPath } = step;
  const columns = database.columns[tableKey(data, targetTable(data))] ?? [];
  const [sampled, , setting] = writtenFields(step, inputs);
  const fields = setting ? namedFields(step) : sampled;
  if (!fields?.length) return [];
  const parent = isRecord(data.where) ? Object.keys(data.where) : [];
  return lackedColumns(columns, [...fields, ...parent]).map((column) => ({
    severity: "warning",
    message: `${describeLack(data, column)}. Give the column a value in that step.`,
    ...{ location: id, path, keyPath: [...keyPath, "values", column] },
  }));
}

function ofWrite(step: Step, database: Database, inputs: Inputs): Problem[] {
  const table = targetTable(step.data);
  const columns = database.columns[tableKey(step.data, table)];
  if (!columns || !refusesNewColumns(step.data)) return [];
  const [fields, owner, setting] = writtenFields(step, inputs);
  return fields
    .filter((field) => !findColumn(columns, field.replace(/\[\]$/, "")))
    .map((field) => ({
      severity: "warning",
      message: `The table ${table} has no column \`${field}\`, so step ${step.id} would fail. Remove or rename the field, or add the column.`,
      location: owner.id,
      path: owner.path,
      keyPath: [...owner.keyPath, ...(setting ? [setting, field] : [])],
    }));
}

function ofReplication({ trigger }: Process, database: Database): Problem[] {
  if (!database.tables.length) return [];
  const mayHave = (table: string, column: string) =>
    database.columns[tableKey(trigger, table)]?.some(({ name }) => matches(name, column)) ?? true;
  return columnPatterns(trigger, database.tables)
    .filter(({ tables, column }) => !tables.some((table) => mayHave(table, column)))
    .map(({ setting, pattern }) => ({
      severity: "warning",
      message: `\`${pattern}\` in \`${setting}\` matches no column of the replicated tables. Check its spelling.`,
      location: "Trigger",
      path: TRIGGER,
      keyPath: ["trigger", setting],
    }));
}

export function columnProblems(process: Process, database: Database, inputs: Inputs): Problem[] {
  return [
    ...ofReplication(process, database),
    ...process.steps.flatMap((step) => ofWrite(step, database, inputs)),
    ...process.steps.flatMap((step) => ofRequired(step, database, inputs)),
  ];
}
