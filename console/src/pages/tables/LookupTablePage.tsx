import { keepPreviousData } from "@tanstack/react-query";
import { Download, FileSpreadsheet, Pencil, Undo2, Upload } from "lucide-react";
import { useMemo } from "react";
import { useParams } from "wouter";
import { useRead } from "@/api/queries";
import { parseCsv } from "@/designer/lookups/csv";
import { ProcessLinks, useDependencies } from "@/pages/connections/dependencies";
import { Button, Card, DataTable, EmptyState, ErrorNotice, Loaded, Loading } from "@/ui";
import { Page, Select, TextField, useUrlState } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { download } from "@/ui/download";
import { formatCount, plural } from "@/ui/format";
import { ReplaceDialog } from "./ReplaceDialog";
import { UndoDialog } from "./UndoDialog";

const ROWS_MAX = 500;

export default function LookupTablePage() {
  const { environment, table } = useParams<{ environment: string; table: string }>();
  const path = `tables/${table}.csv`;
  const { processes, isLoading, error } = useDependencies(environment);
  const uses = processes.filter(({ lookup_tables }) => lookup_tables.includes(path));
  const [process, setProcess] = useUrlState("process");
  const [search, setSearch] = useUrlState("q");
  const shown = uses.find((use) => use.process === process) ?? uses[0];
  const query = useRead(
    "/processes/{process}/versions/{version}",
    { path: { process: shown?.process ?? "", version: shown?.version ?? "" } },
    {
      enabled: Boolean(shown),
      staleTime: "static",
      refetchInterval: false,
      // Another user's deployment must not close an open editor.
      placeholderData: keepPreviousData,
    },
  );
  const text = query.data?.files[path];
  return (
    <Page
      title={table}
      parent={{ label: "Tables", href: "/tables" }}
      description={
        <>
          A lookup table in {environment}, used by <ProcessLinks uses={uses} />.
        </>
      }
      actions={
        text !== undefined && (
          <>
            <Button icon={Download} onClick={() => download(`${table}.csv`, text, "text/csv")}>
              Download
            </Button>
            {shown && (
              <DialogButton
                icon={Undo2}
                need={{ permission: "process.apply", environment }}
                dialog={(onClose) => (
                  <UndoDialog {...{ environment, path, text, onClose }} process={shown.process} />
                )}
              >
                Undo last change
              </DialogButton>
            )}
            <DialogButton
              icon={Upload}
              need={{ permission: "process.apply", environment }}
              dialog={(onClose) => <ReplaceDialog {...{ environment, path, text, onClose }} />}
            >
              Replace
            </DialogButton>
            <DialogButton
              variant="primary"
              icon={Pencil}
              need={{ permission: "process.apply", environment }}
              dialog={(onClose) => (
                <ReplaceDialog {...{ environment, path, text, onClose }} name={table} />
              )}
            >
              Edit rows
            </DialogButton>
          </>
        )
      }
    >
      <ErrorNotice error={error} />
      {shown ? (
        <>
          <div className="filters">
            <TextField label="Search rows" type="search" value={search} onChange={setSearch} />
            {uses.length > 1 && (
              <Select
                label="As deployed with"
                value={shown.process}
                onChange={setProcess}
                options={uses.map((use) => use.process)}
              />
            )}
          </div>
          <Loaded query={query}>{() => <Rows text={text ?? ""} search={search} />}</Loaded>
        </>
      ) : isLoading ? (
        <Loading />
      ) : (
        <EmptyState icon={FileSpreadsheet} title="This table is not deployed">
          No active process in {environment} uses {path}.
        </EmptyState>
      )}
    </Page>
  );
}

function Rows({ text, search }: { text: string; search: string }) {
  const [header = [], ...rows] = useMemo(() => parseCsv(text), [text]);
  const wanted = search.toLowerCase();
  const matches = rows.filter((row) => row.some((cell) => cell.toLowerCase().includes(wanted)));
  const first = matches.length > ROWS_MAX ? `The first ${formatCount(ROWS_MAX)} of ` : "";
  return (
    <Card title={first + plural(matches.length, "row")} flush>
      <DataTable
        label="Rows"
        rows={matches.slice(0, ROWS_MAX).map((cells, index) => ({ cells, index }))}
        rowKey={(row) => String(row.index)}
        columns={header.map((name, column) => ({
          header: name,
          cell: (row: { cells: string[] }) => row.cells[column],
        }))}
        empty={null}
      />
    </Card>
  );
}
