/** Recognise the expressions that the mapper's forms write. */

import { closingIndex, isOpening, isPath, stringValue, tokenize } from "../../expressions/tokens";
import type { Token } from "../../expressions/tokens";

export const HOLE = "§";

export function quote(text: string): string {
  return JSON.stringify(text);
}

/** Return the value of an expression that is one string literal. */
export function unquote(expression: string | undefined): string | undefined {
  const tokens = tokenize(expression ?? "");
  return tokens.length === 1 ? stringValue(tokens[0]) : undefined;
}

/** Put an expression in parentheses, unless it is a path or a call. */
export function operand(expression: string): string {
  return isPath(expression) ? expression : `(${expression})`;
}

function spelling(token: Token | undefined): string | undefined {
  const text = stringValue(token);
  return text === undefined ? token?.text : quote(text);
}

/** Return whether two expressions differ at most in white space and the kind of quotes. */
export function isSame(left: string, right: string): boolean {
  const normal = (expression: string) => JSON.stringify(tokenize(expression).map(spelling));
  return normal(left) === normal(right);
}

/** Return the part of an expression for each `HOLE` in a pattern. Earlier parts are shortest. */
export function match(pattern: string, expression: string): string[] | undefined {
  const [wanted, tokens] = [tokenize(pattern), tokenize(expression)];
  function from(step: number, start: number): string[] | undefined {
    if (step === wanted.length) return start === tokens.length ? [] : undefined;
    if (wanted[step]!.text !== HOLE) {
      const isEqual = spelling(wanted[step]) === spelling(tokens[start]);
      return isEqual ? from(step + 1, start + 1) : undefined;
    }
    for (let at = start; tokens[at] && !/^[,)\]}]$/.test(tokens[at]!.text); at++) {
      if (isOpening(tokens[at])) at = closingIndex(tokens, at);
      const rest = tokens[at] && from(step + 1, at + 1);
      if (rest) return [expression.slice(tokens[start]!.from, tokens[at]!.to), ...rest];
    }
    return undefined;
  }
  return from(0, 0);
}

/** Make a path or a call give null if it has no value. Any other expression stays as it is. */
export function withNull(expression: string): string {
  return expression.trim() && isPath(expression) ? `${expression} ?? null` : expression;
}

/** Undo `withNull`. */
export function withoutNull(expression: string): string {
  const inner = /^(.*?)\s*\?\?\s*null\s*$/s.exec(expression)?.[1];
  return inner && isPath(inner) ? inner : expression;
}

/** Return the candidates that fit the most examples, if any fits one. */
export function bestFits<Candidate>(
  candidates: readonly Candidate[],
  examples: readonly string[],
  fits: (candidate: Candidate, example: string) => boolean,
): Candidate[] {
  const counts = candidates.map((each) => examples.filter((text) => fits(each, text)).length);
  const most = Math.max(1, ...counts);
  return candidates.filter((_, at) => counts[at] === most);
}
