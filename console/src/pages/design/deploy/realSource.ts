/** Run a template's draft on its real source, because its field names are only a guess. */

import { missingFields } from "@/designer/editor/missingFields";
import type { Catalog } from "@/designer/forms/components";
import { findComponent } from "@/designer/forms/sections";
import { withholds } from "@/designer/site/withheld";
import { parseProcess } from "@/process/model";
import type { Workspace } from "../draft/workspace";
import { findFile } from "../files";
import { callsTarget, stepInputs, pinnedInput, withPins } from "../run/outcome";
import type { Outcome } from "../run/outcome";
import { readTrigger, runDraft, runStep, SAMPLED_TRIGGERS, sampleOf } from "../run/requests";
import type { SampleData } from "../sampleData";
import { setAsideRows } from "./setAsideRows";

export interface SourceCheck {
  /** Why the source has no data to check. */
  unchecked?: string;
  problems: string[];
  /** The rows of the sample that would not reach the target, although the run completes. */
  setAside?: string[];
  /** The response that a failed read received. */
  response?: unknown;
  /** The real data, to replace the template's examples. */
  data?: SampleData;
  /** The writes that the real data leads to. */
  effects?: Outcome["effects"];
}

const WITHHELD: SourceCheck = { unchecked: "the site does not share values", problems: [] };

export async function checkSource(workspace: Workspace, catalog: Catalog): Promise<SourceCheck> {
  const { environment, process, files, sample_data: own } = workspace;
  const path = findFile(files, "processes", process) ?? "";
  const model = parseProcess(files[path] ?? "");
  const [body, source] = [
    { environment, process, files },
    { model, path },
  ];
  const trigger = String(model.trigger?.type ?? "manual");
  const read = model.steps.find(callsTarget);
  const noInput = trigger === "manual" ? [{}] : undefined;
  let data: SampleData;
  let unread: string[] = [];

  if (trigger === "sql.replicate") return { problems: [] }; // It expects no particular fields.
  if (Object.hasOwn(SAMPLED_TRIGGERS, trigger)) {
    const result = await readTrigger(body, source);
    if (result.error?.code === "no_sample")
      return { unchecked: result.error.message, problems: [] };
    if (result.error) return { problems: [result.error.message] };
    if (withholds(result, "payloads")) return WITHHELD;
    unread = result.notes;
    data = { sample: sampleOf(result), answers: {}, context: {} };
  } else if (
    ["manual", "schedule"].includes(trigger) &&
    read &&
    findComponent(catalog, "step", read.data)?.reads_outside
  ) {
    const { result } = await runStep({ ...body, documents: noInput }, source, read.path);
    const { error, response } = result;
    if (error) return { problems: [`Step \`${error.step}\`: ${error.message}`], response };
    if (withholds(result, "payloads")) return WITHHELD;
    unread = result.unread_rows ?? [];
    if (!result.documents.length && unread.length) return { problems: unread.slice(0, 1) };
    if (!result.documents.length) return { unchecked: `${read.id} read no records`, problems: [] };
    data = { sample: undefined, ...withPins(model, {}, result), context: {} };
  } else if (model.trigger?.method === "GET" && read?.data.type === "sql.query") {
    const request = { documents: [null], trigger: own.sample?.trigger };
    const { result } = await runStep({ ...body, ...request }, source, read.path);
    const { error, documents } = result;
    if (error) return { problems: [`Step \`${error.step}\`: ${error.message}`] };
    if (withholds(result, "payloads")) return WITHHELD;
    if (!documents.length)
      return { unchecked: `${read.id} found no row for the example request`, problems: [] };
    data = { sample: own.sample, ...withPins(model, {}, result) };
  } else if (own.sample?.documents.length && own.sample.origin !== own.templateOrigin) {
    data = own;
  } else {
    const unchecked = "this trigger cannot be read in advance, so add a real sample under Input";
    return { unchecked, problems: [] };
  }

  const input = {
    documents: data.sample?.documents.map(({ value }) => value) ?? noInput,
    trigger: data.sample?.trigger,
    ...pinnedInput(model, data, data.sample),
  };
  const outcome = await runDraft({ ...body, ...input }, source);
  const { error, findings, steps, effects } = outcome;
  const problems = [
    ...findings.map(({ message }) => message),
    ...missingFields(model, catalog, stepInputs(model, steps), input.trigger).map(
      ({ location, message }) => `Step \`${location}\`: ${message}`,
    ),
    ...(error ? [`Step \`${error.step}\` fails: ${error.message}`] : []),
  ];
  return {
    problems: [...new Set(problems)],
    data,
    effects,
    setAside: setAsideRows(unread, outcome),
  };
}
