/** Describe the fields of sample documents, or of a JSON Schema, as a tree. */

import { WrittenNumber } from "@/api/json";

export type ValueType = "string" | "number" | "boolean" | "object" | "any";

export interface Shape {
  name: string;
  /** For a list, the type of its items. */
  type: ValueType;
  isList: boolean;
  children: readonly Shape[];
  isRequired?: boolean;
  description?: string;
  /** The strings that a schema allows. */
  choices?: string[];
  /** A value from the sample. It is undefined if the sample lacks the field. */
  example?: unknown;
  /** The first values from the sample, with lists flattened. A missing value is undefined. */
  examples?: readonly unknown[];
  /** The type of a database column. The database converts strings to it. */
  columnType?: string;
  /** For a string that holds a decimal or a time: the type that it had in a run. */
  sourceType?: string;
  /** Whether the field takes a date such as 2026-12-31. */
  isDate?: boolean;
  /** Whether a schema allows only whole numbers. */
  isInteger?: boolean;
  /** Whether a schema says that the receiver assigns the value. */
  isReadOnly?: boolean;
  /** Whether this is an XML element that the sample has once, and that no schema describes. */
  mayRepeat?: boolean;
  /** Whether a schema has fields inside this one that are not loaded yet. */
  isCut?: boolean;
}

export const FIELDS_MAX = 10_000;
const DEPTH_MAX = 12;
const ITEMS_MAX = 50;

function isRawNumber(value: unknown): boolean {
  return value instanceof WrittenNumber;
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && !!value && !Array.isArray(value) && !isRawNumber(value);
}

function typeOf(value: unknown): ValueType {
  if (isRawNumber(value)) return "number";
  const type = typeof value;
  return value !== null && /string|number|boolean|object/.test(type) ? (type as ValueType) : "any";
}

/** Merge the fields of several values. The first value that has a field supplies its example. */
export function shapeOfSamples(samples: readonly unknown[]): Shape {
  let budget = FIELDS_MAX;
  function describe(name: string, values: readonly unknown[], depth: number, count: number): Shape {
    const items = values.slice(0, ITEMS_MAX).flat(DEPTH_MAX);
    const records = depth < DEPTH_MAX ? items.filter(isRecord).slice(0, ITEMS_MAX) : [];
    const names = [...new Set(records.flatMap(Object.keys))].slice(0, budget);
    budget -= names.length;
    const valuesOf = (key: string) =>
      records.filter((record) => Object.hasOwn(record, key)).map((record) => record[key]);
    return {
      name,
      type: records.length ? "object" : typeOf(items.find((item) => item !== null)),
      isList: values.some(Array.isArray),
      children: names.map((key) => describe(key, valuesOf(key), depth + 1, records.length)),
      example: values[0],
      examples: [...items.slice(0, ITEMS_MAX), ...(values.length < count ? [undefined] : [])],
    };
  }
  return describe("", samples, 0, 0);
}

function follow(root: unknown, reference: string): unknown {
  if (!reference.startsWith("#")) return undefined;
  const keys = reference.split("/").slice(1);
  return keys.reduce(
    (value, key) =>
      isRecord(value) ? value[key.replaceAll("~1", "/").replaceAll("~0", "~")] : undefined,
    root,
  );
}

function asList(value: unknown): unknown[] {
  return value === undefined ? [] : Array.isArray(value) ? value : [value];
}

/** Return the fields that a JSON Schema describes. A recursive reference is followed once. */
export function shapeOfSchema(root: unknown): Shape {
  let budget = FIELDS_MAX;
  /** Return a schema with those that it refers to or combines, which are added to `seen`. */
  function expand(schema: unknown, seen: Set<unknown>): Record<string, unknown>[] {
    if (!isRecord(schema) || seen.has(schema)) return [];
    seen.add(schema);
    const alternatives = [...asList(schema.anyOf), ...asList(schema.oneOf)];
    const parts = [
      typeof schema.$ref === "string" && follow(root, schema.$ref),
      ...asList(schema.allOf),
      alternatives.find((each) => isRecord(each) && each.type !== "null"),
    ];
    return [schema, ...parts.flatMap((part) => expand(part, seen))];
  }
  function describe(name: string, schemas: unknown[], ancestors: Set<unknown>): Shape {
    const seen = new Set(ancestors);
    const parts = schemas.flatMap((schema) => expand(schema, seen));
    const all = (keyword: string) => parts.flatMap((part) => asList(part[keyword]));
    const description = all("description").find((each) => typeof each === "string");
    const declared = all("type").find((each) => each !== "null");
    const access = all("readOnly").includes(true) && { isReadOnly: true };
    if (declared === "array" || all("items").length) {
      return { ...describe(name, all("items"), seen), isList: true, description, ...access };
    }
    const properties = all("properties").filter(isRecord);
    const required = new Set(all("required").filter((each) => typeof each === "string"));
    const names = [...new Set([...properties.flatMap(Object.keys), ...required])].slice(0, budget);
    budget -= names.length;
    const children = names.map((key) => ({
      ...describe(
        key,
        properties.map((each) => each[key]),
        seen,
      ),
      isRequired: required.has(key),
    }));
    const known = (["string", "number", "boolean", "object"] as const).find(
      (type) => type === (declared === "integer" ? "number" : declared),
    );
    const type = children.length ? "object" : (known ?? typeOf(all("enum")[0] ?? all("const")[0]));
    const choices = all("enum").filter((each) => typeof each === "string");
    const extras = {
      ...(choices.length && { choices }),
      ...(all("format")[0] === "date" && { isDate: true }),
      ...(declared === "integer" && { isInteger: true }),
    };
    return { name, type, isList: false, children, description, ...access, ...extras };
  }
  return describe("", [root], new Set());
}

/** Add the declared fields that a sample lacks. */
export function withDeclared(sample: Shape, declared: Shape | undefined): Shape {
  if (declared?.isList && !sample.isList && sample.name)
    return withDeclared({ ...sample, isList: true }, declared);
  if (!declared?.children.length || !["object", "any"].includes(sample.type)) return sample;
  const children = [
    ...sample.children.map((child) => withDeclared(child, findField(declared, [child.name]))),
    ...declared.children.filter(({ name }) => !findField(sample, [name])),
  ];
  return { ...sample, type: "object", isList: sample.isList || declared.isList, children };
}

const DECIMAL_OR_TIME = /^(numeric|decimal|calculated|date|time)/i;

/** Mark the strings that are decimals or times. An object's type is JSON with its fields' types. */
export function withSourceTypes(shape: Shape, types: Record<string, string> | undefined): Shape {
  if (!types) return shape;
  const children = shape.children.map((child) => {
    const declared = Object.hasOwn(types, child.name) ? String(types[child.name]) : "";
    if (declared.startsWith("{")) return withSourceTypes(child, nestedTypes(declared));
    if (child.type !== "string" || !DECIMAL_OR_TIME.test(declared)) return child;
    const name = declared.replace(/(\[\])+$/, "");
    return { ...child, sourceType: name === "calculated" ? "decimal" : name };
  });
  return { ...shape, children };
}

/** A test case that is written by hand may hold invalid types, which its run reports. */
function nestedTypes(declared: string): Record<string, string> | undefined {
  try {
    return JSON.parse(declared) as Record<string, string>;
  } catch {
    return undefined;
  }
}

interface Tree<Node> {
  name: string;
  children: readonly Node[];
}

const SCANNED_MAX = 16;
const positions = new WeakMap<object, Map<string, number>>();

function positionOf(fields: readonly { name: string }[], name: string): number {
  if (fields.length <= SCANNED_MAX) return fields.findIndex((field) => field.name === name);
  if (!positions.has(fields))
    positions.set(fields, new Map(fields.map((field, at) => [field.name, at])));
  return positions.get(fields)!.get(name) ?? -1;
}

export function findField<Node extends Tree<Node>>(
  root: Node,
  path: readonly string[],
): Node | undefined {
  return path.reduce<Node | undefined>(
    (node, name) => node?.children[positionOf(node.children, name)],
    root,
  );
}

export function updateField<Node extends Tree<Node>>(
  root: Node,
  [name, ...rest]: readonly string[],
  change: (field: Node) => Node,
): Node {
  if (name === undefined) return change(root);
  const at = positionOf(root.children, name);
  if (at < 0) return root;
  const children = root.children.with(at, updateField(root.children[at]!, rest, change));
  const known = positions.get(root.children);
  if (known && children[at]!.name === name) positions.set(children, known);
  return { ...root, children };
}

/** Return every field of a tree with its path, parents first. */
export function listFields<Node extends Tree<Node>>(root: Node) {
  const fields: { field: Node; path: readonly string[] }[] = [];
  function visit(field: Node, path: readonly string[]): void {
    fields.push({ field, path });
    for (const child of field.children) visit(child, [...path, child.name]);
  }
  visit(root, []);
  return fields;
}

export function describeType(field: Pick<Shape, "type" | "isList" | "sourceType">): string {
  const { isList } = field;
  const type = field.sourceType ?? field.type;
  return isList ? (type === "any" || type === "object" ? "list" : `${type} list`) : type;
}

/** Format a value as one short line of JSON. */
export function preview(value: unknown, lengthMax = 120): string {
  const text = JSON.stringify(value) ?? "";
  return text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text;
}

/** Tell a JSON Schema from an example document. */
export function isJsonSchema(value: unknown): boolean {
  if (!isRecord(value)) return false;
  const describesObject =
    isRecord(value.properties) && Object.values(value.properties).every(isRecord);
  const isTyped =
    value.type === "object"
      ? Array.isArray(value.required)
      : value.type === "array" && isRecord(value.items);
  return (
    "$schema" in value ||
    "$ref" in value ||
    isTyped ||
    (describesObject && (value.type ?? "object") === "object")
  );
}
