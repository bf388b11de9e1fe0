/** Match the items of a nested list, such as an order's lines, with the columns of a table. */

import type { Fields } from "@/process/document";
import { writePath } from "../../expressions/paths";
import { listFields } from "../../samples/shape";
import type { Shape } from "../../samples/shape";
import type { Column } from "../database";
import { matchByName } from "./columns";

const SPLIT_WRITES = ["sql.insert", "sql.upsert"];
const namesIn = (shape: Shape) => shape.children.map(({ name }) => name);

/** Return the outermost lists of objects in a document, each with its expression. */
export function nestedLists(document: Shape) {
  const lists = listFields(document).filter(({ field, path }) => path.length && field.isList);
  const isInside = (path: readonly string[]) =>
    lists.some(
      (outer) => outer.path.length < path.length && outer.path.every((n, i) => n === path[i]),
    );
  return lists
    .filter(({ field, path }) => field.children.length && !isInside(path))
    .map(({ field, path }) => ({ items: field, path: writePath(path) }));
}

/** Return the list whose items fill columns that the document cannot, with a step's `values`. */
export function matchNestedList(step: Fields, document: Shape, columns: readonly Column[]) {
  if (!SPLIT_WRITES.includes(String(step.type)) || typeof step.values === "string")
    return undefined;
  const names = columns.filter(({ generated }) => !generated).map(({ name }) => name);
  const ofParent = matchByName(names, namesIn(document));
  const matches = nestedLists(document).map(({ items, path }) => {
    const own = matchByName(names, namesIn(items));
    // An order's `id` or `total` is not that of its line, so only a required column takes one.
    const inherited = columns
      .filter(({ name, required }) => required && name in ofParent && !(name in own))
      .map(({ name }) => [name, `$parent.${ofParent[name]}`]);
    const values: Record<string, string> = { ...Object.fromEntries(inherited), ...own };
    return { path, values, gained: Object.keys(own).filter((name) => !(name in ofParent)).length };
  });
  return matches.filter(({ gained }) => gained).toSorted((a, b) => b.gained - a.gained)[0];
}
