import { useMutation, useQuery } from "@tanstack/react-query";
import { useId, useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { READ_ONCE } from "@/api/queries";
import { useCan } from "@/app/session";
import type { Sample } from "@/designer/samples/SampleProvider";
import type { Process } from "@/process/model";
import { useUrlState } from "@/ui";
import type { Workspace } from "../draft/workspace";
import type { SampleData } from "../sampleData";
import { usableAnswers } from "./outcome";
import type { Outcome } from "./outcome";

export interface Run {
  body: Schema<"DraftRunBody">;
  outcome: Outcome;
  model: Process;
  sample?: Sample;
}

export type Runner = ReturnType<typeof useRunner>;

const NO_STEPS: Outcome["steps"] = {};

/** Run the draft on its sample input and pinned responses. The server sends nothing. */
export function useRunner(workspace: Workspace, model: Process, sample: Sample | undefined) {
  const { environment, process, files, edit } = workspace;
  const can = useCan();
  const need = { permission: "process.design", environment, process };
  const [panel, setPanel] = useUrlState("panel");
  const [data, setData] = useState(workspace.sample_data);
  const [run, setRun] = useState<Run>();
  const [steps, setSteps] = useState<Outcome["steps"]>();

  async function send(until?: string, { answers, context } = data): Promise<Run> {
    const body = {
      // A fixed time makes the test case of this run repeatable.
      at: new Date().toISOString(),
      ...context,
      ...{ environment, files, until },
      process: model.name || process,
      documents: sample?.documents.length ? sample.documents.map(({ value }) => value) : undefined,
      answers: usableAnswers(model, answers),
    };
    return { body, model, sample, outcome: await request("post", "/draft-runs", { body }) };
  }

  // A run on opening gives the forms each step's input before the user has run anything.
  const [hasSamples] = useState(Boolean(sample?.documents.length || data.answers));
  const opening = useQuery({
    queryKey: ["opening run", useId()],
    queryFn: () => send(),
    enabled: hasSamples && can(need),
    ...READ_ONCE,
  }).data;

  const start = useMutation({
    mutationFn: (options: { until?: string; data?: SampleData }) =>
      send(options.until, options.data),
    onMutate: () => setPanel("result"),
    onSuccess(finished) {
      setRun(finished);
      if (finished.outcome.state !== "INVALID") setSteps(finished.outcome.steps);
    },
  });

  /** Change the sample data, and save it with the draft if the user may. */
  function remember(change: SampleData): SampleData {
    setData((old) => ({ ...old, ...change }));
    if (
      can({ ...need, permission: "draft.save" }) &&
      can({ ...need, permission: "payload.read" })
    ) {
      edit(({ sample_data }) => ({ sample_data: { ...sample_data, ...change } }));
    }
    return { ...data, ...change };
  }

  const isSameInput = (run ?? opening)?.sample === sample;
  return {
    ...{ need, model, data, remember, panel, setPanel, start, run },
    /** Whether the process, the input and the responses are still those of the last run. */
    isCurrent:
      run?.model === model &&
      isSameInput &&
      JSON.stringify(run.body.answers) === JSON.stringify(usableAnswers(model, data.answers)),
    lastSteps: (isSameInput && (steps ?? opening?.outcome.steps)) || NO_STEPS,
  };
}
