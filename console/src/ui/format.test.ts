import { expect, test } from "vitest";
import { formatRelative } from "./format";

test.each([
  [-500, "just now"],
  [-119_000, "1 min ago"],
  [2 * 86_400_000 - 60_000, "in 2 d"],
])("an offset of %i ms reads %s", (offsetMs, text) => {
  expect(formatRelative(offsetMs)).toBe(text);
});
