/** The editor's own data, which is saved with a draft but never deployed. */

import type { Sample, SampleDocument } from "@/designer/samples/SampleProvider";
import { isFields } from "@/process/document";
import type { Fields } from "@/process/document";

export type SampleData = {
  sample?: Sample;
  /** Pinned responses by step ID or path. */
  answers?: Fields;
  /** The types of the fields in `answers`, such as `numeric`, under the same names. */
  answer_types?: Fields;
  /** Further fields of a test case, such as `trigger`. */
  context?: Fields;
  /** The mapper's target fields by step ID. */
  mapper_targets?: Fields;
  /** For a draft made from a template: the `origin` of the template's example input. */
  templateOrigin?: string;
  /** The template's steps and test cases as JSON, to recognize what the user has changed. */
  templateSteps?: string;
  templateCases?: string[];
  /** Those of the template's test cases that no longer fit the draft, until they are restored. */
  setAsideCases?: string[];
  /** The version that was last sent for approval. */
  requestedVersion?: string;
  /** The draft's `base_files` once that version is approved. */
  requestedBase?: Readonly<Record<string, string>>;
};

const CONTEXT_FIELDS = ["trigger", "values", "tables", "signals", "at"];

/** Any client of the API may have written the data, so parts of the wrong shape are dropped. */
export function readSampleData(data: Fields): SampleData {
  const { sample, answers, answer_types, context, mapper_targets, ...rest } = data;
  const isSample =
    isFields(sample) &&
    typeof sample.origin === "string" &&
    Array.isArray(sample.documents) &&
    sample.documents.every(isFields);
  return {
    ...rest,
    ...(isSample && { sample: sample as unknown as Sample }),
    ...(isFields(answers) && { answers }),
    ...(isFields(answer_types) && { answer_types }),
    ...(isFields(context) && { context }),
    ...(isFields(mapper_targets) && { mapper_targets }),
  };
}

/** Return sample documents whose fields have the types in `input_types`. */
export function typedDocuments(values: readonly unknown[], types: unknown): SampleDocument[] {
  const hasTypes = isFields(types) && Object.keys(types).length > 0;
  const shared = hasTypes ? { types: { value: types as Record<string, string> } } : {};
  return values.map((value) => ({ value, ...shared }));
}

/** Return the input and the responses of a test case, for running it step by step. */
export function sampleDataOfCase(fields: Fields) {
  const input: unknown[] = Array.isArray(fields.input) ? fields.input : [];
  const documents = typedDocuments(input, fields.input_types);
  const types = fields.trigger_types;
  return {
    sample: {
      origin: `Test case “${String(fields.name)}”`,
      documents,
      ...(isFields(fields.trigger) && { trigger: fields.trigger }),
      ...(isFields(types) && { triggerTypes: types as Record<string, string> }),
    },
    answers: isFields(fields.answers) ? fields.answers : {},
    answer_types: isFields(fields.answer_types) ? fields.answer_types : {},
    context: Object.fromEntries(
      Object.entries(fields).filter(([name]) => CONTEXT_FIELDS.includes(name)),
    ),
  } satisfies SampleData;
}
