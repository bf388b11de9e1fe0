import type { Schema } from "@/api/client";
import { Badge, Button } from "@/ui";
import type { Workspace } from "../draft/workspace";
import { useTests } from "../run/useTests";
import { predatesSteps } from "../templateExamples";
import { listCases, withExpectation, withoutCase } from "../testCases";

interface Props {
  workspace: Workspace;
  plan: Schema<"ApplyPlanShape">;
}

/** Run the draft's test cases, and offer to update the first one that fails. */
export function TestSummary({ workspace, plan }: Props) {
  const { environment, process, files, sample_data, edit } = workspace;
  const { data, error, isLoading } = useTests(workspace, { ...files, ...plan.merged_files });
  if (isLoading) return "Running…";
  if (error || data?.findings.length) return <Badge tone="danger">Could not run</Badge>;
  if (!data?.cases.length) return "None";
  const passed = data.cases.filter((each) => each.passed).length;
  const failed = data.cases.find((each) => !each.passed);
  const testCase = listCases(files).find(
    ({ file, name }) => file === failed?.file && name === failed.name,
  );
  const outdated = listCases(files).filter((each) =>
    predatesSteps(files, process, sample_data, each),
  );
  const isOutdated = !!testCase && predatesSteps(files, process, sample_data, testCase);
  const need = { permission: "draft.save", environment, process };
  return (
    <>
      <Badge tone={failed ? (isOutdated ? "warning" : "danger") : "success"}>
        {passed} of {data.cases.length} passed
      </Badge>
      {failed && (
        <p className="muted">
          The test case “{failed.name}” failed: {failed.problems[0]}
          <br />
          {isOutdated
            ? "The template made this test case from invented values, before you changed the steps."
            : "If you changed the result on purpose, update the test case. Tests in the draft shows every difference."}
        </p>
      )}
      {failed && testCase && (
        <div className="row">
          {failed.actual && (
            <Button
              small
              need={need}
              tooltip="Make this test case expect what the draft does now"
              onClick={() =>
                edit(() => ({ files: withExpectation(files, testCase, failed.actual) }))
              }
            >
              Accept the new result
            </Button>
          )}
          {isOutdated && (
            <Button
              small
              need={need}
              onClick={() => edit(() => ({ files: outdated.reduceRight(withoutCase, files) }))}
            >
              Delete the template’s tests
            </Button>
          )}
        </div>
      )}
    </>
  );
}
