import { useMutation } from "@tanstack/react-query";
import { Upload } from "lucide-react";
import { useRef, useState } from "react";
import type { ReactNode } from "react";
import { Button, CancelButton, Dialog, ErrorNotice, Notice, TextField } from "@/ui";
import { parseCsv, writeCsv } from "./csv";
import type { Rows } from "./csv";
import { cleaned, findProblem, padded, TABLE_NAME } from "./grid";
import styles from "./lookups.module.css";
import { readTableFile } from "./readTableFile";
import { TableGrid } from "./TableGrid";

export interface NewTable {
  name: string;
  columns: readonly string[];
}

interface Props {
  /** The table to edit. Without it, the dialog creates one. */
  table?: { name: string; text: string };
  proposal?: NewTable;
  /** The names that a new table must not have. */
  taken?: readonly string[];
  confirm?: string;
  /** Receives the table as CSV. If it throws, the dialog shows the error and keeps the rows. */
  onSave: (name: string, text: string) => unknown;
  onClose: () => void;
  /** Further fields. */
  children?: ReactNode;
}

const BLANK: NewTable = { name: "", columns: ["key", "value"] };

function checkName(name: string, taken: readonly string[]): string {
  if (!TABLE_NAME.test(name)) return "Enter a name of up to 63 letters, digits, - and _.";
  return taken.includes(name) ? "A table with this name exists. Choose another name." : "";
}

/** Type, paste or upload the rows of a lookup table. */
export default function TableDialog(props: Props) {
  const { table, proposal = BLANK, taken = [], confirm = "Save table", onSave, onClose } = props;
  const [name, setName] = useState(table?.name ?? proposal.name);
  const [initial] = useState<Rows>(() => {
    const parsed = parseCsv(table?.text ?? "");
    return padded(parsed.length ? parsed : [proposal.columns]);
  });
  const [rows, setRows] = useState(initial);
  const [isChecked, setChecked] = useState(false);
  const input = useRef<HTMLInputElement>(null);
  const upload = useMutation({
    mutationFn: readTableFile,
    onSuccess(result, file) {
      setRows(result.rows);
      setChecked(true);
      if (!name) setName(file.name.replace(/\.[^.]*$/, "").replace(/[^\w-]+/g, "-"));
    },
  });
  const save = useMutation({ mutationFn: async () => onSave(name, writeCsv(cleaned(rows))) });
  const [nameProblem, problem] = [table ? "" : checkName(name, taken), findProblem(rows)];
  return (
    <Dialog
      title={table ? `Edit table ${name}` : "New lookup table"}
      size="wide"
      isUnsaved={rows !== initial || undefined}
      onClose={onClose}
    >
      <div className={styles.settings}>
        {!table && (
          <TextField
            label="Table name"
            value={name}
            error={isChecked ? nameProblem : undefined}
            autoFocus={!proposal.name}
            spellCheck={false}
            onChange={setName}
          />
        )}
        {props.children}
      </div>
      <div className="row spread">
        <span className="muted">
          Type the rows, paste them from a spreadsheet, or upload a file.
        </span>
        <input
          ref={input}
          type="file"
          accept=".csv,.tsv,.txt,.xlsx"
          hidden
          onChange={({ target }) => {
            if (target.files?.[0]) upload.mutate(target.files[0]);
            target.value = "";
          }}
        />
        <Button
          small
          icon={Upload}
          need={{ permission: "process.design", anywhere: true }}
          busy={upload.isPending}
          tooltip="The file replaces all rows"
          onClick={() => input.current?.click()}
        >
          Upload CSV or Excel
        </Button>
      </div>
      <ErrorNotice error={upload.error} />
      {!!upload.data?.warnings.length && (
        <Notice tone="warning">{upload.data.warnings.join("\n")}</Notice>
      )}
      <TableGrid rows={rows} onChange={setRows} autoFocus={!!table || !!proposal.name} />
      {isChecked && problem && <Notice tone="danger">{problem}</Notice>}
      <ErrorNotice error={save.error} />
      <div className="row end">
        <CancelButton />
        <Button
          variant="primary"
          busy={save.isPending}
          onClick={() => (nameProblem || problem ? setChecked(true) : save.mutate())}
        >
          {confirm}
        </Button>
      </div>
    </Dialog>
  );
}
