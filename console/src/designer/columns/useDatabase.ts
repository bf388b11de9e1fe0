import { useQueries, useQuery } from "@tanstack/react-query";
import type { Fields } from "@/process/document";
import type { Process } from "@/process/model";
import { useDescriber } from "../forms/database";
import type { Column, DraftScope } from "../forms/database";
import { readTable } from "../samples/columnShapes";
import { columnPatterns, tableKey, targetTable } from "./tables";

const DESCRIBE = { type: "sql.describe" };

function connectionOf(owner: Fields | undefined): string | undefined {
  return typeof owner?.connection === "string" ? owner.connection : undefined;
}

/**
 * Return the columns of the tables that a process uses. With `cached`, the tables of its steps are
 * known only once a form has read them.
 */
export function useDatabase(scope: DraftScope, process: Process, targets: "fetch" | "cached") {
  const describe = useDescriber(scope);
  const { trigger } = process;
  const replicated = columnPatterns(trigger, []).length ? connectionOf(trigger) : undefined;
  const tables = useQuery(describe<string[]>(replicated, DESCRIBE, "tables")).data ?? [];
  const steps = process.steps.map(({ data }) => data);
  const uses = [
    ...[trigger, ...steps].map((owner) => ({ owner, table: readTable(owner), fetches: false })),
    ...steps.map((owner) => ({ owner, table: targetTable(owner), fetches: targets === "fetch" })),
    ...columnPatterns(trigger, tables)
      .flatMap((pattern) => pattern.tables)
      .map((table) => ({ owner: trigger, table, fetches: true })),
  ].filter(({ table }) => table);
  const wanted = [...new Map(uses.map((use) => [tableKey(use.owner, use.table), use]))];
  return useQueries({
    queries: wanted.map(([, { owner, table, fetches }]) => {
      const query = describe<Column[]>(connectionOf(owner), { ...DESCRIBE, table }, "columns");
      return { ...query, enabled: fetches && query.enabled === true };
    }),
    combine: (results) => ({
      tables,
      columns: Object.fromEntries(
        wanted.flatMap(([key], index) => {
          const columns = results[index]?.data;
          return columns?.length ? [[key, columns] as const] : [];
        }),
      ),
      isLoading: results.some(({ isLoading }) => isLoading),
    }),
  });
}
