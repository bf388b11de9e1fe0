import { Trash2, Undo2 } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { useCan } from "@/app/session";
import { Badge, Card, DataTable, IconButton, Notice, Select } from "@/ui";
import { CellInput } from "./CellInput";
import { columnTitle, editsAt, withEdit } from "./siteTable";
import type { Column, Edits, Row, SiteTable } from "./siteTable";
import { SiteName } from "./StateTable";
import styles from "./table.module.css";

const SOURCES = {
  set_at_site: "Set at the site",
  kept: "Kept from before the restore",
  own: "Its own value",
  shared: "Shared value",
  missing: "No value",
  unused: "Not used",
  unknown: "Unknown",
};

interface Props {
  table: SiteTable;
  rows: Row[];
  empty: ReactNode;
  edits: Edits;
  onEdit: (edits: Edits) => void;
}

/** Edit each site's own addresses, values and credentials. */
export function SettingsGrid({ table, rows, empty, edits, onEdit }: Props) {
  const { environment } = table;
  const can = useCan();
  const [added, setAdded] = useState<string[]>([]);
  const edited = new Set(Object.values(edits).flatMap(Object.keys));
  const isShown = ({ key }: Column) => added.includes(key) || edited.has(key);
  const columns = [...table.columns, ...table.other_columns.filter(isShown)];
  const others = table.other_columns.filter((column) => !isShown(column));
  const mayEdit = ({ kind }: Column) =>
    can({ permission: kind === "credential" ? "credential.set" : "process.apply", environment });
  return (
    <>
      {table.settings_hidden && (
        <Notice>To see addresses and values, you need the permission process.export.</Notice>
      )}
      <div className="row spread">
        <p className="muted">An empty cell uses the shared value, which is shown in grey.</p>
        {others.length > 0 && (
          <Select
            label="Add a column"
            hideLabel
            value=""
            onChange={(key) => setAdded([...added, key])}
            options={[
              { value: "", label: "Add a column", disabled: true },
              ...others.map((column) => ({ value: column.key, label: columnTitle(column) })),
            ]}
          />
        )}
      </div>
      <Card flush>
        <div className={styles.grid}>
          <DataTable
            label="Settings of each site"
            rowKey={(row) => row.site}
            {...{ rows, empty }}
            columns={[
              { header: "Site", cell: (row) => <SiteName {...row} /> },
              ...columns.map((column) => ({
                header: columnTitle(column),
                cell: (row: Row) => (
                  <Cell
                    {...{ row, column }}
                    edit={editsAt(edits, row.site)[column.key]}
                    readOnly={!mayEdit(column)}
                    onChange={(text) => onEdit(withEdit(edits, row, column.key, text))}
                  />
                ),
              })),
            ]}
          />
        </div>
      </Card>
    </>
  );
}

interface CellProps {
  row: Row;
  column: Column;
  edit: string | null | undefined;
  readOnly: boolean;
  onChange: (text: string | null) => void;
}

function Cell({ row, column, edit, readOnly, onChange }: CellProps) {
  const name = `${columnTitle(column)} at ${row.site}`;
  const credential = row.credentials[column.key];
  const stored = credential ? SOURCES[credential.source] : (column.shared ?? "Not set");
  const isUnknown = row.unknown_cells?.includes(column.key);
  return (
    <div className={`field ${styles.cell}`}>
      <CellInput
        {...{ column, readOnly, onChange }}
        aria-label={name}
        data-edited={edit !== undefined || undefined}
        placeholder={edit === null ? "Will be deleted" : stored}
        value={edit ?? row.cells[column.key] ?? ""}
      />
      {isUnknown && <Badge tone="warning">The site may have another value</Badge>}
      {credential?.source === "missing" && <Badge tone="danger">Missing</Badge>}
      {credential?.error ? (
        <small data-tone="danger">{credential.error}</small>
      ) : (
        credential?.delivery === "pending" && <Badge tone="warning">Not delivered</Badge>
      )}
      {credential?.source === "own" && !readOnly && (
        <IconButton
          small
          icon={edit === null ? Undo2 : Trash2}
          label={`${edit === null ? "Keep" : "Delete"} the own value of ${row.site}`}
          onClick={() => onChange(edit === null ? "" : null)}
        />
      )}
    </div>
  );
}
