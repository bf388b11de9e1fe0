/**
 * Edit steps that read or write files.
 *
 * A write makes one file per document. One file for all documents is therefore a `combine` step,
 * which serializes them without holding them in memory, followed by a write of its bytes.
 */

import { valueAt } from "@/process/document";
import type { Fields } from "@/process/document";
import { setValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import type { Slot, Step } from "@/process/model";
import { insertStep, removeStep, stepIds, uniqueId } from "@/process/stepEdits";
import { quoteName } from "../../expressions/paths";
import { isRecord } from "../../samples/shape";
import type { Component } from "../components";
import type { Placement } from "../context";
import type { OnChange } from "../editors";
import type { FieldChanges } from "../refinements";
import { formatOfName, hasExtension } from "./formats";

const FORMAT_FIELDS = ["format", "charset", "layout", "schema"];
const UNCOMBINABLE = ["text", "bytes"];
/** Matches a `${...}` that reads the document, and not only what a whole execution shares. */
const DOCUMENT_PART = /[-_]?\$\{(?!\s*\$(?:now|millis|trigger|execution|environment)\b)[^}]*\}/g;
const EXECUTION_PART = "-${$execution.id}";
const CONTENT_HASH = "$sha256($serialize($))";

export function writesFiles({ fields }: Component): boolean {
  return ["path", "format", "on_same_path"].every((name) => fields.properties?.[name]);
}

/** Return the `combine` step directly before a step. */
export function combinerOf({ list, index }: Step): Step | undefined {
  const previous = list.steps[index - 1];
  return previous?.type === "combine" ? previous : undefined;
}

/** Return the `combine` step whose format is that of the written file. */
function serializerOf(write: Step): Step | undefined {
  const combiner = combinerOf(write);
  return combiner?.data.format && write.data.format === "bytes" ? combiner : undefined;
}

/** Return the format that a new step needs if it writes the file of the preceding `combine`. */
export function combinedFormat(component: Component, { list, index }: Slot): Fields {
  const previous = list.steps[index - 1];
  const format = previous?.type === "combine" && previous.data.format;
  if (!format || !writesFiles(component)) return {};
  return { format: format === "text" ? "text" : "bytes" };
}

export function readsDocument(path: unknown): boolean {
  return typeof path === "string" && path.search(DOCUMENT_PART) >= 0;
}

/** Return whether each arriving file or request would replace the output of the previous one. */
export function replacesEarlierFile(trigger: Fields | undefined, write: Fields): boolean {
  const { path, if_exists = "replace" } = write;
  return (
    /\.(watch|listen)$/.test(String(trigger?.type)) &&
    if_exists === "replace" &&
    typeof path === "string" &&
    !!path &&
    !path.includes("${")
  );
}

/** Return what goes wrong if a write appends a whole file of its format to another. */
export function appendProblem(write: Step): string | undefined {
  if (write.data.if_exists !== "append") return undefined;
  const { format = "json", layout } = (serializerOf(write) ?? write).data;
  if (format === "csv" && serializerOf(write) && valueAt(layout, ["header"]) !== false)
    return "Each append repeats the header row. Choose “Append each document” to write the header once.";
  if (["json", "xml", "excel", "parquet"].includes(String(format)))
    return "Appending makes a file of this format invalid. Choose JSON Lines or CSV.";
}

export function withExecutionId(path: string): string {
  return path.replace(/(?=(\.\w+)*$)/, () => EXECUTION_PART);
}

/** Return whether a write's content can be a part of a larger file. */
export function canCombine({ data }: Step): boolean {
  return data.content === undefined && !UNCOMBINABLE.includes(String(data.format));
}

export function pick(fields: Fields, names: readonly string[]): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => names.includes(name)));
}

function setFields(text: string, step: Step, fields: Fields): string {
  return Object.entries(fields).reduce(
    (edited, [name, value]) =>
      value === step.data[name] ? edited : setValue(edited, [...step.keyPath, name], value),
    text,
  );
}

export function writeOneFile(text: string, write: Step): string {
  const { path, format = formatOfName(path) ?? "json" } = write.data;
  const fixed = readsDocument(path)
    ? String(path)
        .replace(DOCUMENT_PART, "")
        .replace(/(^|\/)(?=\.\w+$|$)/, "$1all")
        .replace(/(^|\/)\/+/g, "$1")
    : path;
  const process = parseProcess(text);
  const unique = replacesEarlierFile(process.trigger, { ...write.data, path: fixed })
    ? withExecutionId(String(fixed))
    : fixed;
  const id = uniqueId("combine", stepIds(process));
  const combiner = { id, type: "combine", ...pick({ ...write.data, format }, FORMAT_FIELDS) };
  const changes = {
    path: unique,
    format: "bytes",
    charset: undefined,
    layout: undefined,
    schema: undefined,
  };
  return insertStep(setFields(text, write, changes), write, combiner);
}

/** Return an expression that differs between the documents: an identifier, or else a hash. */
function distinguisher(documents: readonly unknown[]): string {
  const names = Object.keys(documents.find(isRecord) ?? {});
  const key = [/^id$/i, /^(key|number|code|sku)$|[_ ]id$/i]
    .flatMap((pattern) => names.filter((name) => pattern.test(name)))
    .find((name) => {
      const values = documents.map((each) => String(valueAt(each, [name]) ?? ""));
      return (
        new Set(values).size === values.length && values.every((each) => /^[\w-]+$/.test(each))
      );
    });
  return key ? quoteName(key) : CONTENT_HASH;
}

export function writeFilePerDocument(text: string, write: Step, sample: readonly unknown[]) {
  const [combiner, serializer] = [combinerOf(write), serializerOf(write)];
  const old = String(write.data.path ?? ".json");
  const part = `\${${distinguisher(sample)}}`;
  const [, stem = "", extension = ""] = /^(.*?)(\.\w+)?$/s.exec(old)!;
  const path =
    readsDocument(old) || write.data.if_exists === "append"
      ? old
      : `${stem}${/(^|\/)$/.test(stem) ? "" : "-"}${part}${extension}`;
  const edited = setFields(text, write, { path, ...pick(serializer?.data ?? {}, FORMAT_FIELDS) });
  return combiner ? removeStep(edited, combiner) : edited;
}

interface Form {
  value: Fields;
  onChange: OnChange;
  placement?: Placement;
}

/**
 * Return the value and the change handler for a component's form. The format follows the file's
 * extension, and the format of a preceding `combine` is edited as if it were the step's own.
 */
export function fileForm(component: Component, form: Form): Form & { changes?: FieldChanges } {
  const fields = component.fields.properties ?? {};
  const nameField = ["path", "pattern"].find((name) => component.fields.required?.includes(name));
  if (!nameField || !fields.format?.enum?.includes("csv")) return form;
  const { placement } = form;
  const serializer = placement && writesFiles(component) && serializerOf(placement.step);
  const value = serializer
    ? { ...form.value, ...pick(serializer.data, FORMAT_FIELDS) }
    : form.value;
  const set: OnChange = (path, next) => {
    if (!serializer || !FORMAT_FIELDS.includes(String(path[0]))) return form.onChange(path, next);
    // Without a format, `combine` outputs a list instead of bytes.
    const kept = path[0] === "format" ? (next ?? "json") : next;
    placement.store.setField([...serializer.keyPath, ...path], kept);
  };
  const onChange: OnChange = (path, next) => {
    set(path, next);
    if (path[0] === "if_exists" && next === "append" && typeof value.path === "string")
      set(["path"], value.path.replace(EXECUTION_PART, ""));
    const implied = path[0] === nameField && formatOfName(next);
    const format = value.format ?? fields.format?.default;
    if (!implied || implied === format || implied === formatOfName(value[nameField])) return;
    if (hasExtension(format) && value.content === undefined) set(["format"], implied);
  };
  const formats = fields.format.enum.filter((each) => !UNCOMBINABLE.includes(each));
  const changes: FieldChanges = serializer
    ? {
        format: { enum: formats },
        content: { isHidden: value.content === undefined },
        on_same_path: { isHidden: value.on_same_path === undefined },
      }
    : {};
  return { value, onChange, changes };
}
