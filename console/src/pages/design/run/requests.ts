/** Send a draft to the server, leaving out the unfinished steps that a request does not need. */

import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import type { Sample } from "@/designer/samples/SampleProvider";
import { atDesignSite } from "@/designer/site/designSite";
import { setValue } from "@/process/edit";
import type { Process } from "@/process/model";
import type { Finding } from "../Findings";
import { typedDocuments } from "../sampleData";
import type { SampleData } from "../sampleData";
import { pinnedInput, takesResponse } from "./outcome";
import type { Outcome } from "./outcome";
import { placeholder, withPlaceholders } from "./unfinishedSteps";

export type RunBody = Omit<Schema<"StepRunBody">, "step"> & { files: Record<string, string> };

/** The process that is being edited, and the path of its file. */
export interface Source {
  model: Process;
  path: string;
}

/** Return the request that runs a draft on a sample and pinned responses. */
export function runBody(
  { environment, process, files }: Pick<RunBody, "environment" | "process" | "files">,
  model: Process,
  { context, ...pins }: SampleData,
  sample: Sample | undefined,
): RunBody {
  // A process that is started by hand and fetches its own data needs no sample.
  const isManual = (model.trigger?.type ?? "manual") === "manual";
  const fallback = isManual && model.steps.some(takesResponse) ? [{}] : undefined;
  return {
    trigger_types: sample?.triggerTypes,
    ...context,
    trigger: context?.trigger ?? sample?.trigger,
    ...{ environment, files },
    process: model.name || process,
    documents: sample?.documents.length ? sample.documents.map(({ value }) => value) : fallback,
    ...pinnedInput(model, pins, sample),
  };
}

function finishedPart(body: RunBody, { model, path }: Source, findings: readonly Finding[]) {
  const patched = withPlaceholders(body.files[path] ?? "", model, path, findings);
  if (!patched) return undefined;
  const kept = <Value>(byStep?: Record<string, Value> | null) =>
    Object.fromEntries(Object.entries(byStep ?? {}).filter(([step]) => !patched.isReplaced(step)));
  const pins = {
    answers: kept(body.answers),
    ...(body.answer_types && { answer_types: kept(body.answer_types) }),
  };
  const files = { ...body.files, [path]: patched.text };
  const isAfter = (step: string) =>
    !patched.isReplaced(step) && patched.first.range[0] > (model.byPath.get(step)?.range[0] ?? 0);
  return { ...patched, isAfter, body: { ...body, files, ...pins } };
}

export async function runDraft(body: RunBody, source: Source, until?: string): Promise<Outcome> {
  const outcome = await request("post", "/draft-runs", { body: { ...body, until } });
  const part = until && finishedPart(body, source, outcome.findings);
  if (!part || !part.isAfter(until)) return outcome;
  const partial = await request("post", "/draft-runs", { body: { ...part.body, until } });
  // A run that went through a placeholder says nothing about the process.
  return Object.keys(partial.steps).some(part.isReplaced) ? outcome : partial;
}

/** Return the documents of each step, up to the input of the first one that has errors. */
export async function traceSteps(body: RunBody, source: Source): Promise<Outcome["steps"]> {
  const outcome = await request("post", "/draft-runs", { body });
  const part = finishedPart(body, source, outcome.findings);
  if (!part) return outcome.steps;
  const { steps } = await request("post", "/draft-runs", { body: part.body });
  const reached = Object.entries(steps);
  const last = reached.findIndex(([path]) => part.isReplaced(path));
  if (last < 0) return steps;
  const output = { documents: [], total: 0 };
  return Object.fromEntries(
    reached
      .slice(0, last + 1)
      .map(([path, record]) => [
        path,
        `${reached[last]![0]}/`.startsWith(`${path}/`) ? { ...record, output } : record,
      ]),
  );
}

/** Run a step for real. Also return the body with which its write can be confirmed. */
export async function runStep(full: RunBody, source: Source, step: string) {
  const post = (body: RunBody) =>
    request("post", "/draft-runs/step", {
      body: { ...body, step },
      ...atDesignSite(body.environment),
    });
  const first = await post(full);
  const part = finishedPart(full, source, first.findings);
  const [body, result] = part?.isAfter(step) ? [part.body, await post(part.body)] : [full, first];
  const answers = { ...body.answers, ...result.answers };
  const types = { ...body.answer_types, ...result.answer_types };
  const answer_types = Object.keys(types).length ? types : undefined;
  return { step, result, body: { ...body, step, answers, answer_types } };
}

export type LiveRun = Awaited<ReturnType<typeof runStep>>;

export async function sendStep(preview: LiveRun, rollsBack = false): Promise<LiveRun> {
  const confirmation = preview.result.confirmation ?? "";
  const body = { ...preview.body, confirmation, ...(rollsBack && { roll_back: true }) };
  const options = { body, ...atDesignSite(body.environment) };
  return { ...preview, result: await request("post", "/draft-runs/step/send", options) };
}

/** The triggers that can be read without consuming anything, and what each one reads. */
export const SAMPLED_TRIGGERS: Record<string, string> = {
  "file.watch": "folder",
  "sftp.watch": "folder",
  "ftp.watch": "folder",
  "smb.watch": "folder",
  "object.watch": "bucket",
  "sql.watch": "table",
};

export function sampleOf(result: Schema<"TriggerSample">): Sample {
  const { source, documents, input_types, notes, trigger, trigger_types } = result;
  return {
    origin: source,
    documents: typedDocuments(documents, input_types),
    warnings: notes,
    trigger: trigger as Record<string, unknown>,
    triggerTypes: trigger_types ?? undefined,
  };
}

export function readTrigger({ environment, process, files }: RunBody, { path }: Source) {
  const text = setValue(files[path] ?? "", ["steps"], [placeholder("sample")]);
  const body = { environment, process, files: { ...files, [path]: text } };
  return request("post", "/draft-runs/trigger", { body, ...atDesignSite(environment) });
}
