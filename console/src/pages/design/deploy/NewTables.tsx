import { useQuery } from "@tanstack/react-query";
import { READ_ONCE } from "@/api/queries";
import { createdColumns } from "@/designer/columns/createdColumns";
import { tableKey, targetTable } from "@/designer/columns/tables";
import type { Database } from "@/designer/columns/tables";
import type { Step } from "@/process/model";
import { DataTable, Notice } from "@/ui";
import type { Workspace } from "../draft/workspace";
import { recordOf } from "../run/outcome";
import type { Outcome } from "../run/outcome";
import { runBody, runDraft } from "../run/requests";
import type { Source } from "../run/requests";
import type { SampleData } from "../sampleData";

const EXAMPLE_LENGTH_MAX = 40;

function Columns({ step, outcome }: { step: Step; outcome?: Outcome }) {
  const table = targetTable(step.data);
  const sent = outcome?.effects.filter((each) => each.step === step.path).map(({ sent }) => sent);
  const input = recordOf(outcome?.steps ?? {}, step.path)?.input.documents ?? [];
  const types = Object.fromEntries(
    input.flatMap(({ types }) => Object.entries(types?.value ?? {})),
  );
  const columns = createdColumns(step.data, sent ?? [], types);
  if (!columns.length) {
    return (
      <Notice tone="warning" title={`The columns of the new table ${table} are not known yet`}>
        The first rows decide them. To see them here, run the draft with a sample that reaches{" "}
        {step.id}.
      </Notice>
    );
  }
  return (
    <section className="stack">
      <h3>The first run creates the table {table}, unless it exists</h3>
      <DataTable
        label={`Columns of ${table}`}
        rows={columns}
        empty={null}
        rowKey={({ name }) => name}
        columns={[
          { header: "Column", cell: ({ name, isKey }) => (isKey ? `${name} (key)` : name) },
          { header: "Type", cell: ({ type }) => type },
          {
            header: "Example",
            cell: ({ example }) => JSON.stringify(example)?.slice(0, EXAMPLE_LENGTH_MAX),
          },
        ]}
      />
    </section>
  );
}

interface Props {
  workspace: Workspace;
  source: Source;
  database: Database;
  data: SampleData;
}

/** Show the columns of each table that the draft would create from this data. */
export function NewTables({ workspace, source, database, data }: Props) {
  const steps = source.model.steps.filter(({ data: step }) => {
    const table = targetTable(step);
    return table && step.create && !database.columns[tableKey(step, table)];
  });
  const body = runBody(workspace, source.model, data, data.sample);
  const run = useQuery({
    queryKey: ["new tables", body],
    queryFn: () => runDraft(body, source),
    enabled: steps.length > 0,
    ...READ_ONCE,
  });
  if (run.isLoading) return null;
  return steps.map((step) => <Columns key={step.path} step={step} outcome={run.data} />);
}
