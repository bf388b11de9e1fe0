import { simplified } from "@/designer/forms/sql/columns";
import { Select } from "@/ui";
import { fitOf, savesDate } from "./ownData";
import type { ExistingTable, OwnData, OwnField } from "./ownData";

interface Props {
  own: OwnData;
  existing: ExistingTable;
  /** Whether to ask for each column's field, because the source has many more fields. */
  isByColumn: boolean;
  onChange: (own: OwnData) => void;
}

/** Return why a field was not matched with the column of its name. */
function describeMisfit(field: OwnField, column: OwnField): string | undefined {
  const isSameName = simplified(field.name) === simplified(column.name);
  if (!isSameName || fitOf(field, column) !== "none") return undefined;
  const kind = field.type === "array" ? "a list" : "an object";
  return `Does not fit: ${field.name} is ${kind}, and the column has the type ${column.type}.`;
}

/** Return the option for a field and a column, unless the column cannot store the field. */
function optionFor(own: OwnData, field: OwnField, column: OwnField, value: string) {
  if (savesDate(own, field, column)) return { value, label: `${value} (its date)` };
  const fit = fitOf(field, column);
  return fit === "none" ? [] : { value, label: fit === "name" ? `${value} (its name)` : value };
}

/** Show which column of an existing table receives each field, and what remains unmatched. */
export function ExistingColumns({ own, existing, isByColumn, onChange }: Props) {
  const { columnOf } = existing;
  const fields = existing.fields.map(({ name }) => name);
  const columns = existing.columns.map(({ name }) => name);
  const fieldOf = new Map([...columnOf].map(([field, column]) => [column, field]));
  const leftOut = fields.filter((name) => !columnOf.has(name));
  const unfilled = columns.filter((name) => !fieldOf.has(name));
  function choose(field: string, column: string) {
    const others = [...columnOf].filter((pair) => pair[0] !== field && pair[1] !== column);
    const chosen = new Map(field && column ? [...others, [field, column]] : others);
    onChange({ ...own, existing: { ...existing, columnOf: chosen } });
  }
  return (
    <>
      <p role="status">
        The table {own.target} exists, and no column is added to it.{" "}
        {!isByColumn &&
          (leftOut.length
            ? `These fields are left out unless you choose a column: ${leftOut.join(", ")}. `
            : "Every field has a column. ")}
        {unfilled.length
          ? `These columns are not written: ${unfilled.join(", ")}.`
          : "Every column has a field."}
      </p>
      <div className="columns">
        {isByColumn
          ? existing.columns.map((column) => (
              <Select
                key={column.name}
                label={`Field for ${column.name}`}
                hint={
                  fieldOf.has(column.name)
                    ? undefined
                    : existing.fields.map((field) => describeMisfit(field, column)).find(Boolean)
                }
                value={fieldOf.get(column.name) ?? ""}
                onChange={(field) => choose(field, column.name)}
                options={[
                  { value: "", label: "None: do not write it" },
                  ...existing.fields
                    .filter(({ name }) => (columnOf.get(name) ?? column.name) === column.name)
                    .flatMap((field) => optionFor(own, field, column, field.name)),
                ]}
              />
            ))
          : existing.fields.map((field) => (
              <Select
                key={field.name}
                label={`Column for ${field.name}`}
                hint={
                  columnOf.has(field.name)
                    ? undefined
                    : existing.columns.map((column) => describeMisfit(field, column)).find(Boolean)
                }
                value={columnOf.get(field.name) ?? ""}
                onChange={(column) => choose(field.name, column)}
                options={[
                  { value: "", label: "None: leave it out" },
                  ...existing.columns
                    .filter(({ name }) => (fieldOf.get(name) ?? field.name) === field.name)
                    .flatMap((column) => optionFor(own, field, column, column.name)),
                ]}
              />
            ))}
      </div>
    </>
  );
}
