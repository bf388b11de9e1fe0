/** Parse YAML with source ranges, reading scalars the way the server does. */

import { isAlias, isMap, isScalar, isSeq, parseDocument } from "yaml";
import type { Pair, ParsedNode } from "yaml";
import { WrittenNumber } from "@/api/json";

export type KeyPath = readonly (string | number)[];
export type Fields = Record<string, unknown>;
export type Entry = Pair<ParsedNode, ParsedNode | null>;

export interface YamlError {
  message: string;
  offset: number;
  line: number;
}

export interface YamlDocument {
  root: ParsedNode | null;
  data: unknown;
  error?: YamlError;
}

const NULL = /^(|~|null|Null|NULL)$/;
const BOOLEAN = /^(true|True|TRUE|false|False|FALSE)$/;
const INTEGER = /^[-+]?\d+$/;
const CANONICAL_INTEGER = /^-?[1-9]\d*$/;
const FLOAT = /^[-+]?(\.\d+|\d+(\.\d*)?)([eE][-+]?\d{1,3})?$/;
const CACHED_DOCUMENTS = 6;
/** Short files parse quickly, and would push a long one out of the cache. */
const CACHED_LENGTH_MIN = 1000;
const cache = new Map<string, YamlDocument>();

export function isFields(value: unknown): value is Fields {
  const isScalar = typeof value !== "object" || value === null || value instanceof WrittenNumber;
  return !isScalar && !Array.isArray(value);
}

/** Return the value of an unquoted scalar, by the rules of `safe_yaml.py`. */
export function resolvePlain(text: string): unknown {
  if (NULL.test(text)) return null;
  if (BOOLEAN.test(text)) return text.toLowerCase() === "true";
  const number = Number(text);
  if (INTEGER.test(text)) {
    if (text.length <= 18 && Number.isSafeInteger(number)) return number;
    return CANONICAL_INTEGER.test(text) ? BigInt(text) : text;
  }
  return FLOAT.test(text) && Number.isFinite(number) ? number : text;
}

export function keyOf(entry: Entry): string {
  return isScalar(entry.key) ? String(entry.key.value ?? "") : "";
}

export function toData(node: ParsedNode | null): unknown {
  if (isMap(node)) {
    return Object.fromEntries(node.items.map((entry) => [keyOf(entry), toData(entry.value)]));
  }
  if (isSeq(node)) return node.items.map(toData);
  if (!node || isAlias(node)) return null;
  const text = String(node.value ?? "");
  return node.type === "PLAIN" ? resolvePlain(text) : text;
}

export function childOf(node: ParsedNode | null | undefined, key: string | number) {
  if (isMap(node)) return node.items.find((entry) => keyOf(entry) === String(key))?.value;
  return isSeq(node) && typeof key === "number" ? node.items[key] : undefined;
}

export function nodeAt(root: ParsedNode | null, path: KeyPath): ParsedNode | null | undefined {
  return path.reduce<ParsedNode | null | undefined>(childOf, root);
}

export function valueAt(data: unknown, path: KeyPath): unknown {
  return path.reduce(
    (value, key) =>
      typeof value === "object" && value !== null && Object.hasOwn(value, key)
        ? (value as Fields)[key]
        : undefined,
    data,
  );
}

/** Parse a file. Recent results are cached, so that an edit and its rendering share one parse. */
export function parseYaml(text: string): YamlDocument {
  if (text.length < CACHED_LENGTH_MIN) return read(text);
  const document = cache.get(text) ?? read(text);
  cache.delete(text);
  cache.set(text, document);
  if (cache.size > CACHED_DOCUMENTS) cache.delete(cache.keys().next().value!);
  return document;
}

function read(text: string): YamlDocument {
  const { contents, errors } = parseDocument(text, { schema: "failsafe", prettyErrors: false });
  const [error] = errors;
  if (!error) return { root: contents, data: toData(contents) };
  const [offset] = error.pos;
  const line = text.slice(0, offset).split("\n").length;
  return { root: null, data: null, error: { message: error.message, offset, line } };
}
