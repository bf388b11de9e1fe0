/** Choose the editor for a field from its schema and its current value. */

import { isRecord } from "../samples/shape";
import type { FieldSchema } from "./components";
import { TEXT } from "./schemas";

export type KeyPath = readonly (string | number)[];
/** Set the value at a path, or remove it if the value is undefined. */
export type OnChange = (keyPath: KeyPath, value: unknown) => void;

export type Editor =
  | { is: "text" | "number" | "boolean" | "duration" | "expression" | "template" | "code" | "yaml" }
  | { is: "condition" | "output" | "route" | "schema" | "types" }
  | { is: "choice"; choices: readonly string[] }
  | { is: "picker"; of: "connection" | "table" | "process" | "credential" }
  | { is: "list"; item: FieldSchema; acceptsOne: boolean; hasSteps?: boolean }
  | { is: "map"; item: FieldSchema; hasSteps?: boolean }
  | { is: "object"; schema: FieldSchema };

/** One of the ways in which a field can be written. */
export interface Mode {
  label: string;
  editor: Editor;
}

const EXPRESSION: FieldSchema = { "x-kind": "expression" };
export const TEMPLATE: FieldSchema = { "x-kind": "template" };
const NESTED_MAPPING: FieldSchema = { "x-kind": "mapping", anyOf: [] };
const SORT_KEY: FieldSchema = {
  anyOf: [
    EXPRESSION,
    {
      type: "object",
      required: ["by"],
      properties: {
        by: EXPRESSION,
        order: { enum: ["ascending", "descending"], default: "ascending" },
        as: { enum: ["number", "text"] },
      },
    },
  ],
};
const YAML: Editor = { is: "yaml" };
const LABELS: Partial<Record<Editor["is"], string>> = {
  template: "Text",
  map: "Fields",
  object: "Fields",
  schema: "Name",
  yaml: "YAML",
};
const ACRONYMS = /\b(id|url|http|tls|sql|api|ttl|json|xml|xslt|csv|ca|sasl|hmac|qos)\b/g;

/** Turn a field name such as `base_url` or `baseUrl` into a label such as "Base URL". */
export function labelOf(name: string): string {
  const words = name
    .replace(/([a-z])([A-Z])(?=[a-z])/g, (_, end, start) => `${end} ${start.toLowerCase()}`)
    .replaceAll("_", " ")
    .replace(ACRONYMS, (word) => word.toUpperCase());
  return words.charAt(0).toUpperCase() + words.slice(1);
}

function editorsOfKind(schema: FieldSchema): Editor[] | undefined {
  const kind = schema["x-kind"];
  switch (kind) {
    case "expression":
      return [{ is: schema.isCondition ? "condition" : kind }];
    case "duration":
    case "code":
      return [{ is: kind }];
    case "connection":
    case "table":
    case "process":
    case "credential":
      return [{ is: "picker", of: kind }];
    case "template": {
      if (schema.enum) return [{ is: "choice", choices: schema.enum }, { is: "template" }];
      if (schema.properties && schema.prefersFields)
        return [{ is: "object", schema }, { is: "template" }, YAML];
      if (schema.properties) return [{ is: "template" }, { is: "object", schema }, YAML];
      const editors: Editor[] = [{ is: "template" }, { is: "map", item: TEMPLATE }];
      // A template's schema accepts any value, so only its description tells that it is a map.
      return [
        ...(schema.prefersFields ||
        /\bmap of\b|\bby name\b|^Query parameters/.test(schema.description ?? "")
          ? editors.reverse()
          : editors),
        YAML,
      ];
    }
    case "mapping": {
      if (!schema.anyOf) return [{ is: "map", item: EXPRESSION }];
      const map: Editor = { is: "map", item: NESTED_MAPPING };
      return schema === NESTED_MAPPING ? [{ is: "expression" }, map] : [map, { is: "expression" }];
    }
    case "texts":
      return [{ is: "list", item: { ...TEXT, suggestions: schema.suggestions }, acceptsOne: true }];
    case "tables":
      return [{ is: "list", item: { "x-kind": "table" }, acceptsOne: true }];
    case "keys":
      return [{ is: "list", item: SORT_KEY, acceptsOne: true }];
    case "catches":
      return [{ is: "list", item: schema.items ?? {}, acceptsOne: false, hasSteps: true }];
    case "paths":
      return [{ is: "map", item: valueSchema(schema) ?? {}, hasSteps: true }];
    case "schema":
      return [{ is: "schema" }, YAML];
  }
}

function valueSchema({ additionalProperties }: FieldSchema): FieldSchema | undefined {
  return typeof additionalProperties === "object" ? (additionalProperties ?? undefined) : undefined;
}

function editorsOf(schema: FieldSchema): Editor[] {
  if (schema.isTypeRules) return [{ is: "types" }, YAML];
  if (schema.isOutput) return [{ is: "output" }];
  if (schema.isRoute) return [{ is: "route" }];
  const ofKind = editorsOfKind(schema);
  if (ofKind) return ofKind;
  if (schema.enum) return [{ is: "choice", choices: schema.enum }];
  if (schema.anyOf)
    return schema.anyOf
      .filter((each) => each.type || each.enum || each.anyOf || each["x-kind"])
      .flatMap(editorsOf);
  if (schema.properties) return [{ is: "object", schema }];
  const item = valueSchema(schema);
  if (item) return [{ is: "map", item }];
  if (schema.items) return [{ is: "list", item: schema.items, acceptsOne: false }];
  const types = [schema.type ?? []].flat();
  if (types.includes("string")) return [{ is: "text" }];
  if (types.includes("integer") || types.includes("number")) return [{ is: "number" }];
  return types.length === 1 && types[0] === "boolean" ? [{ is: "boolean" }] : [YAML];
}

/** Return whether an editor can show a value without losing any of it. */
export function fits(editor: Editor, value: unknown): boolean {
  if (value == null || editor.is === "yaml") return true;
  const isScalar = typeof value !== "object";
  if (editor.is === "output")
    return isRecord(value) ? /^(into|property)$/.test(String(Object.keys(value))) : isScalar;
  if (["map", "object", "types"].includes(editor.is)) return isRecord(value);
  if (editor.is === "list") return Array.isArray(value) || (editor.acceptsOne && isScalar);
  if (editor.is === "boolean") return typeof value === "boolean";
  if (editor.is === "number") return typeof value === "number" || typeof value === "string";
  return editor.is === "choice" ? typeof value === "string" && !value.includes("${") : isScalar;
}

/** Return a field's modes. At least one of them fits the value. */
export function modesOf(schema: FieldSchema, value: unknown): Mode[] {
  const editors = editorsOf(schema);
  if (!editors.some((editor) => fits(editor, value))) editors.push(YAML);
  return editors.map((editor) => ({ editor, label: LABELS[editor.is] ?? labelOf(editor.is) }));
}

/** Return the first mode that fits. Text is shown as an invalid number only if nothing else takes it. */
export function modeFor(modes: readonly Mode[], value: unknown): Mode {
  const fitting = modes.filter(({ editor }) => fits(editor, value));
  const other = fitting.find(({ editor }) => editor.is !== "number" && editor.is !== "yaml");
  return (typeof value === "string" && fitting[0]!.editor.is === "number" && other) || fitting[0]!;
}

/** Return whether a field only holds nested steps, which are edited on the canvas. */
export function holdsSteps(schema: FieldSchema): boolean {
  const kind = schema["x-kind"];
  return kind === "steps" || (kind === "paths" && valueSchema(schema)?.["x-kind"] === "steps");
}

/** Return the value to write for typed text. Whole numbers stay unquoted where a field allows it. */
export function fromText(text: string, schema: FieldSchema): unknown {
  if (!text) return undefined;
  const types = [schema.type ?? []].flat();
  // The input of an imported operation is a template with a declared type.
  if (schema["x-kind"] === "template") {
    if (schema.type === "string") return text;
    if (schema.type === "boolean" && /^(true|false)$/.test(text)) return text === "true";
    if (schema.type === "number" && /^-?(0|[1-9]\d{0,8})\.\d{1,6}$/.test(text)) return Number(text);
  }
  const acceptsNumber =
    /expression|template|mapping/.test(schema["x-kind"] ?? "") ||
    types.includes("integer") ||
    types.includes("number");
  return acceptsNumber && /^(0|-?[1-9]\d{0,14})$/.test(text) ? Number(text) : text;
}

/** Return the change handler for one key of a map, which is created and removed as needed. */
export function changeKey(map: unknown, key: string, onChange: OnChange): OnChange {
  return (path, value) => {
    if (!isRecord(map)) return value === undefined ? undefined : onChange([], { [key]: value });
    const isLast = !path.length && Object.keys(map).every((each) => each === key);
    if (value === undefined && isLast) onChange([], undefined);
    else onChange([key, ...path], value);
  };
}
