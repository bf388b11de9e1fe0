/** Present a row that its reader could not parse. */

import type { Schema } from "@/api/client";
import { decodeText } from "./readable";

type Stored = Pick<Schema<"DeadLetter">, "error_code" | "documents">;

export const isUnread = ({ error_code: code }: Pick<Stored, "error_code">) => code === "bad_record";

/** Return whether a trigger has stored the dead letter, under the ID of its file or source. */
export function isOfTrigger(deadLetter: { environment: string; execution: string }): boolean {
  return deadLetter.execution.startsWith(`${deadLetter.environment}/`);
}

/** Return whether a trigger has refused a file or a message without keeping a row of it. */
export function isWholeInput(deadLetter: Schema<"DeadLetter">): boolean {
  return (
    isUnread(deadLetter) && isOfTrigger(deadLetter) && deadLetter.documents?.[0]?.value == null
  );
}

/** Return an unreadable row as its file has it, unless that is no text. */
export function lineOf(deadLetter: Stored): string | undefined {
  if (!isUnread(deadLetter)) return undefined;
  const value = deadLetter.documents?.[0]?.value;
  const encoded = (value as { $bytes?: unknown } | null | undefined)?.$bytes;
  const text = typeof encoded === "string" ? decodeText(encoded) : value;
  return typeof text === "string" ? text.replace(/\r?\n$/, "") : undefined;
}

/** Return the cells of a table's unreadable row, by header. */
export function cellsOf(deadLetter: Stored): Record<string, unknown> | undefined {
  const properties = deadLetter.documents?.[0]?.properties as { cells?: Record<string, unknown> };
  return isUnread(deadLetter) ? properties?.cells : undefined;
}

/** Return the value from which a correction starts. */
export function correctable(deadLetter: Stored): unknown {
  return cellsOf(deadLetter) ?? lineOf(deadLetter) ?? deadLetter.documents?.[0]?.value;
}
