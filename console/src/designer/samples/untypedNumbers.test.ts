import { expect, test } from "vitest";
import { parseProcess } from "@/process/model";
import { writeRecipe } from "../mapper/recipes/recipe";
import { whyRefused, withConvertedColumns } from "./untypedNumbers";

const conversion = { kind: "number", from: "1.234,56", to: "number" } as const;
const number = (value: string) => writeRecipe({ rules: [], value, conversion, fallback: "null" });
const TO = { limit: number("`Credit Limit`"), total: number("computed"), zip: "ZIP" };
const ROWS = [{ value: { "Credit Limit": "1.000", ZIP: "01234" } }];
const SAMPLE = {
  warnings: [
    "a process would refuse this file: line 4: '1.000' in column 'Credit Limit' has no type, so a step would use it as 1.000 and not as 1000; add {Credit Limit: decimal} to layout.kinds, or the type `text` to keep the text",
  ],
};

test.each([
  ["trigger: {type: file.watch}\nsteps: []\n", { documents: ROWS }],
  [
    "steps: [{id: read, type: file.read, format: csv}, {id: next, type: map}]\n",
    { documents: [], stepInputs: { next: ROWS } },
  ],
])("a column that the mapper converts no longer makes its file refused", (text, inputs) => {
  expect(whyRefused(parseProcess(text), SAMPLE)).toContain("in Credit Limit can be read");

  const process = parseProcess(withConvertedColumns(text, TO, inputs));

  const source = process.trigger ?? process.steps[0]!.data;
  expect(source.layout).toEqual({ kinds: { "Credit Limit": "text" } });
  expect(whyRefused(process, SAMPLE)).toBeUndefined();
});
