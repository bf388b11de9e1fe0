import { useMemo } from "react";
import { Select, TextField } from "@/ui";
import styles from "../processes.module.css";
import { COLUMN_TYPES, describeDoubt, exampleIn, formatsOf, withType } from "./newTable";
import type { ColumnType, NewColumn } from "./newTable";
import type { OwnData } from "./ownData";

const EXAMPLES_MAX = 2;

function ColumnRow({ column, onChange }: { column: NewColumn; onChange: (to: NewColumn) => void }) {
  const { field, name, type, format, texts } = column;
  const doubt = useMemo(() => describeDoubt(column), [column]);
  const formats = formatsOf(type).map((value) => ({ value, label: exampleIn(type, value) }));
  // The values of such a column are not all strings, so the other types could not be checked.
  const types = Object.entries(COLUMN_TYPES).filter(
    ([value]) => (value === "source") === (type === "source"),
  );
  return (
    <div className={styles.newColumn}>
      <div>
        <div className="truncate">{field}</div>
        <div className="truncate muted">{texts.slice(0, EXAMPLES_MAX).join(" · ")}</div>
      </div>
      <TextField
        hideLabel
        label={`Column for ${field}`}
        value={name}
        onChange={(name) => onChange({ ...column, name })}
      />
      <Select
        hideLabel
        label={`Type of ${field}`}
        value={type}
        options={types.map(([value, label]) => ({ value, label }))}
        onChange={(next) => onChange(withType(column, next as ColumnType))}
      />
      {formats.length > 0 && (
        <Select
          hideLabel
          label={`Format of ${field}`}
          value={format}
          options={format ? formats : [{ value: "", label: "Choose…" }, ...formats]}
          onChange={(format) => onChange({ ...column, format })}
        />
      )}
      {doubt && (
        <small role="alert" data-tone="warning">
          {doubt}
        </small>
      )}
    </div>
  );
}

interface Props {
  own: OwnData;
  columns: readonly NewColumn[];
  onChange: (own: OwnData) => void;
}

/** Show the columns with which the target table is created, and let the user change them. */
export function NewColumns({ own, columns, onChange }: Props) {
  return (
    <>
      <p role="status">
        If the table {own.target} does not exist, the first run creates it with these columns. A
        blank number or date becomes NULL.
      </p>
      <div className={`muted ${styles.newColumn}`} aria-hidden>
        <span>In your file</span>
        <span>Column</span>
        <span>Type</span>
        <span>Format in the file</span>
      </div>
      {columns.map((column, at) => (
        <ColumnRow
          key={column.field}
          column={column}
          onChange={(changed) => onChange({ ...own, newTable: columns.with(at, changed) })}
        />
      ))}
    </>
  );
}
