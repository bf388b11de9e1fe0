import { request } from "@/api/client";
import { useAction } from "@/api/queries";
import { DeployDialog } from "@/pages/environments/DeployDialog";
import { Badge, Dialog, ErrorNotice, Field, Loading, Notice } from "@/ui";
import { plural } from "@/ui/format";
import { parseCsv } from "./csv";

interface Props {
  environment: string;
  path: string;
  onClose: () => void;
}

async function readUtf8(file: File): Promise<string> {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(await file.arrayBuffer());
  } catch {
    throw new Error(`The file ${file.name} is not UTF-8 text. Save it as "CSV UTF-8".`);
  }
}

/** Replace one file among an environment's active files, and deploy them after showing the plan. */
export function ReplaceDialog({ environment, path, onClose }: Props) {
  const target = { path: { environment } };
  const query = { environment };
  const activeFiles = async () =>
    (await request("get", "/environments/{environment}/files", target)).files;
  const planning = useAction(async (file: File) => {
    const [text, before] = await Promise.all([readUtf8(file), activeFiles()]);
    const files = { ...before, [path]: text };
    const { promotion_rule: rule } = await request("get", "/environments/{environment}", target);
    // Under such a rule, a plan fails without test cases. The deployment still runs all checks.
    const plan = rule.includes("tests")
      ? undefined
      : await request("post", "/apply/plan", { query, body: { files } });
    const [was, becomes] = [before[path] ?? "", text].map((each) => parseCsv(each).length - 1);
    return { before, files, rule, plan, was: was ?? 0, becomes: becomes ?? 0 };
  });
  const isAboutTable = (warning: string) => warning.includes(path);
  const title = `Replace ${path} in ${environment}`;
  if (!planning.data || planning.data.plan?.changes === false) {
    return (
      <Dialog title={title} onClose={onClose}>
        <Field label="CSV file" hint="You see the plan before anything is deployed.">
          {(attributes) => (
            <input
              {...attributes}
              type="file"
              accept=".csv,text/csv"
              onChange={({ target: input }) => {
                if (input.files?.[0]) planning.mutate(input.files[0]);
                input.value = "";
              }}
            />
          )}
        </Field>
        {planning.isPending && <Loading />}
        {planning.data && <Notice>This file is the same as the deployed table.</Notice>}
        <ErrorNotice error={planning.error} />
      </Dialog>
    );
  }
  const { before, files, rule, plan, was, becomes } = planning.data;
  return (
    <DeployDialog
      {...{ title, rule, onClose }}
      label="Deploy"
      done={`Replaced ${path} in ${environment}.`}
      run={async (reason, tests) => {
        if (JSON.stringify(await activeFiles()) !== JSON.stringify(before)) {
          throw new Error(`Someone deployed to ${environment} after this plan. Start again.`);
        }
        const { warnings } = await request("post", "/apply", {
          query,
          body: { files: { ...files, ...tests } },
          reason,
        });
        return { warnings: warnings.filter(isAboutTable) };
      }}
    >
      <p>
        The table changes from {plural(was, "row")} to {plural(becomes, "row")}. Each process that
        uses it gets a new version.
      </p>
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
        Update this file in your repository too, or its next deployment restores the old table.
        {plan?.warnings.filter(isAboutTable).map((warning) => `\n${warning}`)}
      </Notice>
    </DeployDialog>
  );
}
