/** Print new values as YAML. Lines end in `\n` and start at column 0. */

import { isFields, resolvePlain } from "./document";

/** A short collection goes on one line. */
const INLINE_MAX = 56;
/** Characters that YAML forbids, treats as line breaks, or that look like a space. */
const NEEDS_ESCAPE = /[\p{Cc}\p{Cs}\p{Cf}\p{Zl}\p{Zp}\ufffe\uffff]|(?! )\p{Zs}/gu;
const UNSAFE_PLAIN =
  /^[-?:,[\]{}#&*!|>'"%@` ]|: | #|[: ]$|^(\.\.\.|<<|0[xo]|\+?\.(inf|nan)$)|^\+?\d+$/i;
const UNSAFE_IN_FLOW = /[,[\]{}:?#]/;

export type Quote = "'" | '"' | undefined;

/** The original text of list items, each with its dash. It is printed in place of the item. */
export const itemSources = new WeakMap<object, string>();

export function sourceOf(item: unknown): string | undefined {
  return isFields(item) ? itemSources.get(item) : undefined;
}

function isPrintable(text: string): boolean {
  return text.search(NEEDS_ESCAPE) < 0;
}

function printString(text: string, inFlow: boolean, quote: Quote): string {
  if (isPrintable(text) && quote !== '"') {
    const isUnsafe = UNSAFE_PLAIN.test(text) || (inFlow && UNSAFE_IN_FLOW.test(text));
    if (!quote && !isUnsafe && resolvePlain(text) === text) return text;
    if (quote || /["\\]/.test(text)) return `'${text.replaceAll("'", "''")}'`;
  }
  return JSON.stringify(text).replace(NEEDS_ESCAPE, (character) => {
    const code = character.codePointAt(0)!.toString(16);
    return code.length > 4 ? `\\U${code.padStart(8, "0")}` : `\\u${code.padStart(4, "0")}`;
  });
}

export function printKey(key: string): string {
  return printString(key, true, undefined);
}

/** Print a value on one line. `inFlow` says that it goes inside braces or brackets. */
export function printInline(value: unknown, inFlow: boolean, quote?: Quote): string {
  if (typeof value === "string") return printString(value, inFlow, quote);
  if (Array.isArray(value)) return `[${value.map(printFlowItem).join(", ")}]`;
  if (isFields(value)) return `{${Object.entries(value).map(printFlowEntry).join(", ")}}`;
  // Without an exponent, the server would take the rounded digits for an exact integer.
  const isHuge = typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return isHuge ? value.toExponential() : String(value ?? null);
}

export function printFlowEntry([key, value]: [string, unknown]): string {
  return `${printKey(key)}: ${printInline(value, true)}`;
}

/** Return an item's original text if that fits inside brackets. */
export function flowSourceOf(item: unknown): string | undefined {
  return sourceOf(item)?.match(/^- +(\{.*\})\n$/)?.[1];
}

export function printFlowItem(item: unknown): string {
  return flowSourceOf(item) ?? printInline(item, true);
}

export function indent(lines: string, columns: number): string {
  return lines.replace(/(^|\n)(?=[^\n])/g, `$1${" ".repeat(columns)}`);
}

function fitsOnOneLine(value: object): boolean {
  const isFlat = Object.values(value).every((each) => typeof each !== "object" || each === null);
  const line = isFlat && printInline(value, false);
  return Boolean(line && line.length <= INLINE_MAX && !line.includes("\\n"));
}

function isLiteralText(text: string): boolean {
  const isRegular = /^\S/.test(text) && !/ (\n|$)|\n\n$/.test(text);
  return text.includes("\n") && isRegular && isPrintable(text.replaceAll("\n", ""));
}

/** A value after `key:`. The head goes on the key's line, and the body is indented below it. */
export interface Printed {
  head: string;
  body: string;
}

export function printValue(value: unknown, quote?: Quote): Printed {
  if (typeof value === "string" && isLiteralText(value)) {
    return value.endsWith("\n") ? { head: " |", body: value } : { head: " |-", body: `${value}\n` };
  }
  if (typeof value !== "object" || value === null || fitsOnOneLine(value)) {
    return { head: ` ${printInline(value, false, quote)}`, body: "" };
  }
  const lines = Array.isArray(value) ? value.map(printItem) : Object.entries(value).map(printEntry);
  return { head: "", body: lines.join("") };
}

export function printEntry([key, value]: [string, unknown]): string {
  const { head, body } = printValue(value);
  return `${printKey(key)}:${head}\n${indent(body, 2)}`;
}

export function printItem(item: unknown): string {
  const source = sourceOf(item);
  if (source) return source;
  // A step gains fields later, so it starts in block style however short it is.
  const { head, body } =
    isFields(item) && "id" in item && "type" in item
      ? { head: "", body: Object.entries(item).map(printEntry).join("") }
      : printValue(item);
  return head ? `-${head}\n${indent(body, 2)}` : `- ${indent(body, 2).slice(2)}`;
}
