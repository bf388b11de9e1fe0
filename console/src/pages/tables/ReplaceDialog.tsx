import { useEffect, useState } from "react";
import { request } from "@/api/client";
import { useAction } from "@/api/queries";
import { parseCsv, writeCsv } from "@/designer/lookups/csv";
import { readTableFile } from "@/designer/lookups/readTableFile";
import TableDialog from "@/designer/lookups/TableDialog";
import { useMergeOnSave } from "@/pages/design/deploy/useMerge";
import { DeployDialog } from "@/pages/environments/DeployDialog";
import { Badge, Dialog, ErrorNotice, Field, Loading, Notice } from "@/ui";
import { withControlNames } from "@/ui/controlNames";
import { plural } from "@/ui/format";
import { rowChanges } from "./rowChanges";

const CHANGES_SHOWN_MAX = 10;

interface Props {
  environment: string;
  path: string;
  /** The deployed table, as the page shows it. */
  text: string;
  /** The table to edit in a grid. Without it, the dialog asks for a file. */
  name?: string;
  /** Earlier rows to deploy, in place of a file. */
  restored?: string;
  onClose: () => void;
}

/** Keep a UTF-8 file as it is, so that it still equals the repository's copy. Convert any other. */
async function readCsv(source: File | string): Promise<{ text: string; warnings: string[] }> {
  if (typeof source === "string") return { text: source, warnings: [] };
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(await source.arrayBuffer());
    return { text, warnings: [] };
  } catch {
    const { rows, warnings } = await readTableFile(source);
    return { text: writeCsv(rows), warnings };
  }
}

/** Deploy the changed rows of a table to each process that uses it, after showing the plan. */
export function ReplaceDialog({ environment, path, name, restored, onClose, ...props }: Props) {
  const [base] = useState(props.text);
  const table = name === undefined ? undefined : { name, text: base };
  const base_files = { [path]: base };
  const merge = useMergeOnSave(environment);
  const target = { path: { environment } };
  const query = { environment };
  const planning = useAction(async (source: File | string) => {
    const { text, warnings } = await readCsv(source);
    const files = { [path]: text };
    const policy = await request("get", "/environments/{environment}", target);
    const rule = [...policy.promotion_rule, ...(policy.needs_approval ? ["approval"] : [])];
    // Under such a rule, a plan fails without test cases. The deployment still runs all checks.
    const plan = rule.includes("tests")
      ? undefined
      : await request("post", "/apply/plan", { query, body: { files, base_files } });
    const [was, becomes] = [base, text].map((each) => parseCsv(each).length - 1);
    const changes = rowChanges(base, text);
    return { files, rule, plan, warnings, changes, was: was ?? 0, becomes: becomes ?? 0 };
  });
  const { mutate: startPlan } = planning;
  useEffect(() => {
    if (restored) startPlan(restored);
  }, [restored, startPlan]);
  const isAboutTable = (warning: string) => warning.includes(path);
  const title = `Replace ${path} in ${environment}`;
  if (!planning.data || planning.data.plan?.changes === false) {
    if (table) {
      return (
        <TableDialog
          {...{ table, onClose }}
          confirm="Review and deploy"
          onSave={async (_, text) => {
            const { plan } = await planning.mutateAsync(text);
            if (plan?.changes === false) throw new Error("These rows are already deployed.");
          }}
        />
      );
    }
    return (
      <Dialog title={title} onClose={onClose}>
        {!restored && (
          <Field
            label="CSV file"
            hint="An Excel file works too. You see the plan before anything is deployed."
          >
            {(attributes) => (
              <input
                {...attributes}
                type="file"
                accept=".csv,.xlsx"
                onChange={({ target: input }) => {
                  if (input.files?.[0]) planning.mutate(input.files[0]);
                  input.value = "";
                }}
              />
            )}
          </Field>
        )}
        {planning.isPending && <Loading />}
        {planning.data && <Notice>These rows are already deployed.</Notice>}
        <ErrorNotice error={planning.error} />
      </Dialog>
    );
  }
  const { files, rule, plan, changes, was, becomes } = planning.data;
  return (
    <DeployDialog
      environment={environment}
      {...{ title, rule, onClose }}
      label="Deploy"
      done={`Replaced ${path} in ${environment}.`}
      change={{
        candidate: { environment, files, base_files },
        subjects: (plan?.processes ?? [])
          .filter(({ change }) => change !== "unchanged")
          .map(({ process, active_version }) => ({ process, edits: active_version })),
      }}
      run={async (reason, tests, acceptance) => {
        const { warnings } = await merge.send((choices) => {
          const body = { files: { ...files, ...tests }, base_files, ...choices, ...acceptance };
          return request("post", "/apply", { query, body, reason });
        });
        return { warnings: warnings.filter(isAboutTable) };
      }}
    >
      <ul>
        {changes.slice(0, CHANGES_SHOWN_MAX).map((change) => (
          <li key={change}>{change}</li>
        ))}
        {changes.length > CHANGES_SHOWN_MAX && (
          <li>{plural(changes.length - CHANGES_SHOWN_MAX, "more change")}</li>
        )}
      </ul>
      <p>
        {was !== becomes &&
          `The table changes from ${plural(was, "row")} to ${plural(becomes, "row")}. `}
        Each process that uses the table gets a new version.
      </p>
      {merge.notice}
      {planning.data.warnings.length > 0 && (
        <Notice tone="warning">{withControlNames(planning.data.warnings.join("\n"))}</Notice>
      )}
      <div className="row">
        {plan?.processes
          .filter(({ change }) => change !== "unchanged")
          .map(({ process }) => (
            <Badge key={process} tone="accent">
              {process}
            </Badge>
          ))}
      </div>
      <Notice tone="warning">
        If you keep this file in a repository, update it there too. Until then, deployments and
        promotions keep these rows.
        {plan?.warnings.filter(isAboutTable).map((warning) => `\n${warning}`)}
      </Notice>
    </DeployDialog>
  );
}
