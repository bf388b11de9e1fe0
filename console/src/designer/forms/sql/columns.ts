/** Compare the fields of a sample with the columns of a table. */

import { quoteName } from "../../expressions/paths";

/** Return a name without its case and separators. */
export function simplified(name: string): string {
  return name.toLowerCase().replace(/[^\p{L}\p{N}]/gu, "") || name;
}

/** Map each column to the field that differs from it at most in case and separators. */
export function matchByName(columns: readonly string[], fields: readonly string[]) {
  const pairs = columns.flatMap((column) => {
    const field =
      fields.find((each) => each === column) ??
      fields.find((each) => simplified(each) === simplified(column));
    return field === undefined ? [] : [[column, quoteName(field)] as const];
  });
  return Object.fromEntries(pairs);
}

export function isColumnName(name: string): boolean {
  return /^[A-Za-z_]\w{0,62}$/.test(name);
}

/** Map valid, distinct column names to the fields of a table that is yet to be created. */
export function newColumns(
  fields: readonly string[],
  style: "as written" | "lower case" = "as written",
): Record<string, string> {
  const isKept = (field: string) =>
    isColumnName(field) && (style === "as written" || field === field.toLowerCase());
  const taken = new Set(fields.filter(isKept));
  const pairs = fields.map((field) => {
    if (isKept(field)) return [field, quoteName(field)] as const;
    const words = field
      .normalize("NFKD")
      .replace(/\p{M}/gu, "")
      .replaceAll("ß", "ss")
      .replace(/([a-z]{2})([A-Z])/g, "$1_$2")
      .toLowerCase()
      .match(/[a-z0-9]+/g);
    const stem = (words?.join("_") ?? "column").replace(/^(?=\d)/, "_").slice(0, 58);
    let name = stem;
    for (let count = 2; taken.has(name); count++) name = `${stem}_${count}`;
    taken.add(name);
    return [name, quoteName(field)] as const;
  });
  return Object.fromEntries(pairs);
}
