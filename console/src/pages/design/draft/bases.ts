/** Track what each file and setting of a draft was copied from. The server deploys the difference. */

import { isFields } from "@/process/document";
import { setValue } from "@/process/edit";
import { emptyEnvironment, environmentPath, fieldsAt } from "../files";
import type { Files } from "../files";

interface Copies {
  files: Files;
  base_files?: Files;
}

const isTest = (path: string) => path.startsWith("tests/");

/** Return the base once a draft has the files `next`, whose new parts come from `deployed`. */
export function baseAfterEdit(
  draft: Copies,
  next: Files,
  deployed: Files,
  environment: string,
): Files {
  const settings = environmentPath(environment);
  const isCopied = (path: string) => path in next && !(path in draft.files) && path !== settings;
  // A deleted test keeps its base, so that deploying deletes it too.
  const base = Object.fromEntries([
    ...Object.entries(draft.base_files ?? {}).filter(([path]) => path in next || isTest(path)),
    ...Object.entries(deployed).filter(([path]) => isCopied(path)),
  ]);
  if (next[settings] === draft.files[settings]) return base;
  for (const section of Object.keys(fieldsAt(next[settings]))) {
    const entries = (files: Files) => fieldsAt(files[settings], [section]);
    for (const name of Object.keys(entries(next))) {
      if (name in entries(draft.files)) continue;
      const value = entries(deployed)[name];
      if (value === undefined && !(name in entries(base))) continue;
      base[settings] = setValue(
        base[settings] ?? emptyEnvironment(environment),
        [section, name],
        value,
      );
    }
  }
  return base;
}

/** Return the base after deploying. A file that the version does not use is still an open change. */
export function baseAfterDeploying(draft: Copies, versionPaths: readonly string[]): Files {
  const isDeployed = (path: string) =>
    versionPaths.includes(path) || isTest(path) || path.startsWith("environments/");
  return Object.fromEntries([
    ...Object.entries(draft.base_files ?? {}).filter(([path]) => !isDeployed(path)),
    ...Object.entries(draft.files).filter(([path]) => isDeployed(path)),
  ]);
}

function canonical(value: unknown): string | undefined {
  return JSON.stringify(value, (_, item: unknown) =>
    isFields(item)
      ? Object.fromEntries(Object.entries(item).sort(([a], [b]) => a.localeCompare(b)))
      : item,
  );
}

/** Update the addresses that the draft has not changed, so that its real calls use current ones. */
export function withCurrentAddresses(draft: Copies, deployed: Files, environment: string): Copies {
  const path = environmentPath(environment);
  const addresses = (files?: Files) => fieldsAt(files?.[path], ["connections"]);
  const [own, current] = [addresses(draft.files), addresses(deployed)];
  let result = draft;
  for (const [name, address] of Object.entries(addresses(draft.base_files))) {
    const base = canonical(address);
    if (canonical(own[name]) !== base || canonical(current[name] ?? address) === base) continue;
    const update = (files: Files = {}) => ({
      ...files,
      [path]: setValue(files[path]!, ["connections", name], current[name]),
    });
    result = { files: update(result.files), base_files: update(result.base_files) };
  }
  return result;
}
