/** Give the forms and the mapper the fields that imported operations take and return. */

import type { Fields } from "@/process/document";
import { TRIGGER } from "@/process/model";
import type { Process } from "@/process/model";
import { findReferences } from "../expressions/paths";
import { isPath } from "../expressions/tokens";
import type { Component, FieldSchema, ImportedOperations } from "../forms/components";
import { producerOf } from "./dataFlow";
import { findField, isRecord, shapeOfSchema } from "./shape";
import type { Shape } from "./shape";

type Operation = ImportedOperations["items"][number];

function shapeOf(imported: ImportedOperations, { type }: Operation, schema: unknown): Shape {
  return shapeOfSchema({ allOf: [schema], schemas: imported.schemas[type.split(".")[0]!] });
}

function find(imported: ImportedOperations | undefined, step: Fields | undefined) {
  return imported?.items.find(({ type }) => type === step?.type);
}

/** Return the fields that a step takes: those of its body or record, or else its inputs. */
export function inputShape(imported: ImportedOperations | undefined, step: Fields | undefined) {
  const operation = find(imported, step);
  if (!imported || !operation) return undefined;
  const { inputs, fields } = operation;
  const required = fields.required?.filter((name) => name in inputs);
  return shapeOf(
    imported,
    operation,
    inputs.body ??
      (operation.group === "applications" ? inputs.values : undefined) ?? {
        properties: inputs,
        required,
      },
  );
}

/** Deeper objects are entered as free-form fields, which keeps the form of a large body short. */
const FORM_DEPTH_MAX = 3;

function fieldSchema(shape: Shape, depth: number, isOpen: boolean): FieldSchema {
  const { type, isList, children, choices, description } = shape;
  const field: FieldSchema = { "x-kind": "template", description };
  if (isList || type === "any") return field;
  if (type !== "object") return { ...field, type, enum: choices };
  if (!children.length || depth > FORM_DEPTH_MAX) return field;
  return {
    ...field,
    isOpen,
    properties: Object.fromEntries(
      children.map((each) => [each.name, fieldSchema(each, depth + 1, isOpen)]),
    ),
    required: children.filter((each) => each.isRequired).map((each) => each.name),
  };
}

/** Give the inputs of an imported operation their declared types, choices and fields. */
export function withInputTypes(imported: ImportedOperations | undefined, component: Component) {
  const operation = find(imported, { type: component.type });
  if (!imported || !operation) return component;
  const properties = { ...component.fields.properties };
  // A profile declares only the main fields of a record, and others pass through.
  const isOpen = operation.group === "applications";
  for (const [name, schema] of Object.entries(operation.inputs)) {
    const field = fieldSchema(shapeOf(imported, operation, schema), 1, isOpen);
    const isMatch = operation.is_profile && name === "match";
    properties[name] = {
      ...field,
      ...(isMatch && { prefersFields: true }),
      description: properties[name]?.description,
    };
  }
  return { ...component, fields: { ...component.fields, properties } };
}

/** Return the list that `paginate_items` selects from a page, if it is a path. */
function pageItems(page: Shape, items: unknown): Shape | undefined {
  if (typeof items !== "string" || !items.trim()) return page;
  const [first, second] = isPath(items) ? findReferences(items) : [];
  return first && !second ? findField(page, first.path) : undefined;
}

function outputShape(imported: ImportedOperations, step: Fields): Shape | undefined {
  const operation = find(imported, step);
  const output = step.output ?? (operation?.effect === "pure" ? "replace" : "keep");
  if (!operation || output === "keep") return undefined;
  if (isRecord(output) && output.property) return undefined;
  const body = operation.output;
  const schema =
    step.response === "full" ? { properties: { status: { type: "number" }, body } } : body;
  const confirmed = step.paginate
    ? undefined
    : operation.fields.properties?.paginate_items?.default;
  const result = pageItems(shapeOf(imported, operation, schema), step.paginate_items ?? confirmed);
  if (!result) return undefined;
  const children = isRecord(output) ? [{ ...result, name: String(output.into) }] : result.children;
  return { name: "", type: "object", isList: false, children };
}

/** Return the fields that reach each step that follows an imported operation, by step ID. */
export function resultShapes(imported: ImportedOperations | undefined, process: Process) {
  const shapes: Record<string, Shape> = {};
  if (!imported?.items.length) return shapes;
  for (const step of process.steps) {
    const producer = producerOf(step);
    const shape = producer && producer !== TRIGGER && outputShape(imported, producer.data);
    if (shape && shape.children.length) shapes[step.id] = shape;
  }
  return shapes;
}
