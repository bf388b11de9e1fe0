const DELIMITERS = [",", ";", "\t", "|"];

/** Split CSV text into rows for display. A first line such as `sep=;` names the delimiter. */
export function parseCsv(source: string): string[][] {
  const named = /^sep=(.)\r?\n/.exec(source);
  const text = source.slice(named?.[0].length);
  const header = text.split("\n", 1)[0] ?? "";
  const count = (mark: string) => header.split(mark).length;
  const delimiter = named?.[1] ?? DELIMITERS.reduce((a, b) => (count(b) > count(a) ? b : a));
  const mark = `\\u${delimiter.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const field = new RegExp(`(?:"((?:[^"]|"")*)"|([^${mark}\\r\\n]*))(${mark}|\\r\\n?|\\n|$)`, "g");
  const rows: string[][] = [[]];
  for (const [, quoted, plain = "", end] of text.matchAll(field)) {
    rows.at(-1)?.push(quoted?.replaceAll('""', '"') ?? plain);
    if (end !== delimiter) rows.push([]);
  }
  return rows.filter((row) => row.some(Boolean));
}
