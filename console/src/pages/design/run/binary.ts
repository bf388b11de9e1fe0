/** Recognise binary content, which a draft run returns as text with `\xNN` for each invalid byte. */

import { isFields } from "@/process/document";
import { formatBytes } from "@/ui/format";

const ESCAPED_BYTE = /\\x[89a-f][0-9a-f]/g;

export function isBinary(value: unknown): value is string {
  return typeof value === "string" && value.includes("\0") && value.search(ESCAPED_BYTE) >= 0;
}

export function binaryKind(content: string): { title: string; extension: string } {
  if (!content.startsWith("PK\x03\x04")) return { title: "File content", extension: "" };
  return content.includes("xl/workbook.xml")
    ? { title: "Excel file", extension: ".xlsx" }
    : { title: "ZIP archive", extension: ".zip" };
}

/** Return the kind and the size of binary content, such as "Excel file, 5 kB". */
export function describeBinary(content: string): string {
  const size = new TextEncoder().encode(content.replace(ESCAPED_BYTE, "?")).length;
  return `${binaryKind(content).title}, ${formatBytes(size)}`;
}

export function withoutBinary(value: unknown): unknown {
  if (isBinary(value)) return `(${describeBinary(value)})`;
  if (Array.isArray(value)) return value.map(withoutBinary);
  if (!isFields(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, withoutBinary(each)]));
}
