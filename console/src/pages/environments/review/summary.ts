/** Describe the diff of a file in plain sentences. */

import { TYPE_LABELS } from "@/designer/columns/createdColumns";
import { targetTable } from "@/designer/columns/tables";
import { choiceLabel } from "@/designer/forms/choiceLabels";
import { fieldLabel, nestedLabel } from "@/designer/forms/labels";
import { isFields, parseYaml } from "@/process/document";
import type { Fields } from "@/process/document";
import { withValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import type { Process, Step } from "@/process/model";
import type { DiffFile } from "@/ui/diff";
import { plural } from "@/ui/format";

const VALUE_LENGTH_MAX = 120;
const NOUNS: Record<string, string> = {
  processes: "Process",
  connections: "Connection",
  tables: "Lookup table",
  schemas: "Schema",
  environments: "Settings of",
};
/** The settings whose keys belong to the language. Other keys are the user's own names. */
const STRUCTURED = ["retry", "concurrency", "placement", "deadline", "verify", "rate", "breaker"];

export interface FileSummary {
  title: string;
  changes: string[];
  /** Whether the sentences only count lines, so that a reviewer must read the diff. */
  needsDiff?: boolean;
}

/** Return the text after a diff, or undefined if the diff does not belong to `before`. */
function applyDiff({ lines }: DiffFile, before: string): string | undefined {
  const old = before.split(/\r?\n/);
  const result: string[] = [];
  let next = 0;
  for (const line of lines) {
    const text = line.text.replace(/\r$/, "");
    if (line.kind === "gap" && text) return undefined;
    if (line.before) {
      if (old[line.before - 1] !== text) return undefined;
      while (next < line.before - 1) result.push(old[next++]!);
      next++;
    }
    if (line.after) result.push(text);
  }
  return [...result, ...old.slice(next)].join("\n");
}

function settingChanges(label: string, path: string[], before: unknown, after: unknown): string[] {
  if (JSON.stringify(before) === JSON.stringify(after)) return [];
  const [old = {}, now = {}] = [before, after];
  if (isFields(old) && isFields(now)) {
    const name = (key: string) => (STRUCTURED.includes(path.at(-1)!) ? nestedLabel(key) : key);
    const changes = Object.keys({ ...old, ...now }).flatMap((key) =>
      settingChanges(`${label} › ${name(key)}`, [...path, key], old[key], now[key]),
    );
    if (changes.length) return changes;
  }
  const isOwn = path.length === 1 || STRUCTURED.includes(path[0]!);
  const [from = "", to = ""] = [before, after].map((value) =>
    typeof value === "string" || typeof value === "boolean"
      ? (isOwn && choiceLabel(path.at(-1)!, String(value))) || String(value)
      : Array.isArray(value) && value.every((each) => typeof each === "string")
        ? value.join(", ")
        : JSON.stringify(value),
  );
  if (after === undefined) return [`“${label}” is removed.`];
  if (from === to || Math.max(from.length, to.length) > VALUE_LENGTH_MAX)
    return [`“${label}” changes.`];
  return [
    before === undefined
      ? `“${label}” is set to “${to}”.`
      : `“${label}” changes from “${from}” to “${to}”.`,
  ];
}

function fieldChanges(kind: string, before: unknown, after: unknown, prefix = ""): string[] {
  const [old, now] = [isFields(before) ? before : {}, isFields(after) ? after : {}];
  const component = { kind, type: String(now.type ?? kind) };
  return Object.keys({ ...old, ...now }).flatMap((key) =>
    settingChanges(fieldLabel(component, key), [key], old[key], now[key]).map(
      (change) => prefix + change,
    ),
  );
}

function ownSettings({ data, lists, keyPath }: Step): Fields {
  return lists.reduce(
    (rest, list) => withValue(rest, list.keyPath.slice(keyPath.length), "steps") as Fields,
    data,
  );
}

/** Identify a step's position among the steps that `other` has too. */
function position({ list, path }: Step, other: Process): string {
  const kept = list.steps.filter((each) => other.byPath.has(each.path));
  const branch = list.keyPath.slice(list.owner?.keyPath.length);
  return [...branch, kept.findIndex((each) => each.path === path)].join();
}

/** Announce the tables that the steps create, unless the earlier version created the same. */
function createdTables(before: Process | undefined, after: Process): string[] {
  const sentences = (process?: Process) =>
    (process?.steps ?? [])
      .filter(({ data }) => targetTable(data) && data.create)
      .map(({ data: { table, connection, column_types: types } }) => {
        const columns = Object.entries(isFields(types) ? types : {}).map(
          ([name, type]) => `${name} (${TYPE_LABELS[String(type)]?.toLowerCase() ?? String(type)})`,
        );
        const typing = columns.length
          ? `the columns ${columns.join(", ")}`
          : "column types that its first rows decide";
        return `The table ${String(table)} in ${String(connection)} is created if it is missing, with ${typing}.`;
      });
  const earlier = sentences(before);
  return [...new Set(sentences(after))].filter((sentence) => !earlier.includes(sentence));
}

function processChanges(before: Process, after: Process): string[] {
  const name = (step: Step) => `Step ${step.path}`;
  const general = ({ data }: Process) => ({ ...data, steps: null, trigger: null, options: null });
  return [
    ...fieldChanges("trigger", before.trigger, after.trigger, "Trigger: "),
    ...after.steps.flatMap((step) => {
      const old = before.byPath.get(step.path);
      if (!old) return `${name(step)} (${step.type}) is added.`;
      const changes = fieldChanges("step", ownSettings(old), ownSettings(step), `${name(step)}: `);
      return position(old, after) === position(step, before)
        ? changes
        : [`${name(step)} is moved.`, ...changes];
    }),
    ...before.steps
      .filter(({ path }) => !after.byPath.has(path))
      .map((step) => `${name(step)} (${step.type}) is removed.`),
    ...createdTables(before, after),
    ...fieldChanges("options", before.data.options, after.data.options),
    ...fieldChanges("file", general(before), general(after)),
  ];
}

/** Summarize one file of a diff. `copies` are the known texts of that file before the change. */
export function summarize(file: DiffFile, copies: readonly string[]): FileSummary {
  const [, folder = "", stem] = /^(\w+)\/(.+)\.\w+$/.exec(file.name) ?? [];
  const title = NOUNS[folder] ? `${NOUNS[folder]} ${stem}` : file.name;
  const count = (kind: string) => file.lines.filter((line) => line.kind === kind).length;
  const counted = {
    title,
    changes: [`${plural(count("added"), "line")} added, ${count("removed")} removed.`],
    needsDiff: true,
  };
  if (file.name === "new-grants") {
    const changes = file.lines.filter(({ kind }) => kind === "added").map(({ text }) => text);
    return { title: "Newly reachable after the approval", changes };
  }
  if (folder === "environments" || !file.lines.length) return counted;
  if (count("removed") === file.lines.length) return { title, changes: ["Removed."] };
  if (count("added") === file.lines.length) {
    const process = parseProcess(folder === "processes" ? applyDiff(file, "")! : "");
    const { steps } = process;
    const names = steps.map(({ id, type }) => `${id} (${type})`).join(", ");
    return {
      title,
      changes: [
        names ? `New, with ${plural(steps.length, "step")}: ${names}.` : "New.",
        ...createdTables(undefined, process),
      ],
    };
  }
  if (folder !== "processes" && folder !== "connections") return counted;
  for (const before of copies) {
    const after = applyDiff(file, before);
    if (after === undefined || parseYaml(before).error || parseYaml(after).error) continue;
    const changes =
      folder === "processes"
        ? processChanges(parseProcess(before), parseProcess(after))
        : fieldChanges("connection", parseYaml(before).data, parseYaml(after).data);
    if (changes.length) return { title, changes };
  }
  return counted;
}
