import { useEffect, useRef } from "react";
import type { ReactNode } from "react";
import type { Fields } from "@/process/document";
import { Select } from "@/ui";
import { useStepSample } from "../../samples/SampleProvider";
import { isRecord } from "../../samples/shape";
import type { Component } from "../components";
import type { Placement } from "../context";
import { useColumns, useTables } from "../database";
import type { OnChange } from "../editors";
import type { FieldChanges } from "../refinements";
import { useSettled } from "../useSettled";
import { matchNestedList } from "./nestedRows";
import { ReplicationPicker } from "./ReplicationPicker";
import { ReadProblem, TableSummary } from "./TableSummary";
import { WriteAdvice } from "./WriteAdvice";

const COLUMN_FIELDS = ["key", "watermark", "mark", "returning"];

function asText(value: unknown): string {
  return typeof value === "string" ? value : "";
}

/** Set a step's key to the table's primary key, unless the user has chosen another. */
function useDefaultKey(
  field: string | undefined,
  key: string[],
  value: Fields,
  onChange: OnChange,
) {
  const offered = useRef<string>(undefined);
  useEffect(() => {
    const next = field === "key" ? (key.length === 1 ? key[0] : undefined) : key;
    if (!field || !next?.length || offered.current === String(next)) return;
    const isUnchosen = value[field] === undefined || String(value[field]) === offered.current;
    offered.current = String(next);
    if (isUnchosen) onChange([field], next);
  });
}

/** Stop creating the table once the user chooses one that exists, and resume if they go on typing. */
function useCreateUnlessChosen(
  table: string,
  exists: boolean | undefined,
  value: Fields,
  onChange: OnChange,
) {
  const seen = useRef({ table: asText(value.table), isCleared: false });
  useEffect(() => {
    if (!table || exists === undefined || table === seen.current.table) return;
    const creates = Boolean(value.create) || seen.current.isCleared;
    seen.current = { table, isCleared: creates && exists };
    if (!creates || Boolean(value.create) !== exists) return;
    onChange(["create"], exists ? undefined : true);
    if (value.column_types) onChange(["column_types"], undefined);
  });
}

/** Return the changes that offer a database's tables and columns in the form of an SQL component. */
export function useSqlFields(
  component: Component | undefined,
  value: Fields,
  onChange: OnChange,
  errorFile: ReactNode,
  placement?: Placement,
): FieldChanges {
  const fields = (component?.connector === "sql" && component.fields.properties) || {};
  const isQuery = component?.type === "sql.query" && !value.statement;
  const connection = useSettled(fields.table || isQuery ? asText(value.connection) : "");
  const tables = useTables(connection || undefined);
  const [typed, settled] = [asText(value.table), useSettled(asText(value.table))];
  const table = typed === settled || tables.data?.includes(typed) ? typed : "";
  const columns = useColumns(tables.data && connection, table || undefined);
  const { shape } = useStepSample(asText(value.id));
  const key = columns.data?.filter((column) => column.key).map(({ name }) => name) ?? [];
  useDefaultKey(
    ["match", "key"].find((name) => fields[name]),
    key,
    value,
    onChange,
  );
  useCreateUnlessChosen(table, columns.data && columns.data.length > 0, value, onChange);

  const problem = <ReadProblem query={tables.error ? tables : columns} />;
  if (isQuery && connection) {
    const addition = (
      <>
        {!!tables.data?.length && (
          <Select
            label="Table to read"
            hideLabel
            value=""
            options={[{ value: "", label: "Or choose a table to read…" }, ...tables.data]}
            onChange={(name) => onChange(["statement"], `SELECT * FROM ${name}`)}
          />
        )}
        {problem}
      </>
    );
    return { statement: { addition } };
  }
  if (component?.type === "sql.replicate") {
    return { tables: { addition: <ReplicationPicker {...{ value, onChange }} /> } };
  }
  if (!fields.table) return {};
  const sampleFields = shape.children.map(({ name }) => name);
  const written = isRecord(value.values) ? Object.keys(value.values) : sampleFields;
  const suggestions = columns.data?.length ? columns.data.map(({ name }) => name) : written;
  return {
    table: {
      suggestions: tables.data ?? [],
      description: undefined,
      addition: (
        <>
          {tables.isLoading && <small>Reading the tables…</small>}
          {problem}
          {columns.data && (
            <TableSummary
              {...{ table, value, onChange, sampleFields }}
              columns={columns.data}
              isWrite={!!fields.create}
              hasKey={!!fields.match}
              fitsNestedList={!!placement && !!matchNestedList(value, shape, columns.data)}
            />
          )}
          {columns.data && fields.create && placement && (
            <WriteAdvice {...{ placement, shape }} columns={columns.data} />
          )}
          {typed && errorFile}
        </>
      ),
    },
    ...Object.fromEntries(COLUMN_FIELDS.map((name) => [name, { suggestions }])),
    match: { suggestions, label: "Key columns" },
    values: {
      suggestions,
      description: "Without values, each field goes to the column of its name.",
    },
    create: { label: "Create the table if it is missing", description: undefined },
    column_types: { label: "Types of the created columns" },
    new_columns: {
      label: "Fields without a column",
      choiceLabels: { fail: "Fail the document", add: "Add columns", ignore: "Ignore them" },
      description: undefined,
    },
  };
}
