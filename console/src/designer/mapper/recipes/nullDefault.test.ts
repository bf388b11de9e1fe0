import { expect, test } from "vitest";
import { withNull, withoutNull } from "./patterns";
import { readRecipe, writeRecipe } from "./recipe";

test("the forms show a clearing link as its source, and a lookup still clears", () => {
  const recipe = readRecipe("assigned_to.name ?? null");
  expect(recipe).toEqual({ rules: [], value: "assigned_to.name", clears: true });
  const conditional = { ...recipe, rules: [{ when: "closed", then: '"nobody"' }] };
  expect(readRecipe(writeRecipe(conditional))).toEqual(conditional);
  const conversion = { kind: "lookup", table: "people", column: "mail" } as const;
  const written = writeRecipe({ ...recipe, conversion });
  expect(written).toBe('$table("people", assigned_to.name, "mail") ?? null');
  expect(readRecipe(written)).toMatchObject({ ...recipe, conversion });
});

test.each(["a ? b : c ?? null", "a and b ?? null", "a ?? b ?? null", '"fixed"', ""])(
  "the expression %j is neither extended nor shortened",
  (expression) => {
    expect([withNull(expression), withoutNull(expression)]).toEqual([expression, expression]);
  },
);
