import { expect, test } from "vitest";
import { parseDiff } from "@/ui/diff";
import { unifiedDiff } from "./unifiedDiff";

const text = (letters: string) => [...letters].map((letter) => `${letter}\n`).join("");

test.each([
  ["abc", "aXc"],
  ["abc", "abcd"],
  ["abc", "bc"],
  ["abc", "ab"],
  ["abcde", "XbcdY"],
  ["", "ab"],
  ["ab", ""],
])("a diff from %j to %j holds both texts", (before, after) => {
  const [file] = parseDiff(unifiedDiff({ f: text(before) }, { f: text(after) }).join("\n"));
  const side = (hidden: string) =>
    file?.lines.flatMap((line) => (line.kind === hidden ? [] : line.text)).join("");
  expect([side("added"), side("removed")]).toEqual([before, after]);
});

test("equal files have no diff", () => {
  expect(unifiedDiff({ f: "a\n" }, { f: "a\n" })).toEqual([]);
});
