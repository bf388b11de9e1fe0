/** A template's test cases describe invented data, so they go when it is adapted to real data. */

import { fieldsAt, findFile } from "./files";
import type { Files } from "./files";
import { sampleDataOfCase } from "./sampleData";
import type { SampleData } from "./sampleData";
import { listCases, withoutCase } from "./testCases";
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

/** Remove the template's unedited test cases, if both its data and its steps were changed. */
export function withoutOutdatedCases(files: Files, process: string, data: SampleData): Files {
  if (!Array.isArray(data.templateCases)) return files;
  const cases = listCases(files);
  const originals = cases.filter((each) => predatesSteps(files, process, data, each));
  const inputOf = ({ sample, answers }: SampleData) => JSON.stringify([sample?.documents, answers]);
  const usesExample = cases.some(
    ({ fields }) => inputOf(sampleDataOfCase(fields)) === inputOf(data),
  );
  if (usesExample) return files;
  return originals.reduceRight(withoutCase, files);
}
