/** Find the fields that a step reads, but that no document of its sample input has. */

import type { KeyPath } from "@/process/document";
import type { Process, Step } from "@/process/model";
import { interpolations } from "../expressions/completion";
import { findReferences, quoteName } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import type { Catalog, FieldSchema } from "../forms/components";
import { findComponent } from "../forms/sections";
import type { SampleDocument } from "../samples/SampleProvider";
import { isRecord } from "../samples/shape";
import type { Problem } from "./problems";

/** These settings read a row, a list or an output instead of the step's input. */
const OTHER_INPUT =
  /^(lookup\.set|join\.(set|on)|repeat\.(until|input)|sql\.lookup\.(parameters|key))$/;
/** Matches an expression that expects a missing value, or that reads fields of a computed one. */
const UNDECIDABLE = /\$exists|\?[?:]|[\w`\])][{^]|(\)|\$\w[\w.]*)\.[{([$]|\*\.|~>\s*\|/;
const VARIABLE_FIELD = /\$(trigger|properties)(\.[A-Za-z_]\w*)+/g;
const NAMES_SHOWN = 8;

interface Source {
  keyPath: KeyPath;
  expression: string;
}

function sourcesIn(schema: FieldSchema, value: unknown, keyPath: KeyPath): Source[] {
  const kind = schema["x-kind"] ?? "";
  const isComputed = ["expression", "mapping", "template"].includes(kind);
  if (schema["x-of-response"] || kind === "steps") return [];
  if (typeof value === "string" && isComputed) {
    const ranges = kind === "template" ? interpolations(value) : [{ from: 0, to: value.length }];
    return ranges.map(({ from, to }) => ({ keyPath, expression: value.slice(from, to) }));
  }
  if (!isRecord(value) && !Array.isArray(value)) return [];
  return Object.entries(value).flatMap(([key, item]) => {
    const inner = isComputed
      ? schema
      : (schema.properties?.[key] ?? schema.items ?? schema.additionalProperties);
    return isRecord(inner) ? sourcesIn(inner, item, [...keyPath, key]) : [];
  });
}

/** An empty list says nothing about the fields of its items. */
function mayHave(value: unknown, path: Path): boolean {
  if (!path.length) return true;
  if (Array.isArray(value)) return !value.length || value.some((item) => mayHave(item, path));
  const [name = "", ...rest] = path;
  return isRecord(value) && Object.hasOwn(value, name) && mayHave(value[name], rest);
}

/** An optional object that is null in the whole sample says nothing about its fields either. */
function isInsideNull(values: readonly unknown[], [name, ...rest]: Path): boolean {
  if (name === undefined) return false;
  const owners = values.flat().filter(isRecord);
  const inner = owners.filter((each) => Object.hasOwn(each, name)).map((each) => each[name]);
  return inner.length > 0 && (inner.every((each) => each === null) || isInsideNull(inner, rest));
}

/** `$trigger` is checked only if the sample came from a real trigger. */
function missingVariable(expression: string, input: readonly SampleDocument[], trigger: unknown) {
  const variables = {
    $trigger: trigger ?? [],
    $properties: input.filter((each) => !each.isDeclared).map((each) => each.properties),
  };
  return expression.match(VARIABLE_FIELD)?.find((name) => !mayHave(variables, name.split(".")));
}

function ofStep(step: Step, catalog: Catalog, input: readonly SampleDocument[], trigger: unknown) {
  const values = input.map(({ value }) => value);
  const names = [...new Set(values.filter(isRecord).flatMap(Object.keys))];
  const listed = names.slice(0, NAMES_SHOWN).join(", ") + (names.length > NAMES_SHOWN ? ", …" : "");
  const own = findComponent(catalog, "step", step.data)?.fields.properties;
  const properties = { when: { "x-kind": "expression" }, ...own } as FieldSchema["properties"];
  const typed = step.type === "validate" && isRecord(step.data.fields) ? step.data.fields : {};
  const sources: Source[] = [
    ...sourcesIn({ properties }, step.data, []),
    ...Object.keys(typed).map((name) => ({
      keyPath: ["fields", name],
      expression: quoteName(name),
    })),
  ];
  const sampled = input[0]?.isDeclared ? [] : values;
  const isMissing = (path: Path) => !mayHave(values, path) && !isInsideNull(sampled, path);
  return sources.flatMap(({ keyPath, expression }): Problem[] => {
    if (OTHER_INPUT.test(`${step.type}.${keyPath[0]}`) || UNDECIDABLE.test(expression)) return [];
    const missing = findReferences(expression).find(({ path }) => isMissing(path));
    const field = missing ? missing.path.join(".") : missingVariable(expression, input, trigger);
    if (!field) return [];
    const others = missing && listed ? `, whose fields are ${listed}` : "";
    return [
      {
        severity: "warning",
        message: `\`${field}\` has no value in the ${input[0]?.isDeclared ? "source" : "sample"}${others}.`,
        location: step.id,
        path: step.path,
        keyPath: [...step.keyPath, ...keyPath],
      },
    ];
  });
}

export function missingFields(
  process: Process,
  catalog: Catalog,
  inputs: Readonly<Record<string, readonly SampleDocument[]>>,
  trigger?: unknown,
): Problem[] {
  return process.steps.flatMap((step) => {
    const input = Object.hasOwn(inputs, step.id) ? inputs[step.id]! : [];
    return input.length ? ofStep(step, catalog, input, trigger) : [];
  });
}
