import type { UseQueryResult } from "@tanstack/react-query";
import { KeyRound, RefreshCw, Table2 } from "lucide-react";
import type { Fields } from "@/process/document";
import { Button } from "@/ui";
import { isRecord } from "../../samples/shape";
import type { Column } from "../database";
import type { OnChange } from "../editors";
import { isColumnName, matchByName, newColumns } from "./columns";
import styles from "./sql.module.css";

/** Explain why the tables or columns could not be read. Their names can still be typed. */
export function ReadProblem(props: { query: UseQueryResult<unknown>; source?: string }) {
  const { query, source = "database" } = props;
  if (!query.error) return null;
  return (
    <>
      <small data-tone="warning">
        The {source} could not be read: {query.error.message}
      </small>
      <div className="row">
        <Button small icon={RefreshCw} busy={query.isFetching} onClick={() => void query.refetch()}>
          Read again
        </Button>
      </div>
    </>
  );
}

interface Props {
  table: string;
  /** Empty if the table does not exist. */
  columns: readonly Column[];
  sampleFields: readonly string[];
  isWrite: boolean;
  hasKey: boolean;
  /** Whether the table fits a nested list, so that matching the document's own fields would mislead. */
  fitsNestedList: boolean;
  value: Fields;
  onChange: OnChange;
}

function MissingTable({ table, sampleFields, isWrite, hasKey, value, onChange }: Props) {
  const names = isRecord(value.values)
    ? Object.keys(value.values)
    : value.values
      ? []
      : sampleFields;
  if (value.create) {
    // A sample, or the declared fields of an application, may lack fields that the run reads.
    const columns = isRecord(value.values) ? "the columns" : "a column for each field, including";
    return (
      <small>
        The first run creates {table} with{" "}
        {names.length ? `${columns} ${names.join(", ")}` : "a column for each field"}. Deploy shows
        their types, and lets you change them.
      </small>
    );
  }
  const create = () => {
    const renamed = !value.values && !names.every(isColumnName) ? newColumns(names) : undefined;
    const id = (renamed ? Object.keys(renamed) : names).find((name) => /^id$/i.test(name));
    onChange(["create"], true);
    if (renamed) onChange(["values"], renamed);
    if (hasKey && id && !value.match) onChange(["match"], [id]);
  };
  return (
    <>
      <small data-tone="warning">The database has no table {table}.</small>
      {isWrite && (
        <div className="row">
          <Button small icon={Table2} onClick={create}>
            Create it from the data
          </Button>
        </div>
      )}
    </>
  );
}

function UnknownFields({ columns, sampleFields, value, onChange }: Props) {
  const names = columns.map(({ name }) => name);
  const unknown = sampleFields.filter((field) => !names.includes(field));
  if (!unknown.length || value.values || (value.new_columns ?? "fail") !== "fail") return null;
  const matched = matchByName(names, sampleFields);
  return (
    <>
      <small data-tone="warning">
        These fields of the sample have no column, so their rows would fail: {unknown.join(", ")}.
      </small>
      {Object.keys(matched).length > 0 && (
        <div className="row">
          <Button small onClick={() => onChange(["values"], matched)}>
            Match columns by name
          </Button>
        </div>
      )}
    </>
  );
}

/** Show a table's columns and how the sample fits them, or offer to create the table. */
export function TableSummary(props: Props) {
  const { table, columns, isWrite } = props;
  if (!columns.length) return <MissingTable {...props} />;
  return (
    <>
      <ul className={styles.columns} aria-label={`Columns of ${table}`} tabIndex={0}>
        {columns.map(({ name, type, key }) => (
          <li key={name}>
            <code>{name}</code>
            {key && <KeyRound size={12} role="img" aria-label="Primary key" />}
            <small>{type}</small>
          </li>
        ))}
      </ul>
      {isWrite && !props.fitsNestedList && <UnknownFields {...props} />}
    </>
  );
}
