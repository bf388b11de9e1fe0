import { useState } from "react";
import { createdColumns, TYPE_LABELS } from "@/designer/columns/createdColumns";
import type { CreatedColumn } from "@/designer/columns/createdColumns";
import { tableKey, targetTable } from "@/designer/columns/tables";
import type { Database } from "@/designer/columns/tables";
import { setValue } from "@/process/edit";
import type { Process, Step } from "@/process/model";
import { DataTable, Notice, Select } from "@/ui";
import type { Outcome } from "../run/outcome";

const EXAMPLE_LENGTH_MAX = 40;

interface Props {
  step: Step;
  columns: CreatedColumn[];
  exists: boolean;
  onChoose: (column: string, type: string) => void;
}

function Columns({ step, columns, exists, onChoose }: Props) {
  const table = targetTable(step.data);
  if (!columns.length) {
    return (
      <Notice tone="warning" title={`The columns of the new table ${table} are not known yet`}>
        The first rows in each environment decide them. To choose them here, run the draft with a
        sample that reaches {step.id}.
      </Notice>
    );
  }
  const typeCell = ({ name, type = "" }: CreatedColumn) => (
    <Select
      hideLabel
      label={`Type of ${table}.${name}`}
      value={type}
      options={Object.entries({
        [type]: type || "Decided by its first value",
        ...TYPE_LABELS,
      }).map(([value, label]) => ({ value, label }))}
      onChange={(chosen) => onChoose(name, chosen)}
    />
  );
  return (
    <section className="stack">
      <h3>
        {exists
          ? `In an environment that lacks the table ${table}, the first run creates it`
          : `The first run creates the table ${table}, unless it exists`}
      </h3>
      <DataTable
        label={`Columns of ${table}`}
        rows={columns}
        empty={null}
        rowKey={({ name }) => name}
        columns={[
          { header: "Column", cell: ({ name, isKey }) => (isKey ? `${name} (key)` : name) },
          { header: "Type", cell: typeCell },
          {
            header: "Example",
            cell: ({ example }) => JSON.stringify(example)?.slice(0, EXAMPLE_LENGTH_MAX),
          },
        ]}
      />
      <small>
        These types are stored in the step, so every environment gets the same table.
        {exists && " The existing table is not changed."}
      </small>
    </section>
  );
}

/** Show the columns of each table that the draft would create, and write them into its `text`. */
export function useNewTables(
  { model, text }: { model: Process; text: string },
  database: Database,
  effects: Outcome["effects"],
) {
  const [chosen, setChosen] = useState<Record<string, Record<string, string>>>({});
  const tables = model.steps
    .filter(({ data }) => targetTable(data) && data.create)
    .map((step) => {
      const existing = database.columns[tableKey(step.data, targetTable(step.data))] ?? [];
      const own = effects.filter((each) => each.step === step.path);
      const columns = createdColumns(step, existing, own).map((column) => ({
        ...column,
        type: new Map(Object.entries(chosen[step.path] ?? {})).get(column.name) ?? column.type,
      }));
      return { step, columns, exists: existing.length > 0 };
    });
  const typed = tables.reduce((edited, { step, columns }) => {
    const types = columns.flatMap(({ name, type }) => (type ? [[name, type]] : []));
    if (!types.length) return edited;
    return setValue(edited, [...step.keyPath, "column_types"], Object.fromEntries(types));
  }, text);
  const notice = tables.map((table) => {
    const { path } = table.step;
    const onChoose = (name: string, type: string) =>
      setChosen({ ...chosen, [path]: { ...chosen[path], [name]: type } });
    return <Columns key={path} {...table} onChoose={onChoose} />;
  });
  return { text: typed, notice };
}
