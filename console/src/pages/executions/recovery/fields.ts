/** Convert a document to a flat list of editable fields, and back. */

import { parseJson, WrittenNumber } from "@/api/json";

export type Path = (string | number)[];
export type Kind = "text" | "number" | "boolean" | "null" | "list" | "object";

/** A value without children. A list or an object is a field only while it is empty. */
export interface DocumentField {
  path: Path;
  kind: Kind;
  text: string;
}

export const NUMBER_PATTERN = String.raw`-?(0|[1-9]\d*)(\.\d+)?([eE][+\-]?\d+)?`;

function kindOf(value: unknown): Kind {
  if (value === null) return "null";
  if (typeof value === "string") return "text";
  if (typeof value === "boolean") return "boolean";
  if (Array.isArray(value)) return "list";
  return typeof value === "number" || value instanceof WrittenNumber ? "number" : "object";
}

export function toFields(value: unknown, path: Path = []): DocumentField[] {
  const kind = kindOf(value);
  if (kind === "text") return [{ path, kind, text: value as string }];
  if (kind === "number" || kind === "boolean") return [{ path, kind, text: JSON.stringify(value) }];
  const children = Object.entries(value ?? {}).flatMap(([name, child]) =>
    toFields(child, [...path, kind === "list" ? Number(name) : name]),
  );
  return children.length ? children : [{ path, kind, text: "" }];
}

function valueOf({ kind, text }: DocumentField): unknown {
  if (kind === "text") return text;
  if (kind === "number") return parseJson(text);
  return { boolean: text === "true", null: null, list: [], object: {} }[kind];
}

/** Build the document. Throws if a number field holds no number. */
export function fromFields(fields: DocumentField[], depth = 0): unknown {
  const [first] = fields;
  if (!first) return {};
  if (first.path.length === depth) return valueOf(first);
  const groups = new Map<string | number, DocumentField[]>();
  for (const field of fields) {
    const name = field.path[depth]!;
    groups.set(name, [...(groups.get(name) ?? []), field]);
  }
  const entries = [...groups].map(([name, group]) => [name, fromFields(group, depth + 1)] as const);
  const isList = typeof first.path[depth] === "number";
  return isList ? entries.map(([, child]) => child) : Object.fromEntries(entries);
}

export function labelOf(path: Path): string {
  const parts = path.map((part) => (typeof part === "number" ? `[${part}]` : `.${part}`));
  return parts.join("").replace(/^\./, "") || "Value";
}

/** Add a text field with a name such as `customer.email`, or return why that is impossible. */
export function withField(fields: DocumentField[], name: string): DocumentField[] | string {
  const path = [...name.trim().matchAll(/\[(\d+)\]|[^.[\]]+/g)].map(([part, index]) =>
    index ? Number(index) : part,
  );
  if (!path.length) return "Type the name of the field.";
  const kept: DocumentField[] = [];
  for (const field of fields) {
    const depth = field.path.findIndex((part, at) => part !== path[at]);
    const isParent = depth < 0 && path.length > field.path.length;
    if (isParent && ["null", "list", "object"].includes(field.kind)) continue;
    if (isParent) return `${labelOf(field.path)} is a single value, so it cannot hold fields.`;
    if (depth < 0 || depth === path.length) return `${labelOf(path)} exists already.`;
    if (typeof field.path[depth] !== typeof path[depth]) {
      return `Write the name like its neighbour ${labelOf(field.path)}.`;
    }
    kept.push(field);
  }
  return [...kept, { path, kind: "text", text: "" }];
}

/** Remove a field. If it was the last one of a list or an object, that stays as an empty field. */
export function withoutField(fields: DocumentField[], removed: DocumentField): DocumentField[] {
  const parent = removed.path.slice(0, -1);
  const hasSibling = fields.some(
    (field) => field !== removed && parent.every((part, at) => field.path[at] === part),
  );
  const kind = typeof removed.path.at(-1) === "number" ? "list" : "object";
  const left: DocumentField[] = hasSibling ? [] : [{ path: parent, kind, text: "" }];
  return fields.flatMap((field) => (field === removed ? left : [field]));
}
