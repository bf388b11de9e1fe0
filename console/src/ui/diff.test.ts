import { expect, test } from "vitest";
import { parseDiff } from "./diff";

test("numbers lines, and does not take a removed SQL comment for a file header", () => {
  const diff = [
    "--- before/a.sql",
    "+++ after/a.sql",
    "@@ -4,2 +4,2 @@",
    " select 1",
    "--- old",
    "+-- new",
  ];
  const deleted = ["--- b.csv", "+++ /dev/null", "@@ -1 +0,0 @@", "-x"];
  expect(parseDiff([...diff, ...deleted, ""].join("\n"))).toEqual([
    {
      name: "a.sql",
      lines: [
        { kind: "context", text: "select 1", before: 4, after: 4 },
        { kind: "removed", text: "-- old", before: 5 },
        { kind: "added", text: "-- new", after: 5 },
      ],
    },
    { name: "b.csv", lines: [{ kind: "removed", text: "x", before: 1 }] },
  ]);
});

test("an empty diff has no files", () => {
  expect(parseDiff("")).toEqual([]);
});
