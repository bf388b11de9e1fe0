/** Read and edit the patterns with which `sql.replicate` selects tables and protects columns. */

export type Treatment = "copy" | "hash" | "exclude";

/** Match like Python's `fnmatch`, ignoring case. */
function matches(name: string, pattern: string): boolean {
  const source = pattern.replace(/\[(!?)(.[^\]]*)\]|[^\w]/g, (token, not, set?: string) => {
    if (set) return `[${not && "^"}${set.replace(/[\\\]^]/g, "\\$&")}]`;
    return token === "*" ? ".*" : token === "?" ? "." : `\\${token}`;
  });
  try {
    return new RegExp(`^${source}$`, "i").test(name);
  } catch {
    return false; // A range such as `[z-a]` matches nothing.
  }
}

function literal(name: string): string {
  return name.replace(/[*?[]/g, "[$&]");
}

/** `sql.describe` lists the tables of the default schema without the schema's name. */
function namesTable(pattern: string, table: string, schema: string): boolean {
  const qualified = table.includes(".") ? table : `${schema}.${table}`;
  return matches(pattern.includes(".") ? qualified : table.slice(table.indexOf(".") + 1), pattern);
}

export function isSelected(patterns: string[], table: string, schema: string): boolean {
  return (
    !patterns.some((each) => each.startsWith("!") && namesTable(each.slice(1), table, schema)) &&
    patterns.some(
      (each) => namesTable(each, table, schema) && (each.includes(".") || !table.includes(".")),
    )
  );
}

/** Select or leave out one table. The result is undefined if a wider pattern prevents that. */
export function withTable(patterns: string[], table: string, schema: string, isWanted: boolean) {
  const own = literal(table);
  const others = patterns.filter(
    (each) => each.replace(/^!/, "").toLowerCase() !== own.toLowerCase(),
  );
  return [others, [...others, isWanted ? own : `!${own}`]].find(
    (each) => isSelected(each, table, schema) === isWanted,
  );
}

export interface Protection {
  exclude: string[];
  hash: string[];
}

interface ColumnName {
  schema: string;
  table: string;
  column: string;
}

export function treatmentOf({ exclude, hash }: Protection, name: ColumnName): Treatment {
  function names(pattern: string): boolean {
    const dot = pattern.lastIndexOf(".");
    const owner = dot > 0 ? pattern.slice(0, dot) : "*";
    return (
      namesTable(owner, name.table, name.schema) && matches(name.column, pattern.slice(dot + 1))
    );
  }
  return exclude.some(names) ? "exclude" : hash.some(names) ? "hash" : "copy";
}

/** Change one column's treatment. The result is undefined if a wider pattern prevents that. */
export function withTreatment(protection: Protection, name: ColumnName, treatment: Treatment) {
  const own = `${literal(name.table)}.${literal(name.column).replaceAll(".", "?")}`;
  const edit = (list: keyof Protection) => [
    ...protection[list].filter((each) => each.toLowerCase() !== own.toLowerCase()),
    ...(list === treatment ? [own] : []),
  ];
  const changed = { exclude: edit("exclude"), hash: edit("hash") };
  return treatmentOf(changed, name) === treatment ? changed : undefined;
}
