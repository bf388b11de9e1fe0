/** Handle the renaming of a draft's steps and of its process. */

import type { Fields } from "@/process/document";
import type { Process } from "@/process/model";
import type { Content } from "./draft/autosave";
import { findFile } from "./files";
import { findStep, pinName } from "./run/outcome";
import type { SampleData } from "./sampleData";

const KEPT_BY_STEP = ["answers", "answer_types", "mapper_targets"] as const;

/** Return whether one step has another ID. A move changes the IDs at two positions or more. */
function isStepRenamed(before: Process, after: Process): boolean {
  const outline = ({ steps }: Process) => steps.map(({ keyPath, type }) => [keyPath, type]).join();
  if (outline(before) !== outline(after)) return false;
  return before.steps.filter(({ id }, index) => id !== after.steps[index]!.id).length === 1;
}

/** Return the parts of the sample data that must change in order to follow a renamed step. */
export function followRenamedStep(before: Process, after: Process, data: SampleData): SampleData {
  if (!isStepRenamed(before, after)) return {};
  function newName(name: string): string | undefined {
    const step = findStep(before, name);
    if (step) return pinName(after, after.steps[before.steps.indexOf(step)]!.path);
    const index = before.steps.findIndex(
      ({ type, path }) => type === "call" && name.startsWith(`${path}/`),
    );
    if (index < 0) return undefined;
    return after.steps[index]!.path + name.slice(before.steps[index]!.path.length);
  }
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
