import { Table2 } from "lucide-react";
import { useState } from "react";
import type { Fields } from "@/process/document";
import { Button, CancelButton, Checkbox, Dialog, Loading, Notice, Select, TextField } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { useColumns, useTables } from "../database";
import type { OnChange } from "../editors";
import { isSelected, treatmentOf, withTable, withTreatment } from "./replicationPatterns";
import type { Protection, Treatment } from "./replicationPatterns";
import styles from "./sql.module.css";
import { ReadProblem } from "./TableSummary";

const TABLES_SHOWN_MAX = 200;
/** The list of tables does not name the default schema, so this is PostgreSQL's usual one. */
const SCHEMA = "public";
const TREATMENTS = [
  { value: "copy", label: "Copy" },
  { value: "hash", label: "Hash" },
  { value: "exclude", label: "Leave out" },
] as const;

interface Props {
  value: Fields;
  onChange: OnChange;
}

function listOf(value: unknown): string[] {
  return [value ?? []].flat().map(String);
}

/** Choose the tables of `sql.replicate`, and the columns to hash or leave out, from the database. */
export function ReplicationPicker(props: Props) {
  return (
    <div className="row">
      <DialogButton
        small
        icon={Table2}
        disabledReason={props.value.connection ? undefined : "Choose a connection first."}
        dialog={(onClose) => <PickerDialog {...props} onClose={onClose} />}
      >
        Choose tables and columns
      </DialogButton>
    </div>
  );
}

function PickerDialog({ value, onChange, onClose }: Props & { onClose: () => void }) {
  const connection = String(value.connection);
  const query = useTables(connection);
  const [tables, setTables] = useState(listOf(value.tables));
  const [protection, setProtection] = useState({
    exclude: listOf(value.exclude),
    hash: listOf(value.hash),
  });
  const [filter, setFilter] = useState("");
  const [opened, open] = useState<string>();
  const found =
    query.data?.filter((name) => name.toLowerCase().includes(filter.toLowerCase())) ?? [];
  function save() {
    for (const [key, patterns] of Object.entries({ tables, ...protection })) {
      if (String(patterns) !== String(listOf(value[key])))
        onChange([key], patterns.length ? patterns : undefined);
    }
    onClose();
  }
  return (
    <Dialog title="Tables and columns to replicate" size="wide" onClose={onClose}>
      <ReadProblem query={query} />
      {query.isLoading && <Loading />}
      {!query.isEnabled && (
        <Notice>
          Reading the database needs the permissions process.design, process.apply and payload.read.
        </Notice>
      )}
      <div className="columns">
        <div className="stack">
          <TextField
            label="Filter tables"
            hint="The list includes views, which are never replicated."
            type="search"
            value={filter}
            onChange={setFilter}
          />
          <Checkbox
            label="All tables of the default schema, including future ones"
            checked={tables.includes("*")}
            onChange={(isAll) =>
              setTables(isAll ? ["*", ...tables] : tables.filter((each) => each !== "*"))
            }
          />
          <div className={styles.choices}>
            {found.slice(0, TABLES_SHOWN_MAX).map((table) => {
              const checked = isSelected(tables, table, SCHEMA);
              const toggled = withTable(tables, table, SCHEMA, !checked);
              return (
                <div key={table} className="row spread">
                  {toggled ? (
                    <Checkbox label={table} checked={checked} onChange={() => setTables(toggled)} />
                  ) : (
                    <span className="muted">{table} (left out by a pattern)</span>
                  )}
                  <Button
                    small
                    disabled={!checked}
                    aria-label={`Columns of ${table}`}
                    onClick={() => open(table)}
                  >
                    Columns
                  </Button>
                </div>
              );
            })}
          </div>
          {found.length > TABLES_SHOWN_MAX && (
            <small>Filter the list to see the other tables.</small>
          )}
        </div>
        {opened ? (
          <Columns table={opened} {...{ connection, protection }} onChange={setProtection} />
        ) : (
          <p className="muted">Open a table’s columns to hash some of them or leave them out.</p>
        )}
      </div>
      {protection.hash.length > 0 && (
        <small>
          Hashing needs a hash key, which is under More settings in the connection {connection}.
        </small>
      )}
      <div className="row end">
        <CancelButton />
        <Button
          variant="primary"
          disabledReason={
            tables.every((each) => each.startsWith("!")) ? "Choose at least one table." : undefined
          }
          onClick={save}
        >
          Use this selection
        </Button>
      </div>
    </Dialog>
  );
}

interface ColumnsProps {
  connection: string;
  table: string;
  protection: Protection;
  onChange: (protection: Protection) => void;
}

function Columns({ connection, table, protection, onChange }: ColumnsProps) {
  const query = useColumns(connection, table);
  return (
    <div className="stack">
      <h3>Columns of {table}</h3>
      <ReadProblem query={query} />
      {query.isLoading && <Loading />}
      <div className={styles.choices}>
        {query.data?.map(({ name: column, type, key }) => {
          const name = { schema: SCHEMA, table, column };
          return (
            <div key={column} className="row spread">
              <span>
                {column} <small>{key ? `${type}, primary key` : type}</small>
              </span>
              <Select
                label={column}
                hideLabel
                value={treatmentOf(protection, name)}
                options={TREATMENTS.map((each) => ({
                  ...each,
                  disabled: !withTreatment(protection, name, each.value),
                }))}
                onChange={(chosen) =>
                  onChange(withTreatment(protection, name, chosen as Treatment)!)
                }
              />
            </div>
          );
        })}
      </div>
    </div>
  );
}
