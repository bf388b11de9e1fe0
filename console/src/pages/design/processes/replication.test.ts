import { expect, test } from "vitest";
import { byUrgency, summarize } from "./replication";
import type { ReplicatedTable } from "./replication";

function table(name: string, fields: Partial<ReplicatedTable> = {}): ReplicatedTable {
  const healthy = { lag_ms: 0, rows_set_aside: 0, held_columns: [], execution: "", error: "" };
  return { table: name, state: "replicating", step: "", note: "", ...healthy, ...fields };
}

const tables = [
  table("archive", { state: "dropped", held_columns: ["old"] }),
  table("articles"),
  table("brands", { lag_ms: 9_000 }),
  table("customers", { held_columns: ["phone", "born"] }),
  table("orders", { state: "failing", error: "permission denied" }),
];

test("errors come first, then held columns, and dropped tables last", () => {
  const names = byUrgency(tables).map((each) => each.table);
  expect(names).toEqual(["orders", "customers", "articles", "brands", "archive"]);
});

test("the summary leaves out dropped tables and zero counts", () => {
  expect(summarize(tables)).toBe("4 tables, 1 failing, 2 columns to approve");
  expect(summarize([table("orders")])).toBe("1 table");
});
