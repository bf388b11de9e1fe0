import { describe, expect, test } from "vitest";
import strings from "./awkwardStrings.json";
import { parseYaml } from "./document";
import { deleteValue, EditError, setValue } from "./edit";

describe("setValue", () => {
  test.each([
    ["a:   1  # one\nb: 2\n", ["a"], 5, "a:   5  # one\nb: 2\n"],
    ["a: 'x'\n", ["a"], "it's", "a: 'it''s'\n"],
    ['a: "x"\n', ["a"], "y", 'a: "y"\n'],
    ["a: x\n", ["a"], "12", 'a: "12"\n'],
    ["a: {b: 1}\n", ["a", "c"], "x, y", 'a: {b: 1, c: "x, y"}\n'],
    ["a: {b: , c}\n", ["a"], { b: 1, c: 2 }, "a: {b: 1 , c: 2}\n"],
    ["a:  # later\nb: 1\n", ["a"], "x", "a: x  # later\nb: 1\n"],
    ["a: 1\n", ["b", "c", "d"], 2, "a: 1\nb:\n  c: {d: 2}\n"],
    ["a: x # why\nb: 1\n", ["a"], "1\n2", "a: |- # why\n  1\n  2\nb: 1\n"],
    ["a: |\n  1\n  2\n\nb: 1\n", ["a"], "x", "a: x\n\nb: 1\n"],
    ["a:\n    b: 1 # one\n    c: 2\n", ["a"], { x: 1, c: 2 }, "a:\n    x: 1 # one\n    c: 2\n"],
    ["a:\n- 1\n- 3\n", ["a"], [1, 2, 3], "a:\n- 1\n- 2\n- 3\n"],
    ["\ufeffa: 1\r\nb: 2", ["c"], 3, "\ufeffa: 1\r\nb: 2\r\nc: 3"],
    ["process: p\nsteps:\n  - a\n", ["owner"], "me", "process: p\nowner: me\nsteps:\n  - a\n"],
    ["# empty\n", ["a"], 1, "# empty\na: 1\n"],
    ["a: 1\n", ["__proto__"], 1e20, "a: 1\n__proto__: 1e+20\n"],
  ])("changes %j at %j", (text, path, value, expected) => {
    expect(setValue(text, path, value)).toBe(expected);
  });

  test.each(strings)("keeps %j a string", (value) => {
    const start = "block: x\nflow: {a: x}\nquoted: 'x'\n";
    const data = { block: value, flow: { a: value, [value]: [value] }, quoted: value, [value]: 1 };
    expect(parseYaml(setValue(start, [], data)).data).toEqual(data);
  });

  test("refuses to edit invalid YAML", () => {
    expect(() => setValue("a: 1\nb: [", ["a"], 2)).toThrow(EditError);
  });
});

test.each([
  ["a: {b: 1, c: 2, d: 3}\n", ["a", "c"], "a: {b: 1, d: 3}\n"],
  ["a: {b: 1, c: 2}\n", ["a", "c"], "a: {b: 1}\n"],
  ["a: # kept\n  b: 1\nc: 2\n", ["a", "b"], "a: {} # kept\nc: 2\n"],
  ["a:\n  - b: 1\n    c: 2\n", ["a", 0, "b"], "a:\n  - c: 2\n"],
  ["\ufeffa: 1\r\nb: 2\r\n", ["a"], "\ufeffb: 2\r\n"],
  ["a: 1\n", ["b", "c"], "a: 1\n"],
])("deleteValue changes %j at %j", (text, path, expected) => {
  expect(deleteValue(text, path)).toBe(expected);
});
