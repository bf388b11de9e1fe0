/** Rewrite a template so that it creates an application's records from a file or a webhook. */

import { writePath } from "@/designer/expressions/paths";
import { simplified } from "@/designer/forms/sql/columns";
import { isFields } from "@/process/document";
import type { Fields } from "@/process/document";
import { hasValue, pathOf, record, stemOf, withValue } from "./ownData";
import type { OwnData, OwnField, Starter } from "./ownData";

export interface TargetField extends OwnField {
  path: string[];
  isRequired: boolean;
}

/** Where a field of the new record gets its value. */
export type Origin = { field: string } | { fixed: string };

export interface Target {
  /** The step, such as `redmine.issues.create`. */
  type: string;
  /** Such as `issues in Redmine`. */
  title: string;
  isIdempotent?: boolean;
  fields: TargetField[];
  /** The step's other required settings, such as a project. */
  parameters: Record<string, string>;
  /** The user's choices. Null leaves out a field that would be matched by its name. */
  chosen: Record<string, Origin | null>;
}

const NAME_LENGTH_MAX = 63;
const FIXED_FORMS: Record<string, [RegExp, string] | undefined> = {
  integer: [/^-?(0|[1-9]\d*)$/, "a whole number"],
  number: [/^-?(0|[1-9]\d*)(\.\d+)?$/, "a number"],
  boolean: [/^(true|false)$/, "true or false"],
};

/** Return the fields in the JSON Schema of a create step's `values`, the required ones first. */
export function writableFields(schema: unknown, parent: string[] = []): TargetField[] {
  if (!isFields(schema) || !isFields(schema.properties)) return [];
  const required = Array.isArray(schema.required) ? schema.required : [];
  const fields = Object.entries(schema.properties).flatMap(([key, each]): TargetField[] => {
    const path = [...parent, key];
    const members = writableFields(each, path);
    if (members.length) return members;
    const types = [isFields(each) ? each.type : undefined].flat().filter((one) => one !== "null");
    const type = types.length === 1 ? String(types[0] ?? "any") : "any";
    return [{ name: path.join("."), type, path, isRequired: required.includes(key) }];
  });
  return fields.toSorted((a, b) => Number(b.isRequired) - Number(a.isRequired));
}

/** Return whether a field can receive one of the user's. An object or a list needs its like. */
export function accepts(target: OwnField, field: OwnField): boolean {
  const kind = ({ type }: OwnField) => (["object", "array"].includes(type) ? type : "scalar");
  return target.type === "any" || kind(target) === kind(field);
}

/** Return the user's choice for a field, or else the user's field of the same name. */
export function originOf({ chosen }: Target, own: OwnData, to: TargetField): Origin | undefined {
  const choice = chosen[to.name];
  if (choice === null) return undefined;
  // The user may have chosen another file since.
  if (choice && ("fixed" in choice || own.fields.some(({ name }) => name === choice.field))) {
    return choice;
  }
  const same = own.fields.find(
    (each) => simplified(each.name) === simplified(to.name) && accepts(to, each),
  );
  return same && { field: same.name };
}

function origins(target: Target, own: OwnData) {
  return target.fields.flatMap((to) => {
    const origin = originOf(target, own, to);
    return origin ? [{ to, origin }] : [];
  });
}

/** Return the user's fields that no field of the new record receives. */
export function unsentFields(target: Target, own: OwnData): string[] {
  const sent = origins(target, own).map(({ origin }) => "field" in origin && origin.field);
  return own.fields.map(({ name }) => name).filter((name) => !sent.includes(name));
}

export function whyUnmapped(target: Target | undefined, own: OwnData): string | undefined {
  if (!target) return "Choose the records.";
  const parameter = Object.entries(target.parameters).find(([, value]) => !value.trim());
  if (parameter) return `${parameter[0]} is required.`;
  const missing = target.fields.find((to) => to.isRequired && !originOf(target, own, to));
  if (missing) return `Choose a value for ${missing.name}.`;
  for (const { to, origin } of origins(target, own)) {
    const [form, expected] = FIXED_FORMS[to.type] ?? [/\S/, "a value"];
    if ("fixed" in origin && !form.test(origin.fixed)) return `Enter ${expected} for ${to.name}.`;
  }
  return origins(target, own).length ? undefined : "Choose a value for at least one field.";
}

function expressionFor(own: OwnData, to: TargetField, origin: Origin): string {
  if ("fixed" in origin) return FIXED_FORMS[to.type] ? origin.fixed : JSON.stringify(origin.fixed);
  const value = writePath(pathOf(own, origin.field));
  // An empty value is left out, so that the application applies its default.
  return to.isRequired ? value : `${hasValue(own, origin.field)} ? ${value}`;
}

/** Return the starter that replaces `starter` if the target is an application. */
export function creatingRecords(starter: Starter, process: string, target?: Target): Starter {
  return {
    ...starter,
    asks: ["key"],
    rewrite(own, connection) {
      if (!target) throw new Error("Choose the records.");
      const isFile = starter.from === "file";
      const key = writePath(pathOf(own, own.key));
      const mapped = origins(target, own);
      const required = mapped.flatMap(({ to, origin }) =>
        to.isRequired && "field" in origin ? [origin.field] : [],
      );
      const rules = [...new Set([own.key, ...required])].map((name) => ({
        name: `${name} must not be empty`,
        that: hasValue(own, name),
      }));
      const values = mapped.reduce<Fields>(
        (result, { to, origin }) => withValue(result, to.path, expressionFor(own, to, origin)),
        {},
      );
      const create: Fields = {
        ...{ id: "create-record", type: target.type, connection: connection("http") },
        ...target.parameters,
        values: "${values}",
        // An application's own idempotency key expires, so it does not cover a later resend.
        ...(target.isIdempotent && { effect: "once" }),
        // An environment's steps share the keys of one name, which must start with a letter.
        once_per: { [process.replace(/^(?=\d)/, "p").slice(0, NAME_LENGTH_MAX)]: "key" },
        // Otherwise a second record with the same key would look as if it had been created.
        if_request_differs: "fail",
      };
      return {
        description: `Create ${target.title} from ${isFile ? `new files such as ${own.source}` : "requests"}, once for each ${own.key}.`,
        // `once_per` finds a repeated key, so each row of a file can succeed or fail alone.
        trigger: {
          ...starter.rewrite(own, connection).trigger,
          ...(isFile && { per: "document" }),
        },
        track: { [stemOf(own.key)]: key },
        steps: [
          { id: "check-fields", type: "validate", rules },
          { id: "map-record", type: "map", to: { key, values } },
          create,
        ],
        cases: [
          // Each application confirms a record in its own form, but all can refuse one like this.
          {
            name: "fails if the application refuses the record",
            input: [record(own, 1)],
            answers: { "create-record": { status: 400 } },
            expect: { state: "FAILED" },
          },
          {
            name: `creates nothing without ${own.key}`,
            input: [withValue(record(own, 1), pathOf(own, own.key), "")],
            expect: { error: "data", effects: [] },
          },
        ],
      };
    },
  };
}
