import { useContext, useEffect, useEffectEvent, useMemo, useRef, useState } from "react";
import { useCan } from "@/app/session";
import { ProcessEditor } from "@/designer/editor/ProcessEditor";
import { useImported } from "@/designer/forms/components";
import { SoughtStepContext } from "@/designer/forms/context";
import { expectedShapes } from "@/designer/samples/expectedShapes";
import { SampleProvider } from "@/designer/samples/SampleProvider";
import type { Sample } from "@/designer/samples/SampleProvider";
import { parseProcess } from "@/process/model";
import { toast } from "@/ui";
import { NAME } from "../files";
import { movedSample, withSourceMovedInTests } from "../movedSource";
import { followRenamedStep, withStepRenamedInTests } from "../renames";
import { annotate, stepInputs } from "../run/outcome";
import { RunPanel } from "../run/RunPanel";
import { StepActions } from "../run/StepActions";
import { TriggerSampleButton } from "../run/TriggerSample";
import { useRunner } from "../run/useRunner";
import { withoutOutdatedCases } from "../templateExamples";
import { withTestsRenamed } from "../testCases";
import type { Workspace } from "./workspace";

/** Half of the server's limit for sample data, which leaves room for pinned responses. */
const SAVED_SAMPLE_BYTES_MAX = 512 * 1024;

/** Join the editor, the sample data and the run panel. */
export function DraftEditor({ workspace, path }: { workspace: Workspace; path: string }) {
  const { environment, process, files, edit } = workspace;
  const can = useCan();
  const text = files[path] ?? "";
  const model = useMemo(() => parseProcess(text), [text]);
  const [selected, setSelected] = useState(
    () => new URLSearchParams(location.search).get("step") ?? undefined,
  );
  const sought = useContext(SoughtStepContext);
  const [shown, setShown] = useState(sought);
  if (sought !== shown) {
    setShown(sought);
    setSelected(sought?.path);
  }
  const [sample, setSample] = useState(workspace.sample_data.sample);
  const runner = useRunner(workspace, { model, path }, sample, selected);
  const inputs = useMemo(
    () => stepInputs(model, runner.lastSteps, sample),
    [model, runner.lastSteps, sample],
  );
  const imported = useImported(environment, files);
  const shapes = useMemo(() => expectedShapes(imported, model, inputs), [imported, model, inputs]);
  const maySave = (name: string) => can({ permission: "draft.save", environment, process: name });
  const outcome = runner.isCurrent ? runner.run?.outcome : undefined;

  const isReadOnly = !maySave(process);
  useEffect(() => {
    const kept = withoutOutdatedCases(files, process, runner.data);
    if (isReadOnly || !kept) return;
    const { setAsideCases } = kept.sample_data;
    edit(({ sample_data }) => ({
      files: kept.files,
      sample_data: { ...sample_data, setAsideCases },
    }));
    toast(
      "The template’s example tests no longer fit, and were set aside. Tests can restore them.",
    );
  }, [files, process, runner.data, isReadOnly, edit]);

  const lastValid = useRef(model);
  const followEdit = useEffectEvent(() => {
    if (model.error) return;
    const before = lastValid.current;
    const change = followRenamedStep(before, model, runner.data);
    lastValid.current = model;
    for (const follow of [withStepRenamedInTests, withSourceMovedInTests]) {
      if (isReadOnly || follow(before, model, files) === files) continue;
      edit((content) => ({ files: follow(before, model, content.files) }));
    }
    if (Object.keys(change).length) runner.remember(change);
    const moved = movedSample(before, model, runner.data);
    if (moved) changeSample(moved);
  });
  useEffect(() => followEdit(), [model]);

  function changeText(next: string) {
    edit((content) => {
      const { name } = parseProcess(next);
      const renamed = NAME.test(name) && maySave(name) ? name : content.process;
      const all = withTestsRenamed({ ...content.files, [path]: next }, content.process, renamed);
      return { files: all, process: renamed };
    });
  }

  function changeSample(next: Sample) {
    setSample(next);
    const fits = new Blob([JSON.stringify(next)]).size <= SAVED_SAMPLE_BYTES_MAX;
    if (!fits) toast("This sample is over 512 kB, so it is used but not saved with the draft.");
    // The sample's own `$trigger` replaces one that was typed in for an earlier sample.
    const context = next.trigger && { context: { ...runner.data.context, trigger: undefined } };
    runner.remember({ sample: fits ? next : undefined, ...context });
  }

  return (
    <SampleProvider
      {...{ environment, process, files }}
      sample={sample}
      stepInputs={inputs}
      stepShapes={shapes}
      onChange={changeSample}
      onFilesChange={maySave(process) ? (next) => edit(() => ({ files: next })) : undefined}
      targets={runner.data.mapper_targets}
      onTargetsChange={(next) => runner.remember({ mapper_targets: next })}
    >
      <ProcessEditor
        {...{ environment, files, path, text, selected }}
        readOnly={isReadOnly}
        hasResponses={Object.keys(runner.data.answers ?? {}).length > 0}
        onChange={changeText}
        onSelect={setSelected}
        annotate={outcome && ((step) => annotate(outcome, step))}
        stepActions={(step) => <StepActions {...{ step, runner }} />}
        triggerActions={<TriggerSampleButton runner={runner} />}
        bottomPanel={<RunPanel {...{ workspace, runner, selected }} onSelect={setSelected} />}
      />
    </SampleProvider>
  );
}
