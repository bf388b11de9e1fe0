import { parseCsv } from "@/designer/lookups/csv";

/** Describe in sentences how a lookup table changes. The first column is a row's key. */
export function rowChanges(before: string, after: string): string[] {
  const [oldColumns = [], ...oldRows] = parseCsv(before);
  const [columns = [], ...rows] = parseCsv(after);
  if (JSON.stringify(oldColumns) !== JSON.stringify(columns))
    return [`The columns change from “${oldColumns.join(", ")}” to “${columns.join(", ")}”.`];
  const old = new Map(oldRows.map((row) => [row[0], row]));
  const keys = new Set(rows.map(([key]) => key));
  // Rows that share a key cannot be paired.
  if (old.size < oldRows.length || keys.size < rows.length) return [];
  return [
    ...rows.flatMap((row) => {
      const was = old.get(row[0]);
      if (!was) return `Row ${row[0]} is added.`;
      return columns.flatMap((column, index) => {
        const [from = "", to = ""] = [was[index], row[index]];
        return from === to ? [] : `Row ${row[0]}: “${column}” changes from “${from}” to “${to}”.`;
      });
    }),
    ...oldRows.filter(([key]) => !keys.has(key)).map(([key]) => `Row ${key} is removed.`),
  ];
}
