import { ListChecks, Pencil, Play, Trash2 } from "lucide-react";
import { useState } from "react";
import { useSamples } from "@/designer/samples/SampleProvider";
import { Badge, Button, EmptyState, ErrorNotice, Notice } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import type { Workspace } from "../draft/workspace";
import { pathsIn } from "../files";
import { Findings } from "../Findings";
import { sampleDataOfCase } from "../sampleData";
import { withRestoredCases } from "../templateExamples";
import { listCases, withExpectation, withoutCase } from "../testCases";
import type { TestCase } from "../testCases";
import { FormDialog, TestFileDialog } from "./dialogs";
import styles from "./run.module.css";
import type { Runner } from "./useRunner";
import { useTests } from "./useTests";

/** List the draft's test cases. They run when the list opens, and on request. */
export function Tests({ workspace, runner }: { workspace: Workspace; runner: Runner }) {
  const { environment, process, files, edit } = workspace;
  const { setSample } = useSamples();
  const [tested, setTested] = useState(files);
  const query = useTests(workspace, tested);
  const results = tested === files ? query.data : undefined;
  const paths = pathsIn(files, "tests");
  const need = { permission: "draft.save", environment, process };

  function load({ fields }: TestCase) {
    const { sample, ...rest } = sampleDataOfCase(fields);
    setSample(sample);
    runner.remember(rest);
    runner.setPanel("input");
  }

  function accept(testCase: TestCase, actual: unknown) {
    const accepted = withExpectation(files, testCase, actual);
    edit(() => ({ files: accepted }));
    setTested(accepted);
  }

  const restore = () => edit((now) => withRestoredCases(now.files, process, now.sample_data));
  const setAside = workspace.sample_data.setAsideCases && (
    <Notice
      title="The template’s example tests are set aside"
      action={
        <Button small need={need} onClick={restore}>
          Restore them
        </Button>
      }
    >
      They describe the template’s steps and data, and you have changed both.
    </Notice>
  );
  if (!paths.length) {
    return (
      setAside || (
        <EmptyState icon={ListChecks} title="No test cases yet">
          Run the draft and save the run as a test case, or create one from an execution’s page.
        </EmptyState>
      )
    );
  }
  return (
    <>
      {setAside}
      <div className="row">
        <Button
          small
          icon={Play}
          need={runner.need}
          busy={query.isFetching}
          onClick={() => (tested === files ? query.refetch() : setTested(files))}
        >
          Run tests
        </Button>
        {paths.map((file) => (
          <DialogButton
            key={file}
            small
            icon={Pencil}
            need={need}
            dialog={(close) => <TestFileDialog {...{ workspace, file }} onClose={close} />}
          >
            Edit {paths.length > 1 ? file : "as YAML"}
          </DialogButton>
        ))}
        <small role="status">
          {results?.cases.length
            ? `${results.cases.filter(({ passed }) => passed).length} of ${results.cases.length} passed`
            : tested !== files && "The draft has changed since the tests ran."}
        </small>
      </div>
      <ErrorNotice error={query.error} />
      <Findings title="Fix these errors to run the tests" findings={results?.findings ?? []} />
      {listCases(files).map((each) => {
        const result = results?.cases.find(
          ({ file, name }) => file === each.file && name === each.name,
        );
        return (
          <div key={`${each.file}:${each.index}`} className={styles.case}>
            <Badge tone={result && (result.passed ? "success" : "danger")}>
              {result ? (result.passed ? "Passed" : "Failed") : "Not run"}
            </Badge>
            <span>{each.name}</span>
            <Button
              small
              variant="quiet"
              tooltip="Replace the sample input and the pinned responses with this test case’s"
              onClick={() => load(each)}
            >
              Use as input
            </Button>
            <DialogButton
              small
              variant="quiet"
              icon={Trash2}
              need={need}
              dialog={(close) => (
                <FormDialog
                  title="Delete the test case"
                  confirm="Delete"
                  onClose={close}
                  onSubmit={() => edit(({ files }) => ({ files: withoutCase(files, each) }))}
                >
                  <p>“{each.name}” is removed from the draft.</p>
                </FormDialog>
              )}
            >
              Delete
            </DialogButton>
            {result && !result.passed && <pre className="code">{result.problems.join("\n")}</pre>}
            {result?.actual && (
              <div className={styles.accept}>
                <Button
                  small
                  need={need}
                  tooltip="Make this test case expect what the draft does now"
                  onClick={() => accept(each, result.actual)}
                >
                  Accept the new result
                </Button>
              </div>
            )}
          </div>
        );
      })}
    </>
  );
}
