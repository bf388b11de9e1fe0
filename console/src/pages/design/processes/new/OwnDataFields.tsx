import { useMutation, useQuery } from "@tanstack/react-query";
import { Table2, Upload } from "lucide-react";
import { useEffect, useEffectEvent, useRef, useState } from "react";
import { useDescriber } from "@/designer/forms/database";
import type { Column } from "@/designer/forms/database";
import { requestPreview } from "@/designer/samples/previewFile";
import { wordWarning } from "@/designer/samples/untypedNumbers";
import { secretsStored } from "@/pages/connections/form/secrets";
import { valueAt } from "@/process/document";
import { Button, ErrorNotice, Select, TextField } from "@/ui";
import { capitalize, plural } from "@/ui/format";
import { findConnection } from "../../draft/connections";
import type { Files } from "../../files";
import { Misfits } from "../../run/RefusedRows";
import { proposeColumns, whyNotCreatable } from "./newTable";
import { fieldsOf, membersOf, stemOf, withoutExtension } from "./ownData";
import type { OwnData, OwnField, Starter } from "./ownData";
import type { Subject } from "./templateFiles";

/** The most that a preview returns. A repeated key can be anywhere in the file. */
const RECORDS_MAX = 50_000;
const CHARSETS = [
  { value: "utf-8", label: "UTF-8" },
  { value: "windows-1252", label: "Western European (Windows-1252)" },
  { value: "windows-1250", label: "Central European (Windows-1250)" },
  { value: "windows-1251", label: "Cyrillic (Windows-1251)" },
  { value: "cp932", label: "Japanese (Windows-932)" },
  { value: "shift_jis", label: "Japanese (Shift JIS)" },
  { value: "utf-16", label: "UTF-16" },
];
const WITHOUT = "Without one, the draft starts with an example.";

interface Props {
  starter: Starter;
  own?: OwnData;
  onChange: (own?: OwnData) => void;
}

/** Return the first answers for a source. A wrong key merges rows, so only `id` is assumed. */
export function proposed({ asks }: Starter, source: string, fields: OwnField[], stem = source) {
  const key = fields.find(({ name }) => name.toLowerCase() === "id")?.name ?? "";
  return { source, fields, key, target: (asks.includes("path") ? "/" : "") + stemOf(stem) };
}

/** Add the columns of a new table for a file, unless the user has already seen them. */
export function withProposedColumns({ asks }: Starter, own: OwnData): OwnData | undefined {
  const { records, key, read } = own;
  if (!asks.includes("table") || !records || own.newTable) return undefined;
  const fields = own.fields.map(({ name }) => name);
  const delimiter = valueAt(read, ["layout", "delimiter"]);
  return { ...own, newTable: proposeColumns({ fields, records, key, delimiter }) };
}

export function whyUnanswered({ asks }: Starter, own?: OwnData): string | undefined {
  if (!own) return undefined;
  if (asks.includes("key") && !own.key) return "Choose the key.";
  if (asks.includes("topic") && !own.topic?.trim()) return "Enter the topic.";
  if (asks.includes("table") && !own.target.trim()) return "Enter the target table.";
  if (own.existing && !own.existing.columnOf.has(own.key)) {
    return `Choose the column for the key ${own.key}.`;
  }
  const problem = !own.existing && own.newTable && whyNotCreatable(own.newTable);
  if (problem) return problem;
  const parameter = Object.entries(own.read ?? {}).find(([, value]) => value === "");
  return parameter && `${parameter[0]} is required.`;
}

/** Read the fields of the user's file, or of a sample message. */
export function OwnFile({ starter, own, onChange }: Props) {
  const input = useRef<HTMLInputElement>(null);
  const isFile = starter.from === "file";
  const upload = useMutation({
    async mutationFn({ file, encoding }: { file: File; encoding: string }) {
      const settings = { charset: encoding } as Parameters<typeof requestPreview>[2];
      const preview = await requestPreview(file, RECORDS_MAX, settings);
      const { format, charset, compression, layout } = preview;
      const fields = starter.readsMembers
        ? membersOf(preview.records)
        : fieldsOf(preview.columns, preview.records);
      if (!fields.length) throw new Error(`${file.name} has no records with named fields.`);
      if (isFile && format === "json") {
        throw new Error(`${file.name} is one document. Choose a CSV, Excel or JSON Lines file.`);
      }
      const read = {
        format,
        ...(charset !== "utf-8" && { charset }),
        ...(compression !== "none" && { compression }),
        ...(Object.keys(layout).length > 0 && { layout }),
      };
      const answers = proposed(starter, file.name, fields, withoutExtension(file.name));
      onChange({ ...answers, ...(isFile && { read, records: preview.records }) });
      const unread = preview.rejected.map(({ line, reason }) => `Line ${line}: ${reason}`);
      return [...preview.warnings.map(wordWarning).map(capitalize), ...unread];
    },
  });
  const chosen = upload.variables;
  const asksEncoding = chosen?.encoding !== "utf-8" || upload.error?.message.includes("`charset");
  return (
    <>
      <div className="row">
        <Button icon={Upload} busy={upload.isPending} onClick={() => input.current?.click()}>
          {own ? "Choose another file" : isFile ? "Choose your file" : "Choose a sample message"}
        </Button>
        <small>
          {own
            ? `${own.source} has ${own.fields.map(({ name }) => name).join(", ")}.`
            : `Only the names and the format of the file are kept. ${WITHOUT}`}
        </small>
      </div>
      <input
        ref={input}
        type="file"
        aria-label="Your file"
        hidden
        onChange={({ target }) => {
          if (target.files?.[0]) upload.mutate({ file: target.files[0], encoding: "utf-8" });
          target.value = "";
        }}
      />
      {chosen && asksEncoding && (
        <Select
          label="Encoding"
          value={chosen.encoding}
          onChange={(encoding) => upload.mutate({ ...chosen, encoding })}
          options={CHARSETS}
        />
      )}
      <Misfits title="Check the file" problems={upload.data ?? []} />
      <ErrorNotice error={upload.error} />
    </>
  );
}

interface TableProps extends Props {
  subject: Subject;
  files: Files;
  connection: string;
  /** The address of that connection, if the environment already has it. */
  url?: unknown;
  whyNotReady?: string;
}

/** List the tables of the source database, and read the columns of the chosen one. */
export function OwnTable(props: TableProps) {
  const { starter, onChange, subject, connection } = props;
  // A half-typed address must not receive the password, so nothing is read until the user asks.
  const [files, setFiles] = useState<Files>();
  const [table, setTable] = useState("");
  const connect = useMutation({
    mutationFn: () => secretsStored(props.files),
    onSuccess: () => setFiles(props.files),
  });
  const describe = useDescriber({ ...subject, files });
  const name = files && connection;
  const tables = useQuery(describe<string[]>(name, { type: "sql.describe" }, "tables"));
  const columns = useQuery(
    describe<Column[]>(table && name, { type: "sql.describe", table }, "columns"),
  );
  const take = useEffectEvent((found?: Column[]) => {
    if (!found?.length) return onChange(undefined);
    const url =
      props.url ?? findConnection(props.files, subject.environment, connection)?.address.url;
    const keys = found.filter(({ key }) => key);
    const answers = proposed(starter, table, found, table.split(".").at(-1));
    // One column of a composite key does not identify a row.
    const key = keys.length > 1 ? "" : (keys[0]?.name ?? answers.key);
    const quote = /^(mysql|mariadb)/.test(String(url)) ? "`" : '"';
    onChange({ ...answers, key, quote, uniqueField: keys.length === 1 ? key : undefined });
  });
  useEffect(() => take(columns.data), [columns.data, table]);
  return (
    <>
      {tables.data ? (
        <Select
          label="Your table"
          value={table}
          onChange={setTable}
          options={[{ value: "", label: "None: start with an example" }, ...tables.data]}
        />
      ) : (
        <div className="row">
          <Button
            icon={Table2}
            busy={connect.isPending || tables.isFetching}
            disabledReason={props.whyNotReady}
            need={{ permission: "process.apply", ...subject }}
            onClick={() =>
              tables.error && files === props.files ? tables.refetch() : connect.mutate()
            }
          >
            Choose your table
          </Button>
          <small>{WITHOUT}</small>
        </div>
      )}
      <ErrorNotice error={connect.error ?? tables.error ?? columns.error} />
    </>
  );
}

/** Ask what the user's data cannot show. */
export function OwnQuestions({ starter, own, onChange }: Props) {
  if (!own) return null;
  const { asks, from } = starter;
  const names = own.fields.map(({ name }) => name);
  const control = (name: "key" | "target" | "cursor" | "topic") => ({
    value: own[name] ?? "",
    onChange: (value: string) =>
      onChange({ ...own, [name]: value, ...(name === "target" && { existing: undefined }) }),
  });
  const keyHint = "Its value is different in every record.";
  // A later message with the same key is an update, but a file's rows would overwrite each other.
  const repeats = from === "file" && own.fields.find(({ name }) => name === own.key)?.repeats;
  const repeatHint =
    repeats &&
    `${own.key} repeats in ${plural(repeats, "row")} of ${own.source}. The process reports a repeated key as an error.`;
  return (
    <div className="columns">
      {asks.includes("topic") && <TextField label="Topic" {...control("topic")} />}
      {asks.includes("key") &&
        (names.length ? (
          <Select
            label="Key"
            hint={repeatHint ? <strong role="alert">{repeatHint}</strong> : keyHint}
            options={[{ value: "", label: "Choose…" }, ...names]}
            {...control("key")}
          />
        ) : (
          <TextField label="Key" hint={keyHint} {...control("key")} />
        ))}
      {asks.includes("cursor") && (
        <Select
          label="Changed at"
          hint="A column whose value increases whenever a row changes."
          options={[{ value: "", label: "None: copy all rows each time" }, ...names]}
          {...control("cursor")}
        />
      )}
      {asks.includes("table") && (
        <TextField
          label="Target table"
          hint="A missing table is created. An existing table keeps its columns."
          {...control("target")}
        />
      )}
      {asks.includes("path") && (
        <TextField
          label="Path in the API"
          hint="Each record is sent with PUT to this path, followed by its key."
          {...control("target")}
        />
      )}
    </div>
  );
}
