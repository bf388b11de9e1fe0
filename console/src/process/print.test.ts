import { expect, test } from "vitest";

import { parseYaml } from "./document";
import { printInline } from "./print";

test("a large integer stays a number and its quoted twin a string", () => {
  const text = '{a: 12345678901234567890, b: "12345678901234567890", c: "-12345678901234567890"}';
  const { data } = parseYaml(text);
  expect(printInline(data, false)).toBe(text);
  expect(JSON.stringify(data)).toContain("12345678901234567890");
});
