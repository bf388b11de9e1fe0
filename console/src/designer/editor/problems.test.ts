import { expect, test } from "vitest";
import type { Schema } from "@/api/client";
import { locate } from "./problems";

const FILE = "processes/p.yaml";

test("a stale test case is listed before warnings, and says where to fix it", () => {
  const place = { line: 1, column: 1, path: "" };
  const findings: Schema<"FindingShape">[] = [
    { ...place, file: FILE, severity: "warning", message: "no timeout", fix: "set one" },
    { ...place, file: "tests/p.yaml", severity: "error", message: "p has no step a", fix: "b?" },
  ];
  expect(locate(findings, FILE, "process: p\n").map(({ message }) => message)).toEqual([
    "A test case is invalid: p has no step a; edit or delete the test case under Tests.",
    "no timeout; set one.",
  ]);
});
