/** Set and delete values in a YAML file, leaving the rest of its text as it is. */

import { isFields, valueAt } from "./document";
import type { Fields, KeyPath } from "./document";
import { editableData, splice } from "./splice";

export type { KeyPath } from "./document";
export { EditError } from "./splice";

const NESTED = new Set(
  "steps then else paths default catch finally rejected verify undo".split(" "),
);

/** Add a field. Settings go before nested steps, where they are easy to find. */
function withNewField(fields: Fields, key: string, value: unknown): Fields {
  const entries = Object.entries(fields);
  const holdsSteps = ([name, each]: [string, unknown]) =>
    typeof each === "object" && (NESTED.has(name) || (name === "body" && Array.isArray(each)));
  const isSetting = ("type" in fields || "steps" in fields) && !NESTED.has(key);
  const index = isSetting ? entries.findIndex(holdsSteps) : -1;
  return Object.fromEntries(entries.toSpliced(index < 0 ? entries.length : index, 0, [key, value]));
}

/** Return a copy of `data` with a value set, or deleted if it is undefined. */
export function withValue(data: unknown, [key, ...rest]: KeyPath, value: unknown): unknown {
  if (key === undefined) return value;
  const old = valueAt(data, [key]);
  if (old === undefined && value === undefined) return data;
  const child = withValue(old, rest, value);
  if (typeof key === "number" && !isFields(data)) {
    const items: unknown[] = Array.isArray(data) ? data : [];
    return child === undefined ? items.toSpliced(key, 1) : items.toSpliced(key, 1, child);
  }
  const fields = isFields(data) ? data : {};
  if (old === undefined) return withNewField(fields, String(key), child);
  return Object.fromEntries(
    Object.entries({ ...fields, [key]: child }).filter(([, each]) => each !== undefined),
  );
}

/**
 * Set the value at a key path, creating missing parents. `undefined` deletes the value.
 *
 * A map or list is compared with the old one, and only the entries that differ are rewritten.
 * Throws `EditError` if the text is not valid YAML.
 */
export function setValue(text: string, path: KeyPath, value: unknown): string {
  const plain: unknown = value === undefined ? value : JSON.parse(JSON.stringify(value));
  return splice(text, withValue(editableData(text), path, plain) as Fields);
}

export function deleteValue(text: string, path: KeyPath): string {
  return setValue(text, path, undefined);
}
