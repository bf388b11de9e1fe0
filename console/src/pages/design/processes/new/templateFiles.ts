/** Turn a template's repository folder into the files of a new draft. */

import { startsWith, writePath } from "@/designer/expressions/paths";
import { listFields, shapeOfSamples } from "@/designer/samples/shape";
import type { Shape } from "@/designer/samples/shape";
import { setValue } from "@/process/edit";
import { environmentPath, fieldsAt, findFile } from "../../files";
import type { Files } from "../../files";
import { listCases } from "../../testCases";

const SOURCES = import.meta.glob<string>("/src/templates/*/*/*", {
  eager: true,
  query: "?raw",
  import: "default",
});

/** Leaves room for suffixes such as `-countries` in a name of 63 characters. */
const PREFIX_LENGTH_MAX = 50;
const BLANK = "molecule: 2\nprocess: blank\nowner: me\ntrigger: {type: manual}\nsteps: []\n";

export interface Subject {
  environment: string;
  process: string;
  owner: string;
}

export function processPath(process: string): string {
  return `processes/${process}.yaml`;
}

/** Return the start of the names of a process's connections and tables. */
export function prefixOf(process: string): string {
  return process.slice(0, PREFIX_LENGTH_MAX).replace(/-+$/, "");
}

function folderOf(id: string): Files {
  const prefix = `/src/templates/${id}/`;
  const own = Object.entries(SOURCES).filter(([path]) => path.startsWith(prefix));
  return Object.fromEntries(own.map(([path, text]) => [path.slice(prefix.length), text]));
}

/**
 * Return the files of a template or, without an `id`, of a blank process.
 *
 * Connections and tables are named after the process, so that none is replaced.
 */
export function templateFiles(id: string | undefined, subject: Subject): Files {
  const { environment, process, owner } = subject;
  const prefix = prefixOf(process);
  const name = new RegExp(`${id}(-?)`, "g");
  const rename = (text: string) => text.replace(name, (_, dash) => (dash ? `${prefix}-` : process));
  const sources = id ? folderOf(id) : { [processPath(process)]: BLANK };
  const entries = Object.entries(sources).map(([path, source]) => {
    const [target, text] = id ? [rename(path), rename(source)] : [path, source];
    if (path.startsWith("environments/")) {
      return [environmentPath(environment), setValue(text, ["environment"], environment)];
    }
    if (!/^(processes|tests)\//.test(path)) return [target, text];
    const named = setValue(text, ["process"], process);
    return [target, path.startsWith("tests/") ? named : setValue(named, ["owner"], owner)];
  });
  return Object.fromEntries(entries);
}

/** Return the fields below a shape that are not inside one of its lists. */
export function ownFields(shape: Shape) {
  const fields = listFields(shape).slice(1);
  const lists = fields.filter(({ field }) => field.isList).map(({ path }) => path);
  return fields.filter(({ path }) => !lists.some((list) => startsWith(path.slice(0, -1), list)));
}

export interface BusinessKey {
  name: string;
  expression: string;
}

/** Return the business key for the field at a path, such as `order.number`. */
export function keyOfField(path: readonly string[]): BusinessKey {
  return { name: path.join("_").replace(/\W+/g, "_"), expression: writePath(path) };
}

/** Return a template's own business key, followed by the other fields of its sample input. */
export function businessKeys(id: string): BusinessKey[] {
  const files = folderOf(id);
  const track = fieldsAt(files[findFile(files, "processes", id) ?? ""], ["options", "track"]);
  const own = Object.entries(track).map(([name, value]) => ({ name, expression: String(value) }));
  const input = listCases(files)[0]?.fields.input;
  const others = ownFields(shapeOfSamples(Array.isArray(input) ? input : []))
    .filter(({ field }) => !field.isList && ["string", "number"].includes(field.type))
    .map(({ path }) => keyOfField(path))
    .filter(({ expression }) => !own.some((key) => key.expression === expression));
  return [...own, ...others];
}

export function withBusinessKey(files: Files, process: string, key?: BusinessKey): Files {
  const path = processPath(process);
  const others = Object.entries(fieldsAt(files[path], ["options"])).filter(
    ([name]) => name !== "track",
  );
  const options = [...others, ...(key ? [["track", { [key.name]: key.expression }]] : [])];
  const value = options.length ? Object.fromEntries(options) : undefined;
  return { ...files, [path]: setValue(files[path] ?? "", ["options"], value) };
}
