import { useQuery } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { READ_ONCE } from "@/api/queries";
import { columnProblems } from "@/designer/columns/columnProblems";
import { refusedRows } from "@/designer/columns/refusedRows";
import { separateWrites } from "@/designer/columns/separateWrites";
import { LACKS, targetTable } from "@/designer/columns/tables";
import { TransactionAdvice } from "@/designer/columns/TransactionAdvice";
import { useDatabase } from "@/designer/columns/useDatabase";
import { useComponents } from "@/designer/forms/components";
import { Prose } from "@/designer/forms/Hint";
import { whyRefused } from "@/designer/samples/untypedNumbers";
import { parseProcess } from "@/process/model";
import { Button, Checkbox, Notice } from "@/ui";
import { capitalize } from "@/ui/format";
import type { Workspace } from "../draft/workspace";
import { findFile } from "../files";
import { FailedResponse } from "../run/LiveStep";
import { Misfits } from "../run/RefusedRows";
import { runBody, runDraft } from "../run/requests";
import type { SampleData } from "../sampleData";
import { checkSource } from "./realSource";
import { useNewTables } from "./useNewTables";

/**
 * Check a draft against the columns of its tables, and a template against its real source.
 *
 * The returned files also state the types of the columns that the draft would create.
 */
export function useSourceCheck(
  workspace: Workspace,
  isFirst: boolean,
  onUseData: (data: SampleData) => void,
) {
  const { files, process, edit } = workspace;
  const path = findFile(files, "processes", process) ?? "";
  const text = files[path] ?? "";
  const model = useMemo(() => parseProcess(text), [text]);
  const database = useDatabase(workspace, model, "fetch");
  const source = useTemplateCheck(workspace, isFirst, onUseData);
  const data = source.data ?? workspace.sample_data;
  const body = runBody(workspace, model, data, data.sample);
  const run = useQuery({
    queryKey: ["rows of a draft", body],
    queryFn: () => runDraft(body, { model, path }),
    enabled: model.steps.some((step) => targetTable(step.data)),
    ...READ_ONCE,
  });
  const effects = run.data?.effects ?? [];
  const tables = useNewTables({ model, text }, database, effects);
  const isChecking = database.isLoading || run.isLoading;
  const [isAccepted, setAccepted] = useState(false);
  const wrongColumns = columnProblems(model, database, {}).map(({ message }) => message);
  const problems = wrongColumns.length ? wrongColumns : refusedRows(model, database, effects);
  // A database trigger may fill such a column, so the author can overrule the check.
  const wouldFail = problems.some((problem) => problem.includes(LACKS));
  const isFitInDoubt = !!source.effects && (database.isLoading || problems.length > 0);
  const { sample } = workspace.sample_data;
  const refusal = sample && whyRefused(model, sample);
  const notice = (
    <>
      {refusal && (
        <Notice tone="danger" title={`The process would refuse ${sample.origin}`}>
          {refusal}
        </Notice>
      )}
      {!isFitInDoubt && source.notice}
      <Misfits
        title="Some rows of the real source would be set aside as errors"
        problems={source.setAside ?? []}
      />
      <Misfits title="The draft does not fit the database" problems={problems} />
      {wouldFail && (
        <Checkbox
          label="Deploy although a required column has no value"
          checked={isAccepted}
          onChange={setAccepted}
        />
      )}
      {!isChecking &&
        separateWrites(model).map((group) => (
          <TransactionAdvice
            key={group[0]!.path}
            {...{ process: model, group, database }}
            onEdit={(change) => edit(() => ({ files: { ...files, [path]: change(text) } }))}
          />
        ))}
      {!isChecking && !source.isBlocked && tables.notice}
    </>
  );
  const isBlocked = source.isBlocked || isChecking || (wouldFail && !isAccepted);
  const isTyped = !isChecking && tables.text !== text;
  return { isBlocked, notice, files: isTyped ? { ...files, [path]: tables.text } : files };
}

/** Hold back the first deployment of a template that does not fit. `effects` is set if it fits. */
function useTemplateCheck(
  workspace: Workspace,
  isFirst: boolean,
  onUseData: (data: SampleData) => void,
) {
  const catalog = useComponents(workspace).data;
  const [isAccepted, setAccepted] = useState(false);
  const isWanted = isFirst && workspace.sample_data.templateOrigin !== undefined;
  const { data: check, error } = useQuery({
    // An application's operations join the catalog later than the built-in steps.
    queryKey: ["source check", workspace.environment, workspace.files, catalog?.items.length],
    queryFn: () => checkSource(workspace, catalog!),
    enabled: isWanted && !!catalog,
    ...READ_ONCE,
  });
  if (!isWanted) return { isBlocked: false };
  const unchecked = error?.message ?? check?.unchecked;
  if (unchecked) {
    const notice = (
      <Notice tone="warning" title="The template’s fields were not checked against real data">
        {capitalize(unchecked)}
      </Notice>
    );
    return { isBlocked: false, notice };
  }
  if (!check) return { isBlocked: true, notice: <Notice>Reading the real source…</Notice> };
  const { problems, response, data, setAside } = check;
  if (!problems.length && !data) return { isBlocked: false };
  if (!problems.length) {
    const notice = !setAside?.length && (
      <Notice tone="success">
        A sample of the real source fits the draft. Nothing was written, so the target can still
        reject a value.
      </Notice>
    );
    return { isBlocked: false, notice, effects: check.effects, setAside, data };
  }
  const action = data && (
    <Button small onClick={() => onUseData(data)}>
      Edit with the real data
    </Button>
  );
  const notice = (
    <>
      <Notice tone="danger" title="The draft does not fit the real source" action={action}>
        {problems.map((problem) => (
          <p key={problem}>
            <Prose text={capitalize(problem)} />
          </p>
        ))}
      </Notice>
      <FailedResponse response={response} />
      <Checkbox label="Deploy anyway" checked={isAccepted} onChange={setAccepted} />
    </>
  );
  return { isBlocked: !isAccepted, notice, setAside };
}
