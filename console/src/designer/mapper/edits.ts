/** Change a mapping, and work out which source fields feed which target fields. */

import { findReferences, pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import { findField, updateField } from "../samples/shape";
import type { Shape } from "../samples/shape";
import {
  ancestors,
  contextAt,
  iterate,
  iterateLists,
  listsAround,
  openLists,
  readFrom,
  sourceOf,
} from "./iteration";
import type { Link } from "./iteration";
import { forEach, hasWholeValue, isMapped, newTarget, SINGLE, writeExpression } from "./mapping";
import type { Target } from "./mapping";
import { asIsoDate } from "./recipes/recipe";
import { TEXT, textOf } from "./xml";

export function removeField(root: Target, path: Path): Target {
  return updateField(root, path.slice(0, -1), (parent) => {
    const children = parent.children.filter((child) => child.name !== path.at(-1));
    return { ...parent, children, expression: children.length ? parent.expression : "" };
  });
}

export function clearField(field: Target): Target {
  const enforced = field.enforced === SINGLE ? undefined : field.enforced;
  return { ...field, expression: "", enforced, children: field.children.map(clearField) };
}

/** Add a field under a name that its siblings do not use, and return the tree and its path. */
export function addField(root: Target, parent: Path, field: Target): [Target, Path] {
  const taken = new Set(findField(root, parent)?.children.map((child) => child.name));
  let name = field.name;
  for (let number = 2; taken.has(name); number++) name = `${field.name}_${number}`;
  const tree = updateField<Target>(root, parent, (each) => ({
    ...each,
    type: "object",
    expression: hasWholeValue(each) ? "" : each.expression,
    children: [...each.children, { ...field, name }],
  }));
  return [tree, [...parent, name]];
}

/**
 * Add the fields of a typed list such as `id, customer.name, lines[].sku`, and return the tree and
 * their paths. A field that exists stays as it is.
 */
export function addNamedFields(original: Target, text: string): [Target, Path[]] {
  let root = original;
  const paths: Path[] = [];
  for (const entry of text.split(/[,;\t\n]/)) {
    let path: Path = [];
    // The dot of a name such as `No.` or `Art. number` does not start a nested field.
    for (const part of entry.trim().split(/\.(?=\S)/)) {
      const name = part.replace(/\[\]$/, "").trim();
      const parent = findField(root, path)!;
      if (!name || (path.length && hasWholeValue(parent))) continue;
      if (!findField(parent, [name])) {
        [root] = addField(root, path, newTarget(name, { isList: part.endsWith("[]") }));
      }
      path = [...path, name];
    }
    if (path.length) paths.push(path);
  }
  return [root, paths];
}

/** Return an expression for a field's values, which can be evaluated against the document. */
export function expressionAt(root: Target, path: Path): string {
  const field = findField(root, path);
  if (!field || !isMapped(field)) return "";
  return ancestors(path).reduceRight((inner, outer) => {
    const source = findField(root, outer)!.expression;
    return source.trim() ? forEach(source, `(${inner})`) : inner;
  }, writeExpression(field));
}

export function findLinks(root: Target): Link[] {
  const links: Link[] = [];
  function visit({ expression, children }: Target, target: Path, context?: Path): void {
    const references = findReferences(expression, context);
    const sources = new Map(references.map(({ path }) => [pathKey(path), path]));
    for (const source of sources.values()) links.push({ source, target });
    for (const child of children.filter((each) => each.expression || each.children.length))
      visit(child, [...target, child.name], references[0]?.path ?? context);
  }
  visit(root, []);
  return links;
}

/** Add the fields that a mapping reads but the sample lacks, so that every link has two ends. */
export function withFields(sample: Shape, paths: readonly Path[]): Shape {
  let shape = sample;
  for (const path of paths.filter((each) => !findField(sample, each))) {
    for (const [depth, name] of path.entries()) {
      shape = updateField(shape, path.slice(0, depth), (parent) => {
        if (parent.children.some((child) => child.name === name)) return parent;
        const type = parent.type === "any" ? "object" : parent.type;
        return { ...parent, type, children: [...parent.children, newTarget(name)] };
      });
    }
  }
  return shape;
}

const SCALARS = ["string", "number", "boolean"];

/** Return the entry of `types` for a field's type. A schema or a database converts by itself. */
export function typeToEnforce(
  root: Target,
  { type, columnType, isInteger }: Target,
): string | undefined {
  if (!SCALARS.includes(type) || columnType || root.schema) return undefined;
  return type === "number" && isInteger ? "integer" : type;
}

/** Map a source field to a target field, with any conversion and list iteration that it needs. */
export function connect(sources: Shape, original: Target, link: Link): Target {
  const { source, target } = link;
  const [from, to] = [findField(sources, source), findField(original, target)];
  if (!from || !to) return original;
  if (textOf(from) && !to.children.length && to.type !== "object")
    return connect(sources, original, { source: [...source, TEXT], target });
  const root = iterateLists(sources, original, link);
  if (to.children.length) {
    const iterating = iterate(sources, root, target, source);
    // A list that gets another source reads the same names there.
    const { children } = findField(to.expression ? root : iterating, target)!;
    return updateField(iterating, target, (list) => ({ ...list, children }));
  }
  const path = readFrom(sources, source, contextAt(root, target));
  const isList = to.isList || (from.isList && to.type === "any" && target.length > 0);
  const date = to.isDate ? asIsoDate(isList ? "$" : path, from) : undefined;
  const expression = !date ? path : isList ? `${path}.(${date})` : date;
  const mayBeMany =
    from.isList ||
    openLists(sources, root, link).length > 0 ||
    [source, source.slice(0, -1)].some((each) => findField(sources, each)!.mayRepeat);
  const needsGuard = mayBeMany && !isList && from.type !== "object" && !root.schema;
  const chosen = to.enforced === SINGLE ? undefined : to.enforced;
  const enforced = chosen ?? typeToEnforce(root, to) ?? (needsGuard ? SINGLE : undefined);
  return updateField(root, target, (field) => ({ ...field, expression, isList, enforced }));
}

/** Add a copy of a source field, with its children, to a target object. */
export function copyField(sources: Shape, root: Target, link: Link): [Target, Path] {
  const from = findField(sources, link.source)!;
  const { name, isList } = from;
  const { children } = (from.children.length === 1 && textOf(from)) || from;
  const [added, target] = addField(
    root,
    link.target,
    newTarget(name === TEXT ? "value" : link.source.length ? name : "document", { isList }),
  );
  const leaf = () => connect(sources, added, { source: link.source, target });
  const tree = children.reduce<Target>(
    (each, child) => copyField(sources, each, { source: [...link.source, child.name], target })[0],
    children.length ? added : leaf(),
  );
  return [tree, target];
}

/** Copy a source field to the output. A field of a list goes into a list of the same name. */
export function takeOver(sources: Shape, original: Target, source: Path): [Target, Path] {
  let [root, parent]: [Target, Path] = [original, []];
  for (const list of listsAround(sources, source).filter((path) => path.length)) {
    const name = list.at(-1)!;
    const known = findField(root, parent)!.children.find(
      (child) =>
        child.isList &&
        child.children.length &&
        pathKey(sourceOf(root, [...parent, child.name]) ?? []) === pathKey(list),
    );
    if (known) parent = [...parent, known.name];
    else [root, parent] = addField(root, parent, newTarget(name, { isList: true }));
  }
  return copyField(sources, root, { source, target: parent });
}

/**
 * Return the required fields that must have a value, and those of them that are not mapped.
 * A field in an optional object counts only once something in that object is mapped.
 */
export function checkRequired(root: Target, kept: ReadonlySet<string>) {
  const required: Path[] = [];
  const missing: Path[] = [];
  function visit(field: Target, path: Path): void {
    const isKept = path.length === 1 && kept.has(field.name) && !isMapped(field);
    if (field.isRequired && (isKept || !field.children.some((child) => child.isRequired))) {
      required.push(path);
      if (!isKept && !isMapped(field)) missing.push(path);
    }
    if (isKept || (path.length && !field.isRequired && !isMapped(field))) return;
    for (const child of field.children) visit(child, [...path, child.name]);
  }
  visit(root, []);
  return { required, missing };
}
