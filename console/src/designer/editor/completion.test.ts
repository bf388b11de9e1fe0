import { expect, test } from "vitest";
import { completeAt } from "./completion";
import type { Vocabulary } from "./useVocabulary";

const component = (kind: string, type: string, properties: object) => ({
  kind,
  type,
  common_fields: kind === "trigger" ? [] : ["id"],
  fields: { properties },
});
const vocabulary = {
  connections: [
    { name: "crm", connector: "http" },
    { name: "store", connector: "sql" },
  ],
  catalog: {
    items: [
      component("trigger", "schedule", { cron: {} }),
      component("step", "decision", {
        if: { "x-kind": "expression" },
        then: { "x-kind": "steps" },
      }),
      component("operation", "http.request", {
        connection: { "x-kind": "connection", "x-connector": "http" },
        method: { enum: ["GET", "POST"] },
      }),
    ],
    common: { properties: { id: {}, retry: {} } },
    process: { properties: { process: {} } },
    options: { properties: { failover: { enum: ["resume", "hold"] } } },
    functions: [{ name: "sum", signature: "$sum(list)" }],
    variables: [],
  },
} as unknown as Vocabulary;

test.each([
  ["trigger: {type: s|}", ["schedule"]],
  ["trigger:\n  type: schedule\n  c|", ["cron"]],
  ["options:\n  failover: |", ["resume", "hold"]],
  ["steps:\n  - id: a\n    type: |\n", ["decision", "http.request"]],
  ["steps:\n  - id: a\n    type: http.request\n    m|\n  - id: b", ["connection", "method"]],
  ["steps:\n  - {type: http.request, connection: |", ["crm"]],
  ["steps:\n  - type: decision\n    then: [{type: http.request, method: P|}]", ["GET", "POST"]],
  ["steps:\n  - {type: decision, if: 1 < $s|}", ["$sum"]],
  ['steps:\n  - {type: http.request, path: "/a/${$s|"}', ["$sum"]],
  ["steps:\n  - {type: http.request, path: /a/$s|}", []],
])("completes %j", (marked, labels) => {
  const result = completeAt(marked.replace("|", ""), marked.indexOf("|"), vocabulary, false);
  expect(result?.options.map(({ label }) => label)).toEqual(labels);
});
