/** Flatten a tree of fields into the rows that are visible. */

import { pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import type { Shape } from "../samples/shape";
import { ancestors } from "./edits";

export const ROW_HEIGHT = 30;

export interface Row<Field extends Shape = Shape> {
  key: string;
  path: Path;
  field: Field;
  /** Undefined for a field without children. */
  isExpanded?: boolean;
}

/** A search shows the matching fields with their ancestors and their contents. */
export function visibleRows<Field extends Shape & { children: readonly Field[] }>(
  root: Field,
  collapsed: ReadonlySet<string>,
  search: string,
): Row<Field>[] {
  function visit(field: Field, path: Path, wanted: string): Row<Field>[] {
    const key = pathKey(path);
    const matches = path.join(".").toLowerCase().includes(wanted);
    const isExpanded = !matches || !collapsed.has(key);
    const children: readonly Field[] = isExpanded ? field.children : [];
    const below = children.flatMap((child) => visit(child, [...path, child.name], wanted));
    if (!matches && !below.length) return [];
    return [
      { key, path, field, isExpanded: field.children.length ? isExpanded : undefined },
      ...below,
    ];
  }
  return visit(root, [], search.trim().toLowerCase());
}

/** Return a function that finds the row of a field, or that of the collapsed field around it. */
export function rowFinder(rows: readonly Row[]): (path: Path) => number | undefined {
  const indexes = new Map(rows.map(({ key }, index) => [key, index]));
  return (path) =>
    indexes.get(pathKey(path)) ??
    ancestors(path)
      .map((outer) => indexes.get(pathKey(outer)))
      .find((index) => index !== undefined && rows[index]!.isExpanded === false);
}

export function nameOf(path: Path, root: string): string {
  return path.join(".") || root;
}
