/** Group the choices of a picker, and rank them for a search. */

export interface Searchable {
  name: string;
  group: string;
  description?: string;
  /** A component's type, as the YAML names it. */
  type?: string;
  /** The part of the name without the system. */
  title?: string;
  terms?: readonly string[];
  /** The file formats that the choice supports. */
  formats?: readonly string[];
  /** The position among the common choices, which are also listed first and win ties. */
  common?: number;
  /** Only a search offers the choice, under this heading. */
  aside?: string;
  /** Only a search for one of these words offers the choice. */
  onlyFor?: string;
}

export interface Match<Choice> {
  id: string;
  choice: Choice;
  format?: string;
}

export interface Group<Choice> {
  name: string;
  matches: Match<Choice>[];
  /** The number of matches, including those that are not shown. */
  total: number;
}

const SHOWN_PER_GROUP = 40;
const SHOWN_MAX = 200;

/** Each format's label, and the other words that name it. */
const FORMATS = new Map([
  ["csv", ["CSV"]],
  ["excel", ["Excel", "xlsx", "spreadsheet", "workbook"]],
  ["json_lines", ["JSON Lines", "jsonl", "ndjson"]],
  ["json", ["JSON"]],
  ["xml", ["XML"]],
  ["parquet", ["Parquet"]],
  ["fixed_width", ["Fixed width"]],
  ["x12", ["X12"]],
  ["edifact", ["EDIFACT"]],
  ["hl7", ["HL7"]],
  ["mt940", ["MT940"]],
]);

export function formatLabel(format: string): string {
  return FORMATS.get(format)?.[0] ?? format;
}

function wordsOf(text = ""): string[] {
  return text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];
}

/** Return the format that a search names, and the search with the format's own name in its place. */
function findFormat(words: string[]): [string | undefined, string[]] {
  const text = ` ${words.join(" ")} `;
  // In "xml to json", the first format is the one to read.
  const [first] = [...FORMATS]
    .flatMap(([format, names]) =>
      names.map((each) => ({ format, name: ` ${each.toLowerCase()} ` })),
    )
    .filter(({ name }) => text.includes(name))
    .sort((one, other) => text.indexOf(one.name) - text.indexOf(other.name));
  if (!first) return [undefined, words];
  return [first.format, wordsOf(text.replace(first.name, ` ${first.format} `))];
}

/** Rank a name above a search term, and both above a description. Returns 0 if a word is missing. */
function score(choice: Searchable, words: string[], format: string | undefined): number {
  const names = wordsOf(choice.onlyFor);
  if (names.length && !words.some((word) => names.some((name) => name.startsWith(word)))) return 0;
  const phrase = words.join(" ");
  const isNamed = (text?: string) => wordsOf(text).join(" ") === phrase;
  // A trigger's type is often just a product, such as `kafka`, whose steps must come first.
  if (!choice.aside && isNamed(choice.type)) return 200;
  if (isNamed(choice.title) || isNamed(choice.name)) return 100;
  const fields: [words: string[], whole: number, prefix: number][] = [
    [wordsOf(choice.name), 6, 4],
    [wordsOf(`${choice.type ?? ""} ${choice.terms?.join(" ") ?? ""}`), 6, 3],
    [wordsOf(format), 2, 0],
    [wordsOf(`${choice.group} ${choice.description ?? ""}`), 1, 1],
  ];
  const scores = words.map((word) =>
    Math.max(
      ...fields.map(([known, whole, prefix]) => {
        if (known.includes(word) || known.includes(word.replace(/s$/, ""))) return whole;
        return known.some((each) => each.startsWith(word)) ? prefix : 0;
      }),
    ),
  );
  return scores.includes(0) ? 0 : scores.reduce((sum, each) => sum + each);
}

/** Return the groups to show. Choices that match equally well keep their order. */
export function search<Choice extends Searchable>(
  choices: readonly Choice[],
  query: string,
): Group<Choice>[] {
  const [named, words] = findFormat(wordsOf(query));
  const all = choices.map((choice, index) => ({
    id: String(index),
    choice,
    format: named && choice.formats?.includes(named) ? named : undefined,
  }));
  if (words.length) {
    const ranked = all
      .map((match) => ({ match, rank: score(match.choice, words, match.format) }))
      .filter(({ rank }) => rank > 0)
      .sort((one, other) => other.rank - one.rank || byPreference(one.match, other.match));
    return grouped(ranked.map(({ match }) => [match.choice.aside ?? "Matches", match]));
  }
  const listed = all.filter(({ choice }) => !choice.aside && !choice.onlyFor);
  const common = listed.filter(({ choice }) => choice.common !== undefined).sort(byPreference);
  return grouped([
    ...common.map((match) => ["Common", match] as const),
    ...listed.map((match) => [match.choice.group, match] as const),
  ]);
}

function byPreference({ choice: one }: Match<Searchable>, { choice: other }: Match<Searchable>) {
  const last = Number.MAX_SAFE_INTEGER;
  return (
    Number(!!one.aside) - Number(!!other.aside) || (one.common ?? last) - (other.common ?? last)
  );
}

function grouped<Choice>(entries: (readonly [string, Match<Choice>])[]): Group<Choice>[] {
  const groups = new Map<string, Group<Choice>>();
  let shown = 0;
  for (const [name, match] of entries) {
    const group = groups.get(name) ?? { name, matches: [], total: 0 };
    groups.set(name, group);
    group.total++;
    if (group.matches.length < SHOWN_PER_GROUP && shown++ < SHOWN_MAX) group.matches.push(match);
  }
  return [...groups.values()].filter(({ matches }) => matches.length);
}
