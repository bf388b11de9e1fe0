/** Find and change the files of a draft, which are laid over those of its environment. */

import { isFields, parseYaml, valueAt } from "@/process/document";
import type { Fields, KeyPath } from "@/process/document";
import { setValue } from "@/process/edit";

export type Files = Readonly<Record<string, string>>;

export const NAME = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;
export const NAME_RULE = "Use up to 63 lower-case letters and digits, with hyphens between them.";

export function pathsIn(files: Files, folder: string): string[] {
  return Object.keys(files).filter((path) => path.startsWith(`${folder}/`));
}

/** Return the map at a key path of a YAML file, or an empty one. */
export function fieldsAt(text: string | undefined, path: KeyPath = []): Fields {
  const value = valueAt(parseYaml(text ?? "").data, path);
  return isFields(value) ? value : {};
}

/** Return the path of the file in `folder` that belongs to a process. */
export function findFile(files: Files, folder: "processes" | "tests", process: string) {
  return pathsIn(files, folder).find((path) => fieldsAt(files[path]).process === process);
}

export function environmentPath(environment: string): string {
  return `environments/${environment}.yaml`;
}

export function emptyEnvironment(environment: string): string {
  return setValue("", ["environment"], environment);
}

export function without(files: Files, path: string): Files {
  return Object.fromEntries(Object.entries(files).filter(([each]) => each !== path));
}

/** Return the environment's files with the draft's over them, as deploying the draft leaves them. */
export function overlay(deployed: Files, draft: Files, environment: string): Files {
  const path = environmentPath(environment);
  let text = deployed[path] ?? emptyEnvironment(environment);
  for (const section of Object.keys(fieldsAt(draft[path]))) {
    for (const [name, value] of Object.entries(fieldsAt(draft[path], [section]))) {
      text = setValue(text, [section, name], value);
    }
  }
  return { ...deployed, ...draft, [path]: text };
}
