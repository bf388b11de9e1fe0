/** A template's test cases describe invented data, so they are set aside when it is adapted to real data. */

import { fieldsAt, findFile } from "./files";
import type { Files } from "./files";
import { sampleDataOfCase } from "./sampleData";
import type { SampleData } from "./sampleData";
import { listCases, withCase, withoutCase } from "./testCases";
import type { TestCase } from "./testCases";

function stepsOf(files: Files, process: string): string {
  return JSON.stringify(fieldsAt(files[findFile(files, "processes", process) ?? ""]).steps);
}

/** Return the sample data with which a template's draft starts. */
export function templateExamples(files: Files, process: string): SampleData {
  const cases = listCases(files).map(({ fields }) => fields);
  // Without an example, the empty origin still makes Deploy check the draft on its real source.
  if (!cases[0]) return { templateOrigin: "" };
  const examples = sampleDataOfCase(cases[0]);
  return {
    ...examples,
    templateOrigin: examples.sample.origin,
    templateSteps: stepsOf(files, process),
    templateCases: cases.map((fields) => JSON.stringify(fields)),
  };
}

/** Return whether a test case is still as the template made it, while the steps are not. */
export function predatesSteps(
  files: Files,
  process: string,
  data: SampleData,
  { fields }: TestCase,
) {
  const { templateCases, templateSteps } = data;
  const isOriginal = Array.isArray(templateCases) && templateCases.includes(JSON.stringify(fields));
  return isOriginal && stepsOf(files, process) !== templateSteps;
}

/** Set aside the template's unedited test cases, if both its data and its steps were changed. */
export function withoutOutdatedCases(files: Files, process: string, data: SampleData) {
  if (!Array.isArray(data.templateCases)) return undefined;
  const cases = listCases(files);
  const originals = cases.filter((each) => predatesSteps(files, process, data, each));
  const inputOf = ({ sample, answers }: SampleData) => JSON.stringify([sample?.documents, answers]);
  const usesExample = cases.some(
    ({ fields }) => inputOf(sampleDataOfCase(fields)) === inputOf(data),
  );
  if (usesExample || !originals.length) return undefined;
  const setAsideCases = originals.map(({ fields }) => JSON.stringify(fields));
  return {
    files: originals.reduceRight(withoutCase, files),
    sample_data: { ...data, setAsideCases },
  };
}

/** Bring back the test cases that were set aside. They are the user's own from then on. */
export function withRestoredCases(files: Files, process: string, data: SampleData) {
  const cases = (data.setAsideCases ?? []).map((text) => JSON.parse(text) as { name: string });
  return {
    files: cases.reduce((all, fields) => withCase(all, process, fields), files),
    sample_data: { ...data, setAsideCases: undefined, templateCases: undefined },
  };
}
