/** Keep a draft's sample and test cases when its trigger replaces the step that read a file. */

import { sourceRead } from "@/designer/forms/files/watchedSource";
import type { Sample } from "@/designer/samples/SampleProvider";
import { isFields, valueAt } from "@/process/document";
import type { Fields } from "@/process/document";
import { deleteValue, setValue } from "@/process/edit";
import type { Process, Step } from "@/process/model";
import { fieldsAt, findFile } from "./files";
import type { Files } from "./files";
import { stemOf, withoutExtension } from "./processes/new/ownData";
import { typedDocuments } from "./sampleData";
import type { SampleData } from "./sampleData";

/** Return the step of `reading` whose work the trigger of `watching` does. */
function replacedRead(reading: Process, watching: Process): Step | undefined {
  const read = sourceRead(reading, watching.trigger?.type);
  return read && !watching.byPath.has(read.path) ? read : undefined;
}

function rowsIn(answers: unknown, { id }: Step): unknown[] | undefined {
  const rows = valueAt(answers, [id, 0]);
  return Array.isArray(rows) ? rows : undefined;
}

/** Return a `$trigger` with which the error file keeps the name that test cases expect. */
function triggerFor({ data }: Step): Fields {
  return {
    file: `${stemOf(withoutExtension(String(data.path)))}.${String(data.format ?? "json")}`,
  };
}

/** Return the rows that were pinned for the replaced step, as the trigger's sample. */
export function movedSample(before: Process, after: Process, data: SampleData): Sample | undefined {
  const read = replacedRead(before, after);
  const rows = read && rowsIn(data.answers, read);
  if (!rows) return undefined;
  const documents = typedDocuments(rows, data.answer_types?.[read.id]);
  return {
    origin: data.sample?.origin ?? String(read.data.path),
    documents,
    trigger: triggerFor(read),
  };
}

function asInput(text: string, at: number, fields: Fields, read: Step): string {
  const rows = rowsIn(fields.answers, read);
  if (!rows) return text;
  const types = valueAt(fields, ["answer_types", read.id]);
  let edited = setValue(text, ["cases", at, "input"], rows);
  edited = setValue(edited, ["cases", at, "trigger"], triggerFor(read));
  if (types) edited = setValue(edited, ["cases", at, "input_types"], types);
  return ["answers", "answer_types"].reduce((result, part) => {
    if (valueAt(fields, [part, read.id]) === undefined) return result;
    const isOnly = Object.keys(fields[part] as Fields).length === 1;
    return deleteValue(result, ["cases", at, part, ...(isOnly ? [] : [read.id])]);
  }, edited);
}

function asAnswer(text: string, at: number, { input, input_types }: Fields, { id }: Step): string {
  if (!Array.isArray(input)) return text;
  let edited = setValue(text, ["cases", at, "answers", id], [input]);
  if (input_types) edited = setValue(edited, ["cases", at, "answer_types", id], input_types);
  const moved = ["input", "input_types", "trigger"];
  return moved.reduce((result, name) => deleteValue(result, ["cases", at, name]), edited);
}

/** Return the files with test cases that give their rows to the trigger, or after Undo to the step. */
export function withSourceMovedInTests(before: Process, after: Process, files: Files): Files {
  const [removed, restored] = [replacedRead(before, after), replacedRead(after, before)];
  const [read, file] = [removed ?? restored, findFile(files, "tests", after.name)];
  if (!read || !file) return files;
  const { cases } = fieldsAt(files[file]);
  const move = removed ? asInput : asAnswer;
  const text = (Array.isArray(cases) ? cases : []).reduce<string>(
    (edited, each, at) => (isFields(each) ? move(edited, at, each, read) : edited),
    files[file]!,
  );
  return text === files[file] ? files : { ...files, [file]: text };
}
