import { expect, test } from "vitest";
import { isAffected, isPeriodic } from "./topics";

test("a topic refreshes only its own routes", () => {
  expect(isAffected("/executions/{execution}/steps", ["executions"])).toBe(true);
  expect(isAffected("/cluster", ["executions"])).toBe(true);
  expect(isAffected("/cluster/postmortems", ["executions"])).toBe(false);
  expect(isAffected("/cluster/postmortems", ["cluster"])).toBe(true);
  expect(isAffected("/queues", ["a topic of a newer node"])).toBe(false);
});

test("costly reads are not repeated on a timer", () => {
  expect(isPeriodic("/audit")).toBe(true);
  expect(isPeriodic("/audit/verify")).toBe(false);
});
