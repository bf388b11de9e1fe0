/** Derive new steps, and the paths that a step can gain, from the component specs. */

import { isFields, valueAt } from "@/process/document";
import type { Fields, KeyPath } from "@/process/document";
import type { Process, Slot, Step } from "@/process/model";
import { stepIds, uniqueId } from "@/process/stepEdits";
import { quoteName } from "../expressions/paths";
import type { Catalog, Component, ImportedOperations } from "../forms/components";
import { pagedList, pagingFields } from "../forms/paging";
import type { Vocabulary } from "./useVocabulary";

export function stepComponents(catalog: Catalog): Component[] {
  return catalog.items.filter(({ kind }) => kind === "step" || kind === "operation");
}

export function triggerComponents(catalog: Catalog): Component[] {
  return catalog.items.filter(({ kind }) => kind === "trigger");
}

/** Return whether a block's named paths have settings beside their steps, as a route's do. */
export function hasPathSettings({ fields, named_paths }: Component): boolean {
  const path = fields.properties?.[named_paths ?? ""]?.additionalProperties;
  return isFields(path) && path["x-kind"] !== "steps";
}

function namedList(component: Component, name: string): KeyPath {
  return [component.named_paths!, name, ...(hasPathSettings(component) ? ["steps"] : [])];
}

/** Return the list that holds a wrapped step, if the component is a block. */
export function mainList(component: Component): KeyPath | undefined {
  if (component.named_paths) return namedList(component, "first");
  const path = component.paths.find((name) => component.fields.required?.includes(name));
  return path ? [path] : undefined;
}

/** Return the list of a block that takes over each list of a step that it replaces. */
export function listsFor(step: Step, block: Component): KeyPath[] {
  if (block.named_paths) return step.lists.map(({ name }) => namedList(block, name));
  const lists: KeyPath[] = block.paths.map((name) => [name]);
  if (block.catch_path) lists.splice(1, 0, [block.catch_path, 0, "steps"]);
  // An export may list a shape's negative path first.
  const isReversed = /false|error/.test(step.lists[0]?.name ?? "") && step.lists.length <= 2;
  return isReversed ? lists.slice(0, 2).reverse() : lists;
}

/** Return the settings that suit most new uses. A file that omits them keeps its meaning. */
function startingSettings(component: Component): Fields {
  const { kind, type, fields } = component;
  // By default, a duplicate is dropped even though the first execution may still fail.
  if (type === "dedup") return { in_progress: "fail" };
  // By default, the row replaces the document, and a document without a row is dropped.
  if (type === "sql.lookup") return { output: { into: "row" } };
  // By default, only a single row joins the document. With `replace`, a call without one would drop the document.
  if (type === "sql.call") return { rows: "all", output: { into: "result" } };
  if (type === "odata.action") return { output: { into: "result" } };
  if (kind !== "trigger") return {};
  if (type === "schedule")
    return { cron: "0 2 * * *", zone: Intl.DateTimeFormat().resolvedOptions().timeZone };
  if (!fields.required?.includes("pattern") || !fields.required.includes("after")) return {};
  return { pattern: "*.csv", after: { completed: { move: "done/" }, failed: { move: "failed/" } } };
}

/** Return a component's type and starting settings, and its connection if only one fits. */
export function newSettings(component: Component, { connections }: Vocabulary): Fields {
  const all = connections.filter(({ connector }) => connector === component.connector);
  const own = all.filter(({ name, application = name }) =>
    component.type.startsWith(`${application}.`),
  );
  // An application's step must not send its records to another system by default.
  const isApplication = component.category === "imported" && component.group === "applications";
  const fitting = own.length || isApplication ? own : all;
  const isClear = fitting.length === 1 && component.fields.required?.includes("connection");
  return {
    type: component.type,
    ...(isClear && { connection: fitting[0]!.name }),
    ...startingSettings(component),
  };
}

/** Keeps the ID of a step with a long imported name valid. */
const TYPE_IN_ID_MAX = 56;

/**
 * Read an imported operation's required inputs from the document, and output its result.
 * A profile's write keeps the document, and the user chooses the fields of its `match`.
 */
export function importedDefaults(
  component: Component | ImportedOperations["items"][number],
  schemas: Catalog["schemas"],
): Fields {
  if (!("inputs" in component)) return {};
  const { fields, inputs, effect, output, is_profile: isProfile } = component;
  const isConfirmed = !!fields.properties?.paginate?.default;
  const list = effect === "pure" && !isConfirmed ? pagedList(component, schemas) : undefined;
  // Without a sign of paging, the list may be a part of one record, such as an order's lines.
  const step = list && list.paging.by !== "link" ? pagingFields(list) : {};
  const isPreset = (name: string) => name in inputs && !(isProfile && name === "match");
  for (const name of fields.required?.filter(isPreset) ?? [])
    step[name] =
      name === step.paginate_parameter ? (step.paginate_first ?? "") : `\${${quoteName(name)}}`;
  if (!isProfile && effect !== "pure" && Object.keys(output).length) step.output = "replace";
  return step;
}

export function newStep(component: Component, process: Process, vocabulary: Vocabulary): Fields {
  const words = component.type.replace(/([a-z])([A-Z])/g, "$1-$2");
  const id = uniqueId(words.slice(0, TYPE_IN_ID_MAX), stepIds(process));
  const step: Fields = {
    id,
    ...newSettings(component, vocabulary),
    ...importedDefaults(component, vocabulary.catalog.schemas),
  };
  for (const name of component.paths)
    if (component.fields.required?.includes(name)) step[name] = [];
  if (component.catch_path) step[component.catch_path] = [{ steps: [] }];
  if (component.named_paths) {
    step[component.named_paths] = hasPathSettings(component)
      ? { first: { steps: [] } }
      : { first: [], second: [] };
  }
  return step;
}

/** Return the first slot of each list that a step could have but that the diagram does not show. */
export function newPaths(step: Step, component: Component): { label: string; slot: Slot }[] {
  const { paths, named_paths: named, catch_path: catches, common_fields: common } = component;
  const offers: [string, KeyPath][] = [];
  if (named) {
    const names = new Set(Object.keys(valueAt(step.data, [named]) ?? {}));
    offers.push(["Add a path", namedList(component, uniqueId("path", names))]);
  }
  if (catches) {
    const count = step.lists.filter(({ field }) => field === catches).length;
    offers.push(["Add a catch", [catches, count, "steps"]]);
  }
  const effects = component.kind === "operation" && component.effect !== "pure";
  const optional = [
    ...paths,
    ...(effects ? ["verify", "undo"].filter((name) => common.includes(name)) : []),
  ];
  for (const name of optional.filter((each) => !step.lists.some(({ field }) => field === each))) {
    offers.push([`Add ${name} steps`, name === "verify" ? [name, "steps"] : [name]]);
  }
  return offers.map(([label, at]) => {
    const field = String(at[0]);
    const keyPath = [...step.keyPath, ...at];
    const list = { field, name: field, keyPath, steps: [], settings: {}, owner: step };
    return { label, slot: { list, index: 0 } };
  });
}

export function describeSlot({ list, index }: Slot): string {
  const previous = list.steps[index - 1];
  if (previous) return `after ${previous.id}`;
  return list.owner ? `at the start of ${list.name} in ${list.owner.id}` : "at the start";
}
