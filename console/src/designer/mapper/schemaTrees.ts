/** Expand a schema into a tree of fields, although its types may be recursive. */

import { pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import type { Shape, ValueType } from "../samples/shape";
import type { ShapeNode as Node, ShapeView } from "../schemas/shapeView";

const EXPANDED_MAX = 6_000;

function innermost(node: Node): Node {
  return node.items ? innermost(node.items) : node;
}

function typeOf({ kind, type }: Node): ValueType {
  if (kind === "object") return "object";
  if (kind !== "scalar" || !type || /^(scalar|any|json)/.test(type)) return "any";
  if (type === "boolean") return "boolean";
  return /^(integer|decimal|float)/.test(type) ? "number" : "string";
}

/**
 * Return the outer levels of a schema. An object that is too deep, or inside its own type, has
 * `isCut` instead of children, unless its path's key is in `opened`.
 */
export function treeOf(view: ShapeView, opened: ReadonlySet<string>): Shape {
  const pending: { field: Shape; object: number; path: Path; around: number[] }[] = [];
  function describe(node: Node, path: Path, around: number[]): Shape {
    const item = innermost(node);
    const field: Shape = {
      name: node.name,
      type: typeOf(item),
      isList: item !== node,
      children: [],
      isRequired: node.required,
      description: node.description || undefined,
      isDate: item.type === "date",
      isInteger: item.type?.startsWith("integer") || undefined,
    };
    if (item.object != null) pending.push({ field, object: item.object, path, around });
    return field;
  }
  const root = describe(view.root, [], []);
  let count = 0;
  for (const { field, object, path, around } of pending) {
    const nodes = view.objects[object]!;
    const isAutomatic = count < EXPANDED_MAX && !around.includes(object);
    field.isCut = !isAutomatic && nodes.length > 0 && !opened.has(pathKey(path));
    if (field.isCut) continue;
    const inside = [...around, object];
    field.children = nodes.map((node) => describe(node, [...path, node.name], inside));
    count += isAutomatic ? nodes.length : 0;
  }
  return root;
}
