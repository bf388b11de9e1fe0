/** Let a trigger that watches a folder take the place of the step that read one fixed file. */

import type { Fields } from "@/process/document";
import { deleteValue, setValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import type { Process, Step } from "@/process/model";
import { removeStep } from "@/process/stepEdits";
import { pick, readsDocument } from "./fileSteps";

const READER_FIELDS = "connection charset compression members layout schema".split(" ");
const WATCHED_STEM = '${$replace($trigger.file, /\\.[^.]*$/, "")}';
/** Matches the fixed start of a file's name, as in `errors/customers-${...}.csv`. */
const FIXED_STEM = /^((?:[^$]*\/)?)[^/$]+(?=-\$\{)/;

/** Return the first step, if it reads the file that is the input of the whole process. */
export function sourceRead({ trigger, root }: Process, watchType: unknown): Step | undefined {
  const [first] = root.steps;
  const connector = /^(\w+)\.watch$/.exec(String(watchType))?.[1];
  if (!first || !connector || !["manual", "schedule"].includes(String(trigger?.type ?? "manual")))
    return undefined;
  const { path, when, large, output = "replace" } = first.data;
  const isWhole = when === undefined && !large && output === "replace";
  const isFixed = typeof path === "string" && !readsDocument(path);
  return first.type === `${connector}.read` && isWhole && isFixed ? first : undefined;
}

/** Make the reports of bad rows name the file that arrived, instead of the one that was read. */
function reportingWatchedFile(text: string, read: Step): string {
  const reports = parseProcess(text).steps.filter(
    ({ type, data }) => type === "error.describe" && data.file === read.data.path,
  );
  return reports.reduce((edited, { keyPath, list }) => {
    const unnamed = deleteValue(edited, [...keyPath, "file"]);
    const write = list.steps.find(
      ({ type, data }) => type.endsWith(".write") && FIXED_STEM.test(String(data.path)),
    );
    if (!write) return unnamed;
    const path = String(write.data.path).replace(FIXED_STEM, (_, folder) => folder + WATCHED_STEM);
    return setValue(unnamed, [...write.keyPath, "path"], path);
  }, text);
}

/** Set the trigger. One that watches files takes over the settings of the read, and removes it. */
export function withTrigger(text: string, trigger: Fields): string {
  const read = sourceRead(parseProcess(text), trigger.type);
  const format = read?.data.format ?? "json";
  // A user who has searched for another format wants another file.
  if (!read || (trigger.format ?? format) !== format) return setValue(text, ["trigger"], trigger);
  const extension = /(\.\w+)?(\.gz|\.zip)?$/i.exec(String(read.data.path))![0];
  const settings = { pattern: `*${extension}`, format, ...pick(read.data, READER_FIELDS) };
  const edited = reportingWatchedFile(removeStep(text, read), read);
  return setValue(edited, ["trigger"], { ...trigger, ...settings });
}
