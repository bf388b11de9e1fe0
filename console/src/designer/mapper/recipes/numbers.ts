/** Detect number formats, and write and read the expressions that convert between them. */

import { bestFits, HOLE, isSame, match, quote } from "./patterns";

export interface NumberConversion {
  kind: "number";
  /** A key of `NOTATIONS`. Empty until the user has chosen. */
  from: string;
  /** A key of `NOTATIONS` for a string, or `number`. */
  to: string;
  /** Undefined keeps all decimals of a number. */
  decimals?: number;
  /** Whether the expression only replaces separators. Only a parsed expression has this. */
  isUnchecked?: true;
  /** Whether `$number` is inside `$formatNumber`. Only a parsed expression has this. */
  callsNumber?: true;
}

export const PLAIN = "1234.56";
/** The separators of thousands and decimals, by example. */
export const NOTATIONS: Record<string, [thousands: string, decimal: string]> = {
  [PLAIN]: ["", "."],
  "1,234.56": [",", "."],
  "1.234,56": [".", ","],
  "1234,56": ["", ","],
  "1 234,56": [" ", ","],
  "1'234.56": ["'", "."],
};
export const DECIMALS = [0, 1, 2, 3, 4, 5, 6];
const DECIMALS_DEFAULT = 2;

/** Spreadsheets separate thousands with no-break spaces. */
const asPattern = (mark: string) => ({ ".": "\\.", " ": "[ \u00a0\u202f]" })[mark] ?? mark;

function parse(notation: string, text: string): number | undefined {
  const [thousands, decimal] = NOTATIONS[notation]!;
  const grouped = thousands && `|[1-9]\\d{0,2}(?:${asPattern(thousands)}\\d{3})+`;
  const parts = new RegExp(`^(-?)(\\d+${grouped})(?:${asPattern(decimal)}(\\d+))?$`).exec(text);
  return parts ? Number(`${parts[1]}${parts[2]!.replace(/\D/g, "")}.${parts[3] ?? 0}`) : undefined;
}

export function fitsNotation(notation: string, text: string): boolean {
  return parse(notation, text) !== undefined;
}

/** Return the notations that fit the examples best, one for each way to read them. */
export function detectNotations(examples: readonly string[]): string[] {
  const best = bestFits(Object.keys(NOTATIONS), examples, fitsNotation);
  const readings = best.map((notation) => examples.map((text) => parse(notation, text)).join());
  return best.filter((_, at) => readings.indexOf(readings[at]!) === at);
}

export function proposeNumber(examples: readonly string[], isText: boolean): NumberConversion {
  const notations = isText ? detectNotations(examples) : [];
  const from = notations.length > 1 ? "" : (notations[0] ?? PLAIN);
  return { kind: "number", from, to: "number" };
}

/** Return an expression for a plain number, which fails unless the value has the notation. */
function writeParsed(value: string, notation: string): string {
  if (notation === PLAIN) return value;
  const [thousands, decimal] = NOTATIONS[notation]!;
  const options = [
    `"decimal": ${quote(decimal)}`,
    ...(thousands ? [`"grouping": ${quote(thousands)}`, '"strict": true'] : []),
  ];
  return `$parse_decimal(${value}, "${thousands ? "#,##" : ""}0.#", {${options.join(", ")}})`;
}

function writeReplaced(value: string, notation: string): string {
  const [thousands, decimal] = NOTATIONS[notation]!;
  const pattern = `/${asPattern(thousands)}(\\d{3})\\b/`;
  const digits = thousands ? `$replace(${value}, ${pattern}, "$1")` : value;
  return decimal === "." ? digits : `$replace(${digits}, ",", ".")`;
}

type Output = Pick<NumberConversion, "to" | "decimals" | "callsNumber">;

function writeOutput(plain: string, { to, decimals, callsNumber }: Output): string {
  const places = decimals ?? DECIMALS_DEFAULT;
  const rounded = `$round_half_up(${plain}, ${places})`;
  if (to === "number") return `$number(${decimals === undefined ? plain : rounded})`;
  const [thousands, decimal] = NOTATIONS[to]!;
  if (!thousands) return decimal === "." ? rounded : `$replace(${rounded}, ".", ",")`;
  const picture = quote(`#${thousands}##0${places ? decimal + "0".repeat(places) : ""}`);
  const marks = `{"grouping-separator": ${quote(thousands)}, "decimal-separator": "${decimal}"}`;
  const number = callsNumber ? `$number(${rounded})` : rounded;
  return `$formatNumber(${number}, ${picture}${thousands === "," ? "" : `, ${marks}`})`;
}

export function writeNumber(value: string, conversion: NumberConversion): string {
  const { from, isUnchecked } = conversion;
  const writePlain = isUnchecked ? writeReplaced : writeParsed;
  return from ? writeOutput(writePlain(value, from), conversion) : value;
}

/** The most specific patterns come first, because a hole also matches a nested call. */
const SOURCES = Object.keys(NOTATIONS)
  .flatMap((from) => [
    { source: { from }, pattern: writeParsed(HOLE, from) },
    { source: { from, isUnchecked: true as const }, pattern: writeReplaced(HOLE, from) },
  ])
  .toSorted((a, b) => b.pattern.length - a.pattern.length);

export function readNumber(expression: string): [string, NumberConversion] | undefined {
  if (!/^\s*\$(number|round_half_up|replace|formatNumber)\b/.test(expression)) return undefined;
  const spelling = /\$formatNumber\(\s*\$number\b/.test(expression) && {
    callsNumber: true as const,
  };
  for (const to of ["number", ...Object.keys(NOTATIONS)]) {
    for (const decimals of [...DECIMALS, undefined]) {
      const output = { to, decimals, ...spelling };
      const [plain] = match(writeOutput(HOLE, output), expression) ?? [];
      for (const { source, pattern } of plain ? SOURCES : []) {
        const [value] = match(pattern, plain!) ?? [];
        const conversion = { kind: "number", ...source, ...output } as const;
        if (value && isSame(writeNumber(value, conversion), expression)) return [value, conversion];
      }
    }
  }
  return undefined;
}
