import { expect, test } from "vitest";
import type { Need } from "@/api/permissions";
import type { Deployment } from "../stages";
import { comparison } from "../VersionMatrix";
import { promotionChoices } from "./targets";

const source = { environment: "dev", process: "orders", version: "a" } as Deployment;
const target = (environment: string) => ({ environment, promotion_rule: [] });

test("a designer may request a promotion to an environment that they cannot see", () => {
  const can = ({ permission, environment }: Need) =>
    permission === "promotion.request" && environment === "dev";
  const visible = [target("dev"), target("test")];
  const accepting = [target("dev"), target("prod")];
  expect(promotionChoices(source, { visible, accepting, active: [source], can })).toEqual([
    { ...target("prod"), isRequest: true, isLater: true },
  ]);
});

test("a designer requests a promotion exactly where a deployment needs approval too", () => {
  const can = ({ permission }: Need) => permission !== "process.promote";
  const accepting = ["dev", "test", "prod"].map(target);
  const visible = accepting.map((each) => ({ ...each, needs_approval: each === accepting[2] }));
  const choices = promotionChoices(source, { visible, accepting, active: [source], can });
  expect(choices.map(({ isRequest }) => isRequest)).toEqual([false, true]);
});

test("only a user who sees every environment is told that they are in sync", () => {
  const row = (...cells: Deployment[]) => ({ cells, versions: ["a"] });
  expect(comparison(row(source), true)).toBe("");
  expect(comparison(row(source, source), false)).toBe("Same version");
  expect(comparison(row(source, source), true)).toBe("In sync");
});
