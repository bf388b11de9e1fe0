/** Arrange the fields of a step, trigger, connection or process into the sections of a form. */

import { isRecord } from "../samples/shape";
import type { Catalog, Component, FieldSchema } from "./components";
import { holdsSteps } from "./editors";
import { fieldLabel } from "./labels";

export type FormKind = "step" | "trigger" | "connection" | "process";

export interface FormField {
  key: string;
  name: string;
  schema: FieldSchema;
  isRequired: boolean;
}

export interface Section {
  /** A section with a title can be folded. */
  title?: string;
  /** The key of the map that holds the fields, if it is not the value itself. */
  under?: string;
  /** Whether the fields are side by side. */
  isRow?: boolean;
  fields: FormField[];
}

const OPTIONAL_FIELDS_SHOWN = 5;
const COMMON_SECTIONS = {
  "Once per record": ["once_per", "once_for", "if_request_differs"],
  Conditions: ["when", "when_empty"],
  "Error handling": ["timeout", "retry", "on_error"],
};
const CONDITIONS = /^(if|when|until|that|(paginate_)?more|others|tombstone|(not_)?done_if)$/;
const OUTPUT: FieldSchema = {
  isOutput: true,
  description: "By default, a read replaces the document, and most writes keep it.",
};
/** The writes that are often used to ask for data. */
const CALLS = ["sql.call", "odata.action"];
const IDENTITY = ["id", "label"];
const STRUCTURE = ["type", "connection", "connector", "molecule", "trigger", "steps", "options"];

/** Return the fields of an object's schema, required ones first and a block's paths last. */
export function fieldsOf(schema: FieldSchema): FormField[] {
  const fields = Object.entries(schema.properties ?? {}).map(([name, field]) => {
    const refined: FieldSchema = CONDITIONS.test(name) ? { ...field, isCondition: true } : field;
    const isRequired = schema.required?.includes(name) ?? false;
    return { key: name, name, schema: refined, isRequired };
  });
  const rank = ({ schema, isRequired }: FormField) =>
    schema["x-kind"] === "paths" ? 3 : isRequired ? 0 : schema.isProminent ? 1 : 2;
  return fields
    .filter(({ schema }) => !holdsSteps(schema) && !schema.isHidden)
    .sort((a, b) => rank(a) - rank(b));
}

/** Return the settings among `names` that a message quotes, as in "set `output: replace`". */
export function settingsIn(message: string, names: readonly string[]): string[] {
  const quoted = [...message.matchAll(/`(?:options\.)?(\w+)(?::[^`]*)?`/g)].map(
    ([, name]) => name!,
  );
  return [...new Set(quoted)].filter((name) => names.includes(name));
}

/** Return the keys that a schema does not declare, so that the user can see and remove them. */
export function unknownFields(value: unknown, schemas: FieldSchema[], known: string[] = []) {
  const declared = schemas.flatMap((schema) => Object.keys(schema.properties ?? {}));
  const schema = { description: "This field is not known here. Clear it to remove it." };
  return Object.keys(isRecord(value) ? value : {})
    .filter((key) => !declared.includes(key) && !known.includes(key))
    .map((key): FormField => ({ key, name: key, schema, isRequired: false }));
}

export function findComponent(catalog: Catalog, kind: FormKind, value: Record<string, unknown>) {
  const kinds =
    kind === "step" ? ["step", "operation"] : [kind === "connection" ? "connector" : kind];
  const type = kind === "connection" ? value.connector : value.type;
  return catalog.items.find((item) => item.type === type && kinds.includes(item.kind));
}

/** Split fields into those shown at once and the rest. Fields in `pinned` are always shown. */
function fold(fields: FormField[], component: Component, pinned: readonly string[]) {
  const optional = fields.filter((field) => !field.isRequired);
  // A layout that is not a section of its own has settings that its format requires.
  const isKept = ({ key, schema }: FormField) =>
    pinned.includes(key) ||
    schema.isProminent ||
    schema.isNeeded ||
    (schema["x-kind"] === "layout" && !!component.fields.properties?.format);
  const guessed = optional.length > OPTIONAL_FIELDS_SHOWN + 1 ? OPTIONAL_FIELDS_SHOWN : Infinity;
  const folded = optional.slice(component.main_fields ? 0 : guessed).filter((f) => !isKept(f));
  return [fields.filter((field) => !folded.includes(field)), folded] as const;
}

function labelled(owner: { type: string; kind: string }) {
  return (field: FormField): FormField => ({
    ...field,
    schema: { label: fieldLabel(owner, field.name), ...field.schema },
  });
}

function withoutHint(field: FormField): FormField {
  return { ...field, schema: { ...field.schema, description: undefined } };
}

/** Return whether a step that may ask for data discards its result unless it sets `output`. */
function discardsResult({ type }: Component, { method, item_results }: Record<string, unknown>) {
  const isWrite = ["POST", "PUT", "PATCH", "DELETE"].includes(String(method)) && !item_results;
  return CALLS.includes(type) || (type === "http.request" && isWrite);
}

export function componentSections(
  catalog: Catalog,
  component: Component,
  value: Record<string, unknown>,
  pinned: readonly string[],
): Section[] {
  const own = fieldsOf(component.fields).filter((f) => !component.addresses.includes(f.name));
  const isSection = ({ key, schema }: FormField) => schema.isSection && isRecord(value[key] ?? {});
  const usual = own.filter((field) => !isSection(field));
  const [main, more] = fold(usual, component, pinned);
  const common = fieldsOf(catalog.common).filter(
    ({ name }) => component.common_fields.includes(name) && !component.fields.properties?.[name],
  );
  const named = (names: string[]) =>
    common.filter(({ name }) => names.includes(name)).map(labelled(component));
  const output = named(["output"]).map((field) => ({
    ...field,
    schema: {
      ...field.schema,
      ...OUTPUT,
      ...(discardsResult(component, value) && { default: "keep" }),
      ...(component.kind !== "operation" && { description: undefined }),
    },
  }));
  const showsOutput =
    component.reads_outside || CALLS.includes(component.type) || pinned.includes("output");
  const grouped = [...IDENTITY, "output", ...Object.values(COMMON_SECTIONS).flat()];
  const known = [...STRUCTURE, ...component.common_fields];
  return [
    { isRow: true, fields: named(IDENTITY).map(withoutHint) },
    {
      fields: [
        ...main,
        ...(showsOutput ? output : []),
        ...unknownFields(value, [component.fields], known),
      ],
    },
    ...own.filter(isSection).map(({ key, schema }) => ({
      title: schema.label,
      under: key,
      fields: [...fieldsOf(schema), ...unknownFields(value[key], [schema])],
    })),
    { title: "More settings", fields: [...more, ...(showsOutput ? [] : output)] },
    ...Object.entries(COMMON_SECTIONS).map(([title, names]) => ({ title, fields: named(names) })),
    {
      title: "Effects",
      fields: common.filter(({ name }) => !grouped.includes(name)).map(labelled(component)),
    },
  ].filter((section) => section.fields.length);
}

export function processSections(catalog: Catalog, value: Record<string, unknown>): Section[] {
  const usual = fieldsOf(catalog.options).map(labelled({ type: "options", kind: "options" }));
  const options = [...usual, ...unknownFields(value.options, [catalog.options])];
  return [
    { fields: fieldsOf(catalog.process) },
    { title: "Options", under: "options", fields: options },
  ].filter((section) => section.fields.length);
}
