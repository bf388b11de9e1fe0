/** Detect date formats, and write and read the expressions that convert between them. */

import { tokenize, topLevel } from "../../expressions/tokens";
import { bestFits, isSame, match, quote, unquote } from "./patterns";

export interface DateConversion {
  kind: "date";
  /** A JSONata picture, `iso`, `seconds` or `milliseconds`. Empty until the user has chosen. */
  from: string;
  to: string;
  /** An IANA name, or `AS_WRITTEN`. */
  zone: string;
  /** Whether `$number` is around a count of seconds. Only a parsed expression has this. */
  callsNumber?: true;
}

/** Keeps the date and time of an ISO 8601 value with seconds, whatever its UTC offset. */
export const AS_WRITTEN = "as written";
export const ISO_DATE = "[Y0001]-[M01]-[D01]";
const COMPACT_DATE = "[Y0001][M01][D01]";
const OPERATOR = /^([-+&?<>=!~:]|(and|or|in)$)/;
const TIMES = [" [H01]:[m01]", " [H01]:[m01]:[s01]"];
const withTimes = (date: string) => [date, ...TIMES.map((time) => date + time)];

export const SOURCE_FORMATS = [
  "iso",
  ...["[D01].[M01].[Y0001]", "[D01]/[M01]/[Y0001]", "[M01]/[D01]/[Y0001]"].flatMap(withTimes),
  "[M01]/[D01]/[Y0001] [h]:[m01] [PN]",
  "[M01]/[D01]/[Y0001] [h]:[m01]:[s01] [PN]",
  "[D01]-[M01]-[Y0001]",
  "[M01]-[D01]-[Y0001]",
  ...withTimes("[Y0001]/[M01]/[D01]"),
  COMPACT_DATE,
  "[D] [MNn] [Y0001]",
  "[D01]-[MNn,3-3]-[Y0001]",
  "[MNn] [D], [Y0001]",
  "seconds",
  "milliseconds",
];

export const OUTPUT_FORMATS = [
  ISO_DATE,
  "[D01].[M01].[Y0001]",
  "[D01]/[M01]/[Y0001]",
  "[M01]/[D01]/[Y0001]",
  COMPACT_DATE,
  "[D] [MNn] [Y0001]",
  "[MNn,3-3] [D], [Y0001]",
  `${ISO_DATE} [H01]:[m01]:[s01]`,
  "[D01].[M01].[Y0001] [H01]:[m01]",
  "[D01]/[M01]/[Y0001] [H01]:[m01]",
  "[M01]/[D01]/[Y0001] [h]:[m01] [PN]",
  "[H01]:[m01]",
  `${ISO_DATE}T[H01]:[m01]:[s01]`,
  `${ISO_DATE}T[H01]:[m01]:[s01][Z01:01]`,
  "iso",
  "seconds",
  "milliseconds",
];

/** The type that each ISO 8601 output format has, and so gives a new column. */
export const DATE_TYPES: Record<string, string | undefined> = {
  [ISO_DATE]: "date",
  [`${ISO_DATE}T[H01]:[m01]:[s01]`]: "timestamp",
  [`${ISO_DATE}T[H01]:[m01]:[s01][Z01:01]`]: "timestamptz",
  iso: "timestamptz",
};

const DAY = "(0?[1-9]|[12]\\d|3[01])";
const MONTH_NAME = "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*";
/** An example of each component of a picture, and the text that it accepts. */
const COMPONENTS: Record<string, [example: string, pattern: string]> = {
  "[Y0001]": ["2026", "[12]\\d{3}"],
  "[M01]": ["12", "(0?[1-9]|1[0-2])"],
  "[MNn]": ["December", MONTH_NAME],
  "[MNn,3-3]": ["Dec", MONTH_NAME],
  "[D01]": ["31", DAY],
  "[D]": ["31", DAY],
  "[H01]": ["14", "\\d\\d?"],
  "[h]": ["2", "\\d\\d?"],
  "[m01]": ["05", "\\d\\d"],
  "[s01]": ["09", "\\d\\d"],
  "[PN]": ["PM", "[ap]m"],
  "[Z01:01]": ["+01:00", "[+-]\\d\\d:\\d\\d"],
};
const NAMED: Record<string, [example: string, pattern: string]> = {
  iso: [
    "2026-12-31T14:05:09.000Z",
    "\\d{4}-\\d\\d-\\d\\d([T ]\\d\\d:\\d\\d[\\d:.]*(Z|[+-][\\d:]+)?)?",
  ],
  seconds: ["1798725909 (Unix seconds)", "[1-3]\\d{9}"],
  milliseconds: ["1798725909000 (Unix milliseconds)", "[1-3]\\d{12}"],
};

function isNamed(format: string): boolean {
  return Object.hasOwn(NAMED, format);
}

function expand(format: string, column: 0 | 1): string {
  if (isNamed(format)) return NAMED[format]![column];
  return format.replace(/\[.*?\]/g, (component) => COMPONENTS[component]?.[column] ?? component);
}

/** Return 31 December 2026 in a format. */
export function exampleOf(format: string): string {
  return expand(format, 0);
}

export function fitsDateFormat(format: string, text: string): boolean {
  if (format === COMPACT_DATE && text.length !== 8) return false;
  const escaped = isNamed(format) ? format : format.replaceAll(".", "\\.");
  return new RegExp(`^${expand(escaped, 1)}$`, "i").test(text);
}

/** Return the formats that fit the examples best. There are two for dates such as 01/02/2026. */
export function detectDateFormats(examples: readonly string[]): string[] {
  return bestFits(SOURCE_FORMATS, examples, fitsDateFormat);
}

/** Return a conversion to an ISO date. Its source format stays open unless the examples show it. */
export function proposeDate(examples: readonly string[]): DateConversion {
  const formats = detectDateFormats(examples);
  const from = formats.length === 1 ? formats[0]! : "";
  const hasOffset = from === "iso" && examples.some((text) => /:\d\d:.*[+-][\d:]+$/.test(text));
  return { kind: "date", from, to: ISO_DATE, zone: hasOffset ? AS_WRITTEN : "UTC" };
}

/** Return whether the output names an instant, and not only a local date or time. */
function isAbsolute(format: string): boolean {
  return isNamed(format) || format.includes("[Z");
}

export function mayKeepLocalTime({ from, to }: DateConversion): boolean {
  return from === "iso" && !isAbsolute(to);
}

export function dependsOnZone({ from, to }: DateConversion): boolean {
  return isNamed(from) || isAbsolute(to);
}

/** Put a value in parentheses if it has an operator that binds less tightly than `*`. */
function factor(value: string): string {
  const tokens = tokenize(value);
  const isCompound = topLevel(tokens).some((at) => OPERATOR.test(tokens[at]!.text));
  return isCompound ? `(${value})` : value;
}

function writeInstant(value: string, conversion: DateConversion, zone: string): string {
  const { from } = conversion;
  const count = conversion.callsNumber ? `$number(${value})` : value;
  if (from === "seconds") return `$fromMillis(${factor(count)} * 1000)`;
  if (from === "milliseconds") return `$fromMillis(${count})`;
  if (conversion.zone === AS_WRITTEN && mayKeepLocalTime(conversion)) {
    return `$instant($substring(${value}, 0, 19), ${zone})`;
  }
  if (from === "iso") return `$instant(${value}, ${zone})`;
  return `$instant(${from === COMPACT_DATE ? `$string(${value})` : value}, ${zone}, ${quote(from)})`;
}

export function writeDate(value: string, conversion: DateConversion): string {
  const { from, to } = conversion;
  if (!from) return value;
  const zone = quote(conversion.zone === AS_WRITTEN ? "UTC" : conversion.zone);
  const instant = writeInstant(value, conversion, zone);
  if (to === "iso") return instant;
  if (to === "seconds") return `$floor($toMillis(${instant}) / 1000)`;
  if (to === "milliseconds") return `$toMillis(${instant})`;
  return `$format_time(${instant}, ${quote(to)}, ${zone})`;
}

/** The patterns of `writeInstant`. Their holes are the value, the zone and the picture. */
const INSTANTS: [pattern: string, known: Partial<DateConversion>][] = [
  ["$fromMillis($number(§) * 1000)", { from: "seconds", callsNumber: true }],
  ["$fromMillis($number(§))", { from: "milliseconds", callsNumber: true }],
  ["$fromMillis((§) * 1000)", { from: "seconds" }],
  ["$fromMillis(§ * 1000)", { from: "seconds" }],
  ["$fromMillis(§)", { from: "milliseconds" }],
  ["$instant($substring(§, 0, 19), §)", { from: "iso", zone: AS_WRITTEN }],
  ["$instant(§, §)", { from: "iso" }],
  ["$instant($string(§), §, §)", {}],
  ["$instant(§, §, §)", {}],
];
const OUTPUTS = {
  "$format_time(§, §, §)": "",
  "$floor($toMillis(§) / 1000)": "seconds",
  "$toMillis(§)": "milliseconds",
  "§": "iso",
};

export function readDate(expression: string): [string, DateConversion] | undefined {
  for (const [output, named] of Object.entries(OUTPUTS)) {
    const [instant, picture, outputZone] = match(output, expression) ?? [];
    for (const [pattern, known] of instant ? INSTANTS : []) {
      const [value, zone, from] = match(pattern, instant!) ?? [];
      const conversion: DateConversion = {
        kind: "date",
        from: unquote(from) ?? "",
        to: unquote(picture) ?? named,
        zone: unquote(zone ?? outputZone) ?? "UTC",
        ...known,
      };
      if (value && isSame(writeDate(value, conversion), expression)) return [value, conversion];
    }
  }
  return undefined;
}
