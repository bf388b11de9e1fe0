import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { isFields } from "@/process/document";
import type { Fields, KeyPath } from "@/process/document";
import { parseProcess } from "@/process/model";
import type { Process, Step } from "@/process/model";
import { formatBytes, plural } from "@/ui/format";
import { formatOfName } from "../forms/files/formats";
import type { Sample } from "./SampleProvider";

type Body = Schema<"PreviewBody">;

interface FileSource {
  fields: Fields;
  keyPath: KeyPath;
  step?: Step;
}

export const DOCUMENTS_MAX = 20;
export const FILE_BYTES_MAX = 5_000_000;

export function toBase64(file: File): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).split(",")[1] ?? "");
    reader.onerror = () => reject(new Error(`${file.name} cannot be read. Choose it again.`));
    reader.readAsDataURL(file);
  });
}

/** Return the watch trigger or, if the trigger brings no data, the first step that reads a file. */
export function fileSource({ trigger, steps }: Process): FileSource | undefined {
  const type = String(trigger?.type ?? "manual");
  if (type.endsWith(".watch")) return { fields: trigger!, keyPath: ["trigger"] };
  if (!["manual", "schedule"].includes(type)) return undefined;
  const step = steps.find(({ type }) => type.endsWith(".read") || type === "object.get");
  return step && { fields: step.data, keyPath: step.keyPath, step };
}

export function formatOf({ fields, step }: FileSource): unknown {
  return fields.format ?? (step ? "json" : "csv");
}

/** Return a string that differs if a source's settings give a file other values. */
export function readingOf({ charset, layout, schema }: Fields): string {
  const { kinds, ...rest } = isFields(layout) ? layout : {};
  const converted = Object.entries(isFields(kinds) ? kinds : {}).filter(
    ([, kind]) => kind !== "text",
  );
  return JSON.stringify([charset, rest, converted, schema]);
}

/** Return the draft's main process. */
export function processIn(files: Readonly<Record<string, string>> = {}): Process {
  const [, text = ""] = Object.entries(files).find(([path]) => path.startsWith("processes/")) ?? [];
  return parseProcess(text);
}

/** Return the settings with which a draft's source reads files, unless `name` has another format. */
export function sourceSettings(
  environment: string | undefined,
  files: Record<string, string> = {},
  name = "",
) {
  const source = fileSource(processIn(files));
  if (!source) return undefined;
  const { schema, charset, layout } = source.fields;
  const format = formatOf(source);
  if (typeof schema !== "string" && (formatOfName(name) ?? format) !== format) return undefined;
  return {
    environment,
    files,
    schema_name: typeof schema === "string" ? schema : undefined,
    format: format as Body["format"],
    charset: charset as Body["charset"],
    layout: isFields(layout) ? layout : undefined,
  };
}

/** Let the server read the first records of a file, as a process would. */
export async function requestPreview(file: File, limit: number, settings?: Partial<Body>) {
  const { name, size } = file;
  if (size > FILE_BYTES_MAX) {
    const sizes = `${formatBytes(size)}, and an upload may have ${formatBytes(FILE_BYTES_MAX)}`;
    throw new Error(`${name} has ${sizes}. Upload the first part of it.`);
  }
  return request("post", "/files/preview", {
    body: { ...settings, name, base64: await toBase64(file), limit },
  });
}

/** Return a file's first records or, if it has only a header, one record without values. */
export async function previewFile(file: File, settings?: Partial<Body>): Promise<Sample> {
  const { name } = file;
  const { records, columns, rejected, warnings } = await requestPreview(
    file,
    DOCUMENTS_MAX,
    settings,
  );
  if (!records.length && !rejected.length && columns.length) {
    const value = Object.fromEntries(columns.map((column) => [column, null]));
    return { origin: `Header of ${name}`, documents: [{ value }] };
  }
  const [first] = rejected;
  const skipped = first
    ? [
        `Skipped ${plural(rejected.length, "invalid record")}, first at position ${first.position}: ${first.reason}`,
      ]
    : [];
  if (!records.length) throw new Error(`${name} contains no valid records. ${skipped.join()}`);
  const documents = records.map((value) => ({ value }));
  const reading = settings && readingOf({ ...settings, schema: settings.schema_name });
  return { origin: name, documents, warnings: [...skipped, ...warnings], reading };
}
