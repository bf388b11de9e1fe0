/**
 * Describe a target field's expression in the terms of the mapper's forms.
 *
 * Invariant: a form is shown only for an expression that it would write itself, so opening and
 * changing a form never drops part of an expression.
 */

import { tokenize, topLevel } from "../../expressions/tokens";
import type { Shape } from "../../samples/shape";
import { DATE_TYPES, proposeDate, readDate, writeDate } from "./dates";
import type { DateConversion } from "./dates";
import { readNumber, writeNumber } from "./numbers";
import type { NumberConversion } from "./numbers";
import { isSame, match, operand, quote, unquote, withNull, withoutNull } from "./patterns";

export interface Lookup {
  kind: "lookup";
  /** Empty until the user has chosen. */
  table: string;
  column: string;
  /** The result for a key without a row. If it is undefined, the document fails. */
  missing?: string;
}

export type Conversion = DateConversion | NumberConversion | Lookup;

export interface Rule {
  when: string;
  then: string;
}

export interface Recipe {
  /** The first rule that holds gives the result. Incomplete rules are not written. */
  rules: readonly Rule[];
  value: string;
  conversion?: Conversion;
  /** The result if the value is missing, null or empty. An empty expression omits the field. */
  fallback?: string;
  /** Whether a missing value becomes null if there is no `fallback`. An empty string stays. */
  clears?: boolean;
  /** Whether a number or date of only spaces is converted. Only a parsed expression has this. */
  convertsBlank?: true;
}

function writeLookup(value: string, { table, column, missing }: Lookup): string {
  if (!table || !column) return value;
  return `$table(${quote(table)}, ${value}, ${quote(column)}${missing ? `, ${missing}` : ""})`;
}

function readLookup(expression: string): [string, Lookup] | undefined {
  const parts = match("$table(§, §, §)", expression) ?? match("$table(§, §, §, §)", expression);
  const [table, column] = [unquote(parts?.[0]), unquote(parts?.[2])];
  if (!parts || !table || !column) return undefined;
  return [parts[1]!, { kind: "lookup", table, column, missing: parts[3] }];
}

function convert({ value, conversion }: Recipe): string {
  if (!conversion || !value.trim()) return value;
  if (conversion.kind === "date") return writeDate(value, conversion);
  return conversion.kind === "number"
    ? writeNumber(value, conversion)
    : writeLookup(value, conversion);
}

/** Put an expression in parentheses if it has a conditional of its own. */
function branch(expression: string): string {
  const tokens = tokenize(expression);
  const isConditional = topLevel(tokens).some((at) => /^(\?|:=?)$/.test(tokens[at]!.text));
  return isConditional ? `(${expression})` : expression;
}

function choose(when: string, then: string, otherwise: string): string {
  return `${branch(when)} ? ${branch(then)}${otherwise.trim() ? ` : ${otherwise}` : ""}`;
}

/** Return an expression that is "" for a blank value. `$trim` alone fails on a number. */
export function trimmed(value: string): string {
  return `$trim($string(${value}))`;
}

export function writeRecipe(recipe: Recipe): string {
  const { rules, value, fallback, conversion, convertsBlank } = recipe;
  const skipsBlank = conversion && conversion.kind !== "lookup" && !convertsBlank;
  const text = skipsBlank ? trimmed(value) : operand(value);
  const isPresent = `${operand(value)} != null and ${text} != ""`;
  const clears = recipe.clears && fallback === undefined;
  const converted = clears ? withNull(convert(recipe)) : convert(recipe);
  return rules
    .filter(({ when, then }) => when.trim() && then.trim())
    .reduceRight(
      (otherwise, { when, then }) => choose(when, then, otherwise),
      fallback === undefined || !value.trim() ? converted : choose(isPresent, converted, fallback),
    );
}

/** Return the ways to read an expression as a converted value, the most specific first. */
function readings(expression: string): Recipe[] {
  const inner = withoutNull(expression);
  if (inner !== expression) {
    const cleared = readings(inner).map((each) => ({ ...each, clears: true }));
    return [...cleared, { rules: [], value: expression }];
  }
  const [value, conversion] =
    readDate(expression) ?? readNumber(expression) ?? readLookup(expression) ?? [];
  return [...(value ? [{ rules: [], value, conversion }] : []), { rules: [], value: expression }];
}

export function readRecipe(expression: string): Recipe {
  const plain = { rules: [], value: expression };
  // Writing the parts again would lose a comment between them.
  if (expression.includes("/*")) return plain;
  const fits = (recipe: Recipe) => isSame(writeRecipe(recipe), expression);
  const [when, then, otherwise = ""] =
    match("§ ? § : §", expression) ?? match("§ ? §", expression) ?? [];
  const isConditional = when && then && withoutNull(expression) === expression;
  if (!isConditional) return readings(expression).find(fits) ?? plain;
  const rest = readRecipe(otherwise);
  const candidates = [
    ...readings(then).flatMap((each): Recipe[] => [
      { ...each, fallback: otherwise },
      { ...each, fallback: otherwise, convertsBlank: true },
    ]),
    { ...rest, rules: [{ when, then }, ...rest.rules] },
  ];
  return candidates.find(fits) ?? plain;
}

/** Return `date` or another type, if the Date form makes an expression give only such values. */
export function dateTypeOf(expression: string): string | undefined {
  const { rules, conversion, fallback } = readRecipe(expression);
  const hasOtherResults = rules.length > 0 || !["", "null"].includes(fallback ?? "");
  return conversion?.kind === "date" && !hasOtherResults ? DATE_TYPES[conversion.to] : undefined;
}

/** Return a field's sample values as text, and whether any of them is empty. */
export function examplesOf(field: Shape | undefined) {
  const values = field?.examples ?? [];
  const texts = values.filter((each) => each != null && each !== "");
  return {
    texts: texts.map((each) => (typeof each === "string" ? each : JSON.stringify(each))),
    hasEmpty: texts.length < values.length,
  };
}

/** Return the default that a conversion starts with, because it would fail on an empty value. */
export function firstFallback({ kind }: Conversion, hasEmpty: boolean): string | undefined {
  // Dates and numbers are often optional, even if the sample has no empty one.
  return hasEmpty || kind !== "lookup" ? "null" : undefined;
}

/** Return an expression for a source as an ISO date, if its sample is clearly in another format. */
export function asIsoDate(value: string, source: Shape): string | undefined {
  const { texts, hasEmpty } = examplesOf(source);
  const conversion = proposeDate(texts);
  if (!conversion.from || texts.every((text) => /^\d{4}-\d\d-\d\d$/.test(text))) return undefined;
  return writeRecipe({
    rules: [],
    value,
    conversion,
    fallback: firstFallback(conversion, hasEmpty),
  });
}
