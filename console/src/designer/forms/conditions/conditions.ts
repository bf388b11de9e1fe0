/**
 * Write a condition's rules as JSONata, and recognise that JSONata again.
 *
 * Invariant: a rule gives true or false for a field that is missing, null or empty, and treats a
 * number or a boolean like its text, because every value of a CSV file is text.
 */

import { quoteName } from "../../expressions/paths";
import { closingIndex, stringValue, tokenize, topLevel } from "../../expressions/tokens";
import type { Token } from "../../expressions/tokens";

export interface Rule {
  /** A JSONata path. */
  field: string;
  operator: OperatorName;
  value: string;
}

export interface Condition {
  joiner: "and" | "or";
  rules: readonly Rule[];
}

type Write = (field: string, value: string) => string;

interface Operator {
  group: string;
  takes?: "text" | "texts" | "number" | "date";
  write: Write;
  /** Another spelling of the same rule, which is recognised but never written. */
  alias?: Write;
}

/** Holds an incomplete rule. No such function exists, so the process cannot run or be deployed. */
export const UNFINISHED = "$unfinished_rule";
const NUMBER = /^-?(0|[1-9]\d{0,14})(\.\d{1,15})?$/;
const DATE = /^\d{4}-\d\d-\d\d$/;
const TRUE_WORDS = ["true", "yes", "y", "t", "1"];
const FALSE_WORDS = ["false", "no", "n", "f", "0"];

const quote = (text: string) => JSON.stringify(text);
const list = (texts: readonly string[]) => `[${texts.map(quote).join(", ")}]`;
const lowerText = (field: string) => `$lowercase($string(${field}))`;
const isFilled = (field: string) => `${field} != "" and ${field} != null`;
const hasItems = (field: string) => `${isFilled(field)} and $count(${field}) > 0`;

function not(write: Write): Write {
  return (field, value) => `$not(${write(field, value)})`;
}

function splitValues(value: string): string[] {
  return value.split(",").flatMap((each) => each.trim() || []);
}

const is: Write = (field, value) => {
  if (/^(true|false)$/i.test(value)) return `${lowerText(field)} = ${quote(value.toLowerCase())}`;
  return `${/^-?\d/.test(value) ? `$string(${field})` : field} = ${quote(value)}`;
};
const isOneOf: Write = (field, value) => `$string(${field}) in ${list(splitValues(value))}`;
const contains: Write = (field, value) => `$contains($string(${field}), ${quote(value)})`;

function hasPart(range: (length: number) => string): Write {
  return (field, value) =>
    `$substring($string(${field}), ${range([...value].length)}) = ${quote(value)}`;
}

function unlessNull(write: Write): Write {
  return (field, value) => `${field} != null and ${write(field, value)}`;
}

function negated(operator: Operator): Operator {
  return { ...operator, write: not(operator.write), alias: operator.alias && not(operator.alias) };
}

function comparesDate(sign: string): Write {
  return (field, value) =>
    `${isFilled(field)} and $local_date($instant(${field}, "UTC"), "UTC") ${sign} ${quote(value)}`;
}

const text = (write: Write): Operator => ({ group: "Text", takes: "text", write });
const textPart = (write: Write): Operator => ({ ...text(write), alias: unlessNull(write) });
const number = (sign: string): Operator => ({
  group: "Number",
  takes: "number",
  // An empty string is no number, and `and` turns the empty result for null into false.
  write: (field, value) => `${field} != "" and ${field} ${sign} ${value.trim()}`,
  alias: (field, value) => `${isFilled(field)} and $number(${field}) ${sign} ${value.trim()}`,
});
const date = (write: Write): Operator => ({ group: "Date (UTC)", takes: "date", write });

export const OPERATORS = {
  is: text(is),
  "is not": text(not(is)),
  "is one of": { ...text(isOneOf), takes: "texts" },
  "is none of": { ...text(not(isOneOf)), takes: "texts" },
  contains: textPart(contains),
  "does not contain": negated(textPart(contains)),
  "starts with": textPart(hasPart((length) => `0, ${length}`)),
  "ends with": textPart(hasPart((length) => `-${length}`)),
  equals: number("="),
  "does not equal": negated(number("=")),
  "is more than": number(">"),
  "is at least": number(">="),
  "is less than": number("<"),
  "is at most": number("<="),
  "is before": date(comparesDate("<")),
  "is on": date(comparesDate("=")),
  "is after": date(comparesDate(">")),
  "is true": { group: "Yes or no", write: (field) => `${lowerText(field)} in ${list(TRUE_WORDS)}` },
  "is false": {
    group: "Yes or no",
    write: (field) => `${lowerText(field)} in ${list(FALSE_WORDS)}`,
  },
  "is empty": {
    group: "Presence",
    write: (field) => `${field} in ["", null]`,
    alias: (field) => `$not($exists(${field})) or ${field} in ["", null]`,
  },
  "is not empty": { group: "Presence", write: isFilled },
  "has items": { group: "List", write: hasItems },
  "has no items": { group: "List", write: not(hasItems) },
} satisfies Record<string, Operator>;

export type OperatorName = keyof typeof OPERATORS;
export const OPERATOR_NAMES = Object.keys(OPERATORS) as OperatorName[];

export function operatorOf(name: OperatorName): Operator {
  return OPERATORS[name];
}

/** Return what a rule still lacks, or an empty string if it can be written. */
export function whatIsMissing({ field, operator, value }: Rule): string {
  const { takes } = operatorOf(operator);
  if (!field) return "a field";
  if (takes === "number") return NUMBER.test(value.trim()) ? "" : "a number such as 42 or 9.5";
  if (takes === "date") return DATE.test(value) ? "" : "a date";
  return takes && !(takes === "texts" ? splitValues(value) : value).length ? "a value" : "";
}

function topJoiners(tokens: readonly Token[]): number[] {
  return topLevel(tokens).filter((at) => /^(and|or)$/.test(tokens[at]!.text));
}

function writeRule(rule: Rule): string {
  const { field, operator, value } = rule;
  if (!whatIsMissing(rule)) return operatorOf(operator).write(field, value);
  return `${UNFINISHED}(${[field, operator, value].map(quote).join(", ")})`;
}

/** Return the JSONata of all rules that the user has started. */
export function writeCondition({ joiner, rules }: Condition): string {
  const parts = rules.filter(({ field, value }) => field || value).map(writeRule);
  const needsBrackets = (each: string) => parts.length > 1 && topJoiners(tokenize(each)).length;
  return parts.map((each) => (needsBrackets(each) ? `(${each})` : each)).join(` ${joiner} `);
}

function spelling(tokens: readonly Token[]): string {
  return tokens
    .map((token) => (stringValue(token) && quote(stringValue(token)!)) || token.text)
    .join(" ");
}

function firstPath(tokens: readonly Token[]): string {
  const start = tokens.findIndex(
    ({ kind }, at) => kind === "name" || (kind === "variable" && tokens[at + 1]?.text !== "("),
  );
  if (start < 0) return "";
  let end = start + 1;
  while (tokens[end]?.text === "." && tokens[end + 1]?.kind === "name") end += 2;
  return tokens
    .slice(start, end)
    .map((token) => token.text)
    .join("");
}

/** Guess the field and the value, and accept a guess only if it is written as the same tokens. */
function readRule(tokens: readonly Token[]): Rule | undefined {
  const field = firstPath(tokens);
  const strings = tokens.flatMap((token) => stringValue(token) ?? []);
  const source = spelling(tokens);
  if (tokens[0]?.text === UNFINISHED) {
    const [field = "", name, value = ""] = strings;
    const operator = OPERATOR_NAMES.find((each) => each === name);
    const rule = operator && { field, operator, value };
    return rule && spelling(tokenize(writeRule(rule))) === source ? rule : undefined;
  }
  const at = tokens.findLastIndex(({ kind }) => kind === "number");
  const digits = at < 0 ? "" : (tokens[at - 1]?.text === "-" ? "-" : "") + tokens[at]!.text;
  const last = strings.at(-1) ?? "";
  const values = { text: last, date: last, texts: strings.join(", "), number: digits };
  return OPERATOR_NAMES.map((operator) => {
    const { takes } = operatorOf(operator);
    return { field, operator, value: takes ? values[takes] : "" };
  }).find((rule) => {
    const { write, alias = write } = operatorOf(rule.operator);
    const fits = (each: Write) => spelling(tokenize(each(field, rule.value))) === source;
    return !whatIsMissing(rule) && (fits(write) || fits(alias));
  });
}

function withoutBrackets(tokens: readonly Token[]): readonly Token[] {
  const isEnclosed = tokens[0]?.text === "(" && closingIndex(tokens, 0) === tokens.length - 1;
  return isEnclosed ? tokens.slice(1, -1) : tokens;
}

/** Return the rules of an expression, or undefined if the form cannot show all that it means. */
export function readCondition(source: string): Condition | undefined {
  const tokens = tokenize(source);
  // The form would drop a comment.
  if (tokens.reduce((rest, { text }) => rest.replace(text, ""), source).trim()) return undefined;
  if (!tokens.length) return { joiner: "and", rules: [] };
  const single = readRule(tokens);
  if (single) return { joiner: "and", rules: [single] };
  const cuts = topJoiners(tokens);
  const [joiner, ...others] = new Set(cuts.map((at) => tokens[at]!.text as Condition["joiner"]));
  if (!joiner || others.length) return undefined;
  const rules = [-1, ...cuts].map((cut, at) =>
    readRule(withoutBrackets(tokens.slice(cut + 1, cuts[at]))),
  );
  return rules.every((rule) => !!rule) ? { joiner, rules } : undefined;
}

/** Word a condition as the form shows it, because its JSONata starts with checks for empty values. */
export function describeCondition(source: string): string {
  const condition = readCondition(source);
  if (!condition) return source;
  return condition.rules
    .map(({ field, operator, value }) => `${nameOfField(field)} ${operator} ${value}`.trim())
    .join(` ${condition.joiner} `);
}

/** Return the path for a typed name, in which dots separate nested fields. */
export function fieldOfName(name: string): string {
  const parts = name.split(".").flatMap((part) => part.trim() || []);
  return parts.map((part, at) => (!at && /^\$\w*$/.test(part) ? part : quoteName(part))).join(".");
}

export function nameOfField(field: string): string {
  return field.replaceAll("`", "");
}

/** Return the operator that fits a field's sample values best. */
export function likelyOperator(values: readonly unknown[]): OperatorName {
  if (values.some(Array.isArray)) return "has items";
  const texts = values.filter((value) => value != null && value !== "").map(String);
  if (!texts.length) return "is";
  if (texts.every((each) => NUMBER.test(each))) return "equals";
  const words = [...TRUE_WORDS, ...FALSE_WORDS];
  if (texts.every((each) => words.includes(each.toLowerCase()))) return "is true";
  return texts.every((each) => DATE.test(each.slice(0, 10))) ? "is after" : "is";
}
