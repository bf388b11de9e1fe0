import { useMutation, useQuery } from "@tanstack/react-query";
import { useId, useState } from "react";
import type { Schema } from "@/api/client";
import { READ_ONCE } from "@/api/queries";
import { useCan } from "@/app/session";
import { useSettled } from "@/designer/forms/useSettled";
import type { Sample } from "@/designer/samples/SampleProvider";
import { withholds } from "@/designer/site/withheld";
import type { Process } from "@/process/model";
import { toast, useUrlState } from "@/ui";
import type { Workspace } from "../draft/workspace";
import type { SampleData } from "../sampleData";
import { pinName, unchangedRecords, usableAnswers } from "./outcome";
import { withAnswers, withPins } from "./outcome";
import type { Outcome } from "./outcome";
import { readTrigger, runBody, runDraft, runStep, sendStep, traceSteps } from "./requests";
import type { LiveRun, Source } from "./requests";

export interface Run {
  body: Schema<"DraftRunBody">;
  outcome: Outcome;
  model: Process;
  sample?: Sample;
}

export type Runner = ReturnType<typeof useRunner>;

interface StepRequest {
  step: string;
  /** Where the draft run that follows a success stops. Without it, the whole draft runs. */
  until?: string;
  /** The preview of the write that the user has confirmed. */
  confirmed?: LiveRun;
  rollsBack?: boolean;
}

interface Trace {
  sample?: Sample;
  model: Process;
  steps: Outcome["steps"];
}

const NO_STEPS: Outcome["steps"] = {};
/** The server saves up to 1 MiB of sample data with a draft. */
const SAVED_BYTES_MAX = 1000 * 1024;

/** Run the draft on its sample input and pinned responses, or one step against its real target. */
export function useRunner(
  workspace: Workspace,
  source: Source,
  sample: Sample | undefined,
  selected: string | undefined,
) {
  const { environment, process, files, edit } = workspace;
  const { model } = source;
  const can = useCan();
  const need = { permission: "process.design", environment, process };
  const [panel, setPanel] = useUrlState("panel");
  const [data, setData] = useState(workspace.sample_data);
  const [revision, setRevision] = useState(0);
  const [run, setRun] = useState<Run>();
  const [traced, setTraced] = useState<Trace>();

  const bodyOf = (pins = data) => runBody(workspace, model, pins, sample);

  const text = useSettled(files[source.path] ?? "");
  // The forms and the mapper get each step's input without the user having to run anything.
  useQuery({
    queryKey: [
      "step inputs",
      useId(),
      revision,
      selected,
      text,
      model.steps.map(({ path }) => path),
    ],
    async queryFn({ signal }) {
      const steps = await traceSteps(bodyOf(), source);
      if (signal.aborted) return null;
      if (Object.keys(steps).length) setTraced({ sample, model, steps });
      // A draft that cannot run keeps the samples of the steps before its first change.
      else if (!model.error)
        setTraced((old) => old && { ...old, steps: unchangedRecords(old.steps, old.model, model) });
      return null;
    },
    enabled: Boolean(sample?.documents.length || data.answers) && can(need),
    ...READ_ONCE,
  });

  const start = useMutation({
    async mutationFn(options: { until?: string; data?: SampleData; isFollowUp?: boolean }) {
      // A fixed time makes the test case of this run repeatable.
      const body = { at: new Date().toISOString(), ...bodyOf(options.data) };
      const outcome = await runDraft(body, source, options.until);
      return { body: { ...body, until: options.until }, model, sample, outcome };
    },
    onMutate({ isFollowUp }) {
      setPanel("result");
      if (!isFollowUp) live.reset();
    },
    onSuccess(finished) {
      setRun(finished);
      const { state, steps } = finished.outcome;
      if (state === "STOPPED") setRevision((old) => old + 1);
      else if (state !== "INVALID")
        setTraced({ sample: finished.sample, model: finished.model, steps });
    },
  });

  const live = useMutation({
    mutationFn: ({ step, confirmed, rollsBack }: StepRequest) =>
      confirmed ? sendStep(confirmed, rollsBack) : runStep(bodyOf(), source, step),
    onMutate: () => setPanel("result"),
    onSuccess({ result }, { until }) {
      if (withholds(result, "payloads")) return;
      const hasAnswers = Object.keys(result.answers).length > 0;
      const next = hasAnswers ? remember(withPins(model, data, result)) : data;
      if (result.state === "DONE") start.mutate({ until, data: next, isFollowUp: true });
    },
  });

  /** Run the draft, and pin an invented response for each write that needs one. */
  async function assumeWrites(until?: string, pins = data): Promise<void> {
    const missing = (await start.mutateAsync({ until, data: pins })).outcome.missing_response;
    if (!missing?.is_write) return;
    const answers = withAnswers(model, pins.answers, { [missing.step]: missing.example });
    if (JSON.stringify(answers) === JSON.stringify(pins.answers)) return;
    const name = pinName(model, missing.step);
    toast(`Assumed a response for ${name}. To change it, edit the step’s pinned response.`);
    return assumeWrites(until, { ...pins, ...remember({ answers }) });
  }

  /** Change the sample data, and save it with the draft if the user may. */
  function remember(change: SampleData): SampleData {
    setData((old) => ({ ...old, ...change }));
    if (!("mapper_targets" in change)) setRevision((old) => old + 1);
    if (
      new Blob([JSON.stringify({ ...workspace.sample_data, ...change })]).size > SAVED_BYTES_MAX
    ) {
      toast("The sample data is over 1 MB, so this change is used but not saved with the draft.");
    } else if (
      can({ ...need, permission: "draft.save" }) &&
      can({ ...need, permission: "payload.read" })
    ) {
      edit(({ sample_data }) => ({ sample_data: { ...sample_data, ...change } }));
    }
    return { ...data, ...change };
  }

  // Calling a real system needs the permissions of a deployment, and returns payloads.
  const liveNeed = ["process.design", "process.apply", "payload.read"]
    .map((permission) => ({ ...need, permission }))
    .find((each) => !can(each));
  return {
    ...{ need, model, files, data, remember, panel, setPanel, start, live, run },
    liveNeed: liveNeed ?? need,
    // `start` reports its own error.
    assume: (until?: string) => void assumeWrites(until).catch(() => {}),
    readTrigger: () => readTrigger(bodyOf(), source),
    /** Whether the process, the input and the responses are still those of the last run. */
    isCurrent:
      run?.model === model &&
      run.sample === sample &&
      JSON.stringify(run.body.answers) === JSON.stringify(usableAnswers(model, data.answers)),
    lastSteps: traced && traced.sample === sample ? traced.steps : NO_STEPS,
  };
}
