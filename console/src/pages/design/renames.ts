/** Handle the renaming of a draft's steps and of its process. */

import { isMap, isScalar, isSeq, parseDocument, stringify } from "yaml";
import type { Scalar } from "yaml";
import type { Fields } from "@/process/document";
import type { Process } from "@/process/model";
import type { Content } from "./draft/autosave";
import { findFile } from "./files";
import type { Files } from "./files";
import { findStep, pinName } from "./run/outcome";
import type { SampleData } from "./sampleData";

const KEPT_BY_STEP = ["answers", "answer_types", "mapper_targets"] as const;

/** Return whether one step has another ID. A move changes the IDs at two positions or more. */
function isStepRenamed(before: Process, after: Process): boolean {
  const outline = ({ steps }: Process) => steps.map(({ keyPath, type }) => [keyPath, type]).join();
  if (outline(before) !== outline(after)) return false;
  return before.steps.filter(({ id }, index) => id !== after.steps[index]!.id).length === 1;
}

/** Return the new name for a step's ID or path, or undefined if no step had that name. */
function nameAfter(before: Process, after: Process, name: string): string | undefined {
  const step = findStep(before, name);
  if (step) return pinName(after, after.steps[before.steps.indexOf(step)]!.path);
  const index = before.steps.findIndex(
    ({ type, path }) => type === "call" && name.startsWith(`${path}/`),
  );
  if (index < 0) return undefined;
  return after.steps[index]!.path + name.slice(before.steps[index]!.path.length);
}

/** Return the files with test cases that name a renamed step by its new name. */
export function withStepRenamedInTests(before: Process, after: Process, files: Files): Files {
  if (!isStepRenamed(before, after)) return files;
  const file = findFile(files, "tests", after.name);
  if (!file) return files;
  const text = files[file]!;
  const names = [...stepNamesIn(parseDocument(text).get("cases"))];
  const renamed = names
    .toSorted((one, other) => other.range![0] - one.range![0])
    .reduce((edited, { value, range }) => {
      const name = String(value);
      const isKept =
        findStep(after, name)?.keyPath.join() === findStep(before, name)?.keyPath.join();
      const next = isKept && findStep(before, name) ? name : nameAfter(before, after, name);
      if (!next || next === name) return edited;
      return edited.slice(0, range![0]) + stringify(next).trim() + edited.slice(range![1]);
    }, text);
  return renamed === text ? files : { ...files, [file]: renamed };
}

function* stepNamesIn(cases: unknown): Iterable<Scalar> {
  const itemsOf = (node: unknown) => (isSeq(node) ? node.items : []);
  const pairsOf = (node: unknown) => (isMap(node) ? node.items : []);
  for (const each of itemsOf(cases).filter(isMap)) {
    const keyed = [["answers"], ["answer_types"], ["last"], ["expect", "sent"]];
    const listed = ["effects", "dead_letters"].flatMap((key) =>
      itemsOf(each.getIn(["expect", key])),
    );
    yield* [
      ...keyed.flatMap((path) => pairsOf(each.getIn(path)).map(({ key }) => key)),
      ...pairsOf(each.get("crash")).map(({ value }) => value),
      ...listed.map((item) => (isMap(item) ? item.get("step", true) : item)),
    ].filter(isScalar);
  }
}

/** Return the parts of the sample data that must change in order to follow a renamed step. */
export function followRenamedStep(before: Process, after: Process, data: SampleData): SampleData {
  if (!isStepRenamed(before, after)) return {};
  const newName = (name: string) => nameAfter(before, after, name);
  const change: SampleData = {};
  for (const part of KEPT_BY_STEP) {
    const entries = Object.entries(data[part] ?? {});
    if (entries.every(([name]) => (newName(name) ?? name) === name)) continue;
    // An entry of a deleted step stays for Undo, unless the renamed step needs its name.
    const renamed: Fields = Object.fromEntries([
      ...entries.filter(([name]) => !newName(name)),
      ...entries.flatMap(([name, value]) => (newName(name) ? [[newName(name), value]] : [])),
    ]);
    change[part] = renamed;
  }
  return change;
}

/** Return whether a draft was renamed to the name of a deployed process that is not its own. */
export function hasTakenName(draft: Content, activeVersion: string): boolean {
  const { process, files, base_files = {}, base_version, sample_data } = draft;
  // Renaming a process leaves the name of its file as it was.
  const isOriginalName = `processes/${process}.yaml` in files;
  const isOwnVersion = [base_version, sample_data.requestedVersion].includes(activeVersion);
  return !isOriginalName && !isOwnVersion && !findFile(base_files, "processes", process);
}
