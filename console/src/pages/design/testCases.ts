/** Read and change the test cases in a draft's files. */

import type { Schema } from "@/api/client";
import { isFields } from "@/process/document";
import type { Fields } from "@/process/document";
import { deleteValue, setValue } from "@/process/edit";
import { fieldsAt, findFile, pathsIn, without } from "./files";
import type { Files } from "./files";

export interface TestCase {
  file: string;
  index: number;
  name: string;
  fields: Fields;
}

function casesOf(files: Files, file: string): TestCase[] {
  const { cases } = fieldsAt(files[file]);
  return (Array.isArray(cases) ? cases : []).map((each: unknown, index) => {
    const fields = isFields(each) ? each : {};
    return { file, index, name: String(fields.name ?? ""), fields };
  });
}

export function listCases(files: Files): TestCase[] {
  return pathsIn(files, "tests").flatMap((file) => casesOf(files, file));
}

/** Add a test case, or replace the one with its name. */
export function withCase(files: Files, process: string, fields: { name: string }): Files {
  const file = findFile(files, "tests", process) ?? `tests/${process}.yaml`;
  const cases = casesOf(files, file);
  const index = cases.find(({ name }) => name === fields.name)?.index ?? cases.length;
  const text = files[file] ?? setValue("", ["process"], process);
  return { ...files, [file]: setValue(text, ["cases", index], fields) };
}

/** Add a test case that the server has built from an execution. */
export function withBuiltCase(files: Files, built: Schema<"ExecutionTestCase">): Files {
  return findFile(files, "tests", built.process)
    ? withCase(files, built.process, built.case)
    : { ...files, [built.file]: built.text };
}

export function withExpectation(files: Files, { file, index }: TestCase, expect: unknown): Files {
  return { ...files, [file]: setValue(files[file] ?? "", ["cases", index, "expect"], expect) };
}

export function withoutTests(files: Files): Files {
  return Object.fromEntries(Object.entries(files).filter(([path]) => !path.startsWith("tests/")));
}

export function withoutCase(files: Files, { file, index }: TestCase): Files {
  if (casesOf(files, file).length === 1) return without(files, file);
  return { ...files, [file]: deleteValue(files[file] ?? "", ["cases", index]) };
}

/** Keep the test cases attached to a process whose name changed. */
export function withTestsRenamed(files: Files, from: string, to: string): Files {
  const file = from === to ? undefined : findFile(files, "tests", from);
  return file ? { ...files, [file]: setValue(files[file] ?? "", ["process"], to) } : files;
}
