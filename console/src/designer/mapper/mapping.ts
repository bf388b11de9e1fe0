/** Convert between the `to` field of a `map` step and a tree of target fields. */

import { closingIndex, isPath, stringValue, tokenize, topLevel } from "../expressions/tokens";
import { findField, isRecord } from "../samples/shape";
import type { Shape } from "../samples/shape";

export interface Target extends Shape {
  /** The field's value or, if it has children, the source that they are read from. */
  expression: string;
  children: readonly Target[];
  /** The field's entry in the step's `types`. */
  enforced?: string;
  /** With `nest`, the key of a list's items. The root's key is that of the documents. */
  groupBy?: string;
  /** The key that applies until the user enters one. */
  proposedKey?: string;
  /** The step's settings of these names, which only the root has. */
  nest?: true;
  flatten?: readonly string[];
  keepEmpty?: boolean;
  schema?: unknown;
  /** Whether an XML element of the source repeats, by its path's key. Only the root has this. */
  repeats?: Record<string, boolean>;
}

/** The entry of `types` that accepts any single value. */
export const SINGLE = "scalar";

export function keyOf({ groupBy, proposedKey }: Target): string {
  return (groupBy ?? proposedKey ?? "").trim();
}

export type Mapping = string | { [name: string]: Mapping };

export function newTarget(name: string, rest: Partial<Target> = {}): Target {
  return { name, type: "any", isList: false, expression: "", children: [], ...rest };
}

/** Return the argument if the whole expression is a call of `$list`. */
function listArgument(expression: string): string | undefined {
  const tokens = tokenize(expression);
  const isCall = tokens[0]?.text === "$list" && tokens[1]?.text === "(";
  if (!isCall || closingIndex(tokens, 1) !== tokens.length - 1) return undefined;
  return expression.slice(tokens[1]!.to, tokens.at(-1)!.from).trim();
}

/** Split `source.{"name": value, ...}` into its parts, if the expression has that form. */
function readConstructor(expression: string): Pick<Target, "expression" | "children"> | undefined {
  const tokens = tokenize(expression);
  const opening = topLevel(tokens).at(-1) ?? 0;
  const dot = tokens[opening - 1];
  const source = expression.slice(0, dot?.from ?? 0).trim();
  const isClosed = closingIndex(tokens, opening) === tokens.length - 1;
  // Printing the parts again would lose a comment between them.
  if (tokens[opening]?.text !== "{" || !isClosed || expression.includes("/*")) return undefined;
  if (dot && (dot.text !== "." || !isPath(source))) return undefined;
  const inside = tokens.slice(opening + 1, -1);
  const commas = topLevel(inside).filter((at) => inside[at]!.text === ",");
  const children: Target[] = [];
  for (const [index, end] of [...commas, inside.length].entries()) {
    const [key, colon, ...value] = inside.slice((commas[index - 1] ?? -1) + 1, end);
    const name = stringValue(key);
    if (name === undefined || colon?.text !== ":" || !value.length) return undefined;
    if (children.some((child) => child.name === name)) return undefined;
    children.push(readExpression(name, expression.slice(value[0]!.from, value.at(-1)!.to), false));
  }
  return { expression: source, children };
}

function readExpression(name: string, text: string, isList: boolean): Target {
  const argument = isList ? undefined : listArgument(text);
  if (argument) return readExpression(name, argument, true);
  const parts = readConstructor(text);
  return newTarget(name, { isList, expression: text, ...(parts && { ...parts, type: "object" }) });
}

function readValue(name: string, value: unknown, isList: boolean): Target {
  if (!isRecord(value)) {
    const text = typeof value === "string" ? value : (JSON.stringify(value ?? undefined) ?? "");
    // Unwrapping `$list` here would rename the key to `name[]`, so only do it to show children.
    const field = readExpression(name, text, isList);
    return field.children.length ? field : newTarget(name, { isList, expression: text });
  }
  const children = Object.entries(value).map(([key, each]) =>
    readValue(key.replace(/\[\]$/, ""), each, key.endsWith("[]")),
  );
  return newTarget(name, { type: "object", isList, children });
}

export function readMapping(to: unknown): Target {
  return readValue("", to ?? {}, false);
}

export function isMapped(field: Target): boolean {
  return field.children.some(isMapped) || hasWholeValue(field);
}

/** Return whether one expression produces the field's whole value. */
export function hasWholeValue(field: Target): boolean {
  return !field.children.length && !!field.expression.trim();
}

/** Return the expression that evaluates `inner` for each value of `source`. */
export function forEach(source: string, inner: string): string {
  return source.trim() ? `${isPath(source) ? source : `(${source})`}.${inner}` : inner;
}

/** Return the sum of a list. The brackets make that of a missing list 0. */
export function sumOf(list: string): string {
  return `$sum([${list}])`;
}

function writeValue(field: Target): string {
  if (!field.children.length) return field.expression;
  const entries = field.children
    .filter(isMapped)
    .map((child) => `${JSON.stringify(child.name)}: ${writeExpression(child)}`);
  return forEach(field.expression, `{${entries.join(", ")}}`);
}

/** Return one expression for a field and everything in it. */
export function writeExpression(field: Target): string {
  const value = writeValue(field);
  return field.isList && listArgument(value) === undefined ? `$list(${value})` : value;
}

function writeEntry(field: Target): Mapping {
  const mapped = field.children.filter(isMapped);
  // In a key, a trailing `[]` means a list, so a name that ends in it needs an expression.
  const needsExpression = field.expression.trim() || mapped.some(({ name }) => name.endsWith("[]"));
  if (needsExpression) return writeValue(field);
  return Object.fromEntries(
    mapped.map((child) => [child.isList ? `${child.name}[]` : child.name, writeEntry(child)]),
  );
}

/** Return the `to` field, without the fields that are not mapped. */
export function writeMapping(root: Target): Mapping | undefined {
  if (!isMapped(root)) return undefined;
  return root.isList ? writeExpression(root) : writeEntry(root);
}

function keepUnchanged(original: unknown, before: unknown, after: unknown): unknown {
  if (original !== undefined && JSON.stringify(before) === JSON.stringify(after)) return original;
  if (!isRecord(original) || !isRecord(before) || !isRecord(after)) return after;
  const [was, now] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  const entries = Object.entries(original).flatMap(([written, value]) => {
    // Reading turns `name: $list(...)` into `name[]`.
    const key = was.has(written) || !was.has(`${written}[]`) ? written : `${written}[]`;
    const edited = now.get(key);
    now.delete(key);
    if (JSON.stringify(was.get(key)) === JSON.stringify(edited)) return [[written, value]];
    if (edited !== undefined) return [[key, keepUnchanged(value, was.get(key), edited)]];
    // A renamed entry is the next one that is left, and takes the position of its former name.
    const [next] = now;
    if (!next || was.has(next[0])) return [];
    now.delete(next[0]);
    return [next];
  });
  return Object.fromEntries([...entries, ...now]);
}

/** Undo the reordering of `withShape`, which would make an untouched entry look edited. */
function inOrderOf(original: Target | undefined, field: Target): Target {
  const known = original?.children ?? [];
  if (!known.length) return field;
  const ranks = new Map(known.map(({ name }, at) => [name, at]));
  for (const [at, former] of known.entries()) {
    if (findField(field, [former.name])) continue;
    const added = field.children.filter((child) => isMapped(child) && !ranks.has(child.name));
    const renamed =
      added.find((child) => writeValue(child) === writeValue(former)) ??
      added.find((child) => child === field.children[at]);
    if (renamed) ranks.set(renamed.name, at);
  }
  const rank = ({ name }: Target) => ranks.get(name) ?? known.length;
  const children = field.children.toSorted((a, b) => rank(a) - rank(b));
  return { ...field, children: children.map((child) => inOrderOf(known[rank(child)], child)) };
}

/** Return the new `to` field. Entries that were not edited keep their text and their order. */
export function updateMapping(to: unknown, edited: Target): unknown {
  const original = readMapping(to);
  return keepUnchanged(to, writeMapping(original), writeMapping(inOrderOf(original, edited)));
}

/** Add a shape's fields, types and requirements to a mapping, and keep all its expressions. */
export function withShape(field: Target, shape: Shape): Target {
  const { type, isRequired, description, columnType, isDate, isInteger, isReadOnly } = shape;
  const declared = { isRequired, description, columnType, isDate, isInteger, isReadOnly };
  // Children would turn the expression for a whole value into their source.
  if (hasWholeValue(field)) return { ...field, ...declared, type };
  const described = shape.children.map((child) =>
    withShape(findField(field, [child.name]) ?? newTarget(child.name), child),
  );
  const others = field.children.filter((child) => !findField(shape, [child.name]));
  const children = [...described, ...others];
  const isList = isMapped(field) ? field.isList : shape.isList;
  return {
    ...field,
    isList,
    ...declared,
    children,
    type: children.length ? "object" : type,
  };
}
