/** Split JSONata into tokens. Unfinished input is accepted, because users are typing it. */

export interface Token {
  kind: "string" | "number" | "name" | "variable" | "keyword" | "regex" | "mark";
  text: string;
  from: number;
  to: number;
}

export const KEYWORDS = new Set(["and", "or", "in", "true", "false", "null", "function"]);
const TOKEN =
  /(?<blank>\s+|\/\*[^]*?(?:\*\/|$))|(?<string>"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?)|(?<number>\d+(?:\.\d+)?(?:[eE][-+]?\d+)?)|(?<name>`[^`]*`?|[^\s.[\]{}()@#;:?+\-*/%|=<>^&!,~`"']+)|~>|:=|\.\.|[^]/y;
const REGEX = /\/(?:[^/\\[]|\\.|\[(?:[^\]\\]|\\.)*\])+\/[im]*/y;
const OPENING = new Set("([{");
const CLOSING = new Set(")]}");

function kindOf({ 0: text, groups = {} }: RegExpExecArray): Token["kind"] {
  if (groups.string) return "string";
  if (groups.number) return "number";
  if (!groups.name) return "mark";
  return text.startsWith("$") ? "variable" : KEYWORDS.has(text) ? "keyword" : "name";
}

export function tokenize(source: string): Token[] {
  const tokens: Token[] = [];
  for (let from = 0; from < source.length;) {
    TOKEN.lastIndex = REGEX.lastIndex = from;
    const match = TOKEN.exec(source)!;
    const last = tokens.at(-1);
    // After a value, a slash is a division.
    const expectsValue = !last || (last.kind === "mark" && !")]}%*".includes(last.text));
    const regex = match[0] === "/" && expectsValue ? REGEX.exec(source) : null;
    const text = (regex ?? match)[0];
    const to = from + text.length;
    if (!match.groups?.blank)
      tokens.push({ kind: regex ? "regex" : kindOf(match), text, from, to });
    from = to;
  }
  return tokens;
}

export function isOpening(token: Token | undefined): boolean {
  return OPENING.has(token?.text ?? "");
}

/** Return the index of the bracket that closes the one at `start`, or the length if none does. */
export function closingIndex(tokens: readonly Token[], start: number): number {
  let depth = 0;
  for (let at = start; at < tokens.length; at++) {
    if (isOpening(tokens[at])) depth++;
    else if (CLOSING.has(tokens[at]!.text) && --depth === 0) return at;
  }
  return tokens.length;
}

/** Return the indexes of the tokens that no bracket encloses. A bracket pair counts as its opening. */
export function topLevel(tokens: readonly Token[]): number[] {
  const indexes = [];
  for (let at = 0; at < tokens.length; at++) {
    indexes.push(at);
    if (isOpening(tokens[at])) at = closingIndex(tokens, at);
  }
  return indexes;
}

/** Return the value of a string literal, or undefined if the token is not a valid one. */
export function stringValue(token: Token | undefined): string | undefined {
  if (token?.kind !== "string" || token.text.length < 2) return undefined;
  const inside = token.text.slice(1, -1).replace(/\\.|"/g, (each) => (each === '"' ? '\\"' : each));
  try {
    return JSON.parse(`"${inside}"`) as string;
  } catch {
    return undefined;
  }
}

/** Return whether `.name` can be appended to an expression without parentheses. */
export function isPath(expression: string): boolean {
  const tokens = tokenize(expression);
  return topLevel(tokens).every((at) => {
    const { kind, text } = tokens[at]!;
    return kind === "name" || kind === "variable" || (kind === "mark" && ".[(^".includes(text));
  });
}
