import { expect, test } from "vitest";
import { parseDiff } from "@/ui/diff";
import { summarize } from "./summary";

const BEFORE = `process: orders
steps:
  - {id: first, type: log}
  - id: each
    type: foreach
    steps:
      - {id: row, type: map, to: {unit_price: cost}}
  - {id: old, type: log}
  - {id: last, type: log}
`;
const file = (hunks: string, name = "processes/orders.yaml") =>
  parseDiff(`--- before/${name}\n+++ after/${name}\n${hunks}`)[0]!;
const EDIT = file(`@@ -6,4 +6,5 @@
     steps:
-      - {id: row, type: map, to: {unit_price: cost}}
-  - {id: old, type: log}
+      - {id: row, type: map, to: {unit_price: price}, on_error: drop, partial: false}
+  - {id: send, type: http.request}
   - {id: last, type: log}
+options: {crash_budget: 2}
`);

test.each([BEFORE, BEFORE.replaceAll("\n", "\r\n")])(
  "changed steps and settings are named %#",
  (before) => {
    expect(summarize(EDIT, [before]).changes).toEqual([
      "Step each/row: “Output fields › unit_price” changes from “cost” to “price”.",
      "Step each/row: “If the step fails” is set to “Discard the document”.",
      "Step each/row: “The input has” is set to “Whole records: an absent field is cleared”.",
      "Step send (http.request) is added.",
      "Step old (log) is removed.",
      "“Worker crashes before quarantine” is set to “2”.",
    ]);
  },
);

test("a new order of steps is a change", () => {
  const swap = file(
    "@@ -8,2 +8,2 @@\n-  - {id: old, type: log}\n   - {id: last, type: log}\n+  - {id: old, type: log}",
  );
  expect(summarize(swap, [BEFORE]).changes).toEqual(["Step last is moved.", "Step old is moved."]);
});

test("a change that cannot be put in words asks for the diff", () => {
  expect(summarize(EDIT, [BEFORE.replace("cost", "other")]).needsDiff).toBe(true);
  expect(summarize(file("@@ -1,2 +1 @@\n code\n-DE", "tables/lands.csv"), [])).toEqual({
    title: "Lookup table lands",
    changes: ["0 lines added, 1 removed."],
    needsDiff: true,
  });
});

test.each([
  ["", "column types that its first rows decide"],
  [
    ", column_types: {id: bigint, price: 'numeric(8,2)'}",
    "the columns id (whole number), price (numeric(8,2))",
  ],
])("a step that creates its table says so: %s", (types, typing) => {
  const step = `  - {id: save, type: sql.upsert, connection: db, table: items, create: true${types}}`;
  const sentence = `The table items in db is created if it is missing, with ${typing}.`;
  expect(summarize(file(`@@ -0,0 +1,2 @@\n+steps:\n+${step}\n`), []).changes).toContain(sentence);
  const added = file(`@@ -9,1 +9,2 @@\n   - {id: last, type: log}\n+${step}\n`);
  expect(summarize(added, [BEFORE]).changes).toContain(sentence);
});
