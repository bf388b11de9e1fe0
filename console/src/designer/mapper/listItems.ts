/** Take one item of a source list, and find what flattening the list would lose. */

import { WrittenNumber } from "@/api/json";
import type { Fields } from "@/process/document";
import { findReferences, pathKey, quoteName, startsWith, writePath } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import { findField, isRecord, updateField } from "../samples/shape";
import type { Shape } from "../samples/shape";
import { findLinks } from "./edits";
import { contextAt, openLists, readFrom } from "./iteration";
import type { Link } from "./iteration";
import type { Target } from "./mapping";
import { canonical, overlap } from "./names";

const CHOICES_MAX = 100;

/** The item of `list` whose `field` has this value. */
export interface ItemChoice {
  list: Path;
  field: string;
  value: string | number;
}

/** Return the items of each occurrence of a list. A missing list has none. */
function listsAt(value: unknown, [name, ...rest]: Path): unknown[][] {
  if (name === undefined) return [value == null ? [] : [value].flat()];
  return [value].flat().flatMap((each) => listsAt(isRecord(each) ? each[name] : undefined, rest));
}

/** Return the distinct values of a field, if it tells the items of every list apart. */
function identifyingValues(lists: readonly unknown[][], field: string): ItemChoice["value"][] {
  const values = lists.map((items) => items.map((item) => isRecord(item) && item[field]));
  const isKey = (each: unknown): each is string | number =>
    typeof each === "number" ||
    each instanceof WrittenNumber ||
    (typeof each === "string" && each !== "");
  const identifies = values.every((own) => own.every(isKey) && new Set(own).size === own.length);
  const distinct = [...new Set(values.flat().filter(isKey))];
  // A value that no other document has, such as a line's own ID, would select nothing later.
  const recurs = lists.length === 1 || distinct.length < values.flat().length;
  return identifies && recurs ? distinct : [];
}

/** Return the items that a link from a list could mean, the most probable first. */
export function itemChoices(
  sources: Shape,
  root: Target,
  link: Link,
  samples: readonly unknown[],
): ItemChoice[] {
  const [list, inner] = openLists(sources, root, link);
  if (!list?.length || inner) return [];
  const lists = samples.flatMap((each) => listsAt(each, list)).filter(({ length }) => length);
  const wanted = canonical(link.target.at(-1) ?? "");
  const rank = ({ value }: ItemChoice) =>
    typeof value === "string" ? overlap(canonical(value), wanted) : -1;
  return findField(sources, list)!
    .children.filter(({ name }) => name !== link.source[list.length])
    .flatMap(({ name: field }) =>
      identifyingValues(lists, field).map((value) => ({ list, field, value })),
    )
    .sort((a, b) => rank(b) - rank(a))
    .slice(0, CHOICES_MAX);
}

/** Make a target field read the chosen item wherever it reads all items of the list. */
export function takeItem(sources: Shape, root: Target, target: Path, choice: ItemChoice): Target {
  const { list, field, value } = choice;
  const context = contextAt(root, target);
  const item = `${readFrom(sources, list, context)}[${quoteName(field)}=${JSON.stringify(value)}]`;
  const rewrite = (expression: string) =>
    findReferences(expression, context).reduceRight((text, { head }) => {
      if (!head || !startsWith(head.path, list)) return text;
      const inside = pathKey(head.path) === pathKey(list) ? [] : head.path.slice(list.length);
      const read = inside.length ? `${item}.${writePath(inside)}` : item;
      return text.slice(0, head.from) + read + text.slice(head.to);
    }, expression);
  return updateField(root, target, (each) => ({ ...each, expression: rewrite(each.expression) }));
}

/** Return the expressions in a template, or in a map of templates. */
function templateExpressions(template: unknown): string[] {
  if (isRecord(template)) return Object.values(template).flatMap(templateExpressions);
  return [...String(template).matchAll(/\$\{([^}]*)\}/g)].map(([, inner]) => inner!);
}

/** Return the expressions by which a step finds the record that it overwrites. */
function keyExpressions(step: Fields): string[] {
  const { type, match, values, method, path } = step;
  if (type === "http.request" && (method === "PUT" || method === "PATCH"))
    return templateExpressions(path);
  if (type === "odata.update") return templateExpressions(step.key);
  // A profile names the update of a record type `PROFILE.RECORD.update`.
  if (/^[^.]+\.[^.]+\.update$/.test(String(type)))
    return [step.parent, step.record_id].flatMap(templateExpressions);
  if (type !== "sql.upsert" || typeof values === "string") return [];
  const columns = [match].flat().filter((each) => typeof each === "string");
  return columns.map((name) => (isRecord(values) ? String(values[name]) : quoteName(name)));
}

/** Return the key of the next write, if all items of a flattened list have the same one. */
export function sharedKey(root: Target, consumer: Fields | undefined): string[] | undefined {
  const { flatten } = root;
  if (!flatten || !consumer) return undefined;
  const keys = keyExpressions(consumer)
    .flatMap((expression) => findReferences(expression))
    .flatMap(({ path }) => path.slice(0, 1));
  const fromItems = findLinks(root)
    .filter(({ source }) => startsWith(source, flatten))
    .map(({ target }) => target[0]?.toLowerCase());
  // An expression for the whole output may put the item into any field.
  const differs = fromItems.some(
    (name) => name === undefined || keys.some((key) => key.toLowerCase() === name),
  );
  return keys.length && !differs ? keys : undefined;
}

/** Return how many of the samples give no row when a list is flattened. */
export function countDropped(samples: readonly unknown[], flatten: Path): number {
  return samples.filter((each) => listsAt(each, flatten).every(({ length }) => !length)).length;
}
