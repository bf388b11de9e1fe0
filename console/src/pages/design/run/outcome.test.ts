import { expect, test } from "vitest";
import { describeType, findField, shapeOfSamples, withSourceTypes } from "@/designer/samples/shape";
import { parseProcess } from "@/process/model";
import { readSampleData, sampleDataOfCase } from "../sampleData";
import { pinnedInput, withPins } from "./outcome";

const process = parseProcess("steps: [{id: rate, type: sql.lookup, connection: db}]");
const answers = { rate: [[{ rate: "10.05" }]] };
const answer_types = { rate: { rate: "numeric" } };

test("the types of a live step are saved with the draft and sent with its responses", () => {
  const saved = readSampleData(withPins(process, {}, { answers, answer_types }));
  expect(pinnedInput(process, saved, undefined)).toEqual({ answers, answer_types });
});

test("types do not outlive their response", () => {
  const again = withPins(process, { answers, answer_types }, { answers });
  expect(pinnedInput(process, again, undefined)).toEqual({ answers });
  expect(pinnedInput(process, { answer_types }, undefined)).toEqual({ answers: {} });
});

test("a test case that is opened as sample data keeps its types", () => {
  const types = { input_types: { hours: "numeric" }, answer_types };
  const data = sampleDataOfCase({ name: "a", input: [{ hours: "1.5" }], answers, ...types });
  expect(pinnedInput(process, data, data.sample)).toEqual({ answers, ...types });
});

test("a decimal is not described as a string", () => {
  const sampled = shapeOfSamples([{ row: { rate: "10.05", name: "Ada" } }]);
  const shape = withSourceTypes(sampled, { row: '{"rate":"numeric","name":"text"}' });
  const typeOf = (name: string) => describeType(findField(shape, ["row", name])!);
  expect([typeOf("rate"), typeOf("name")]).toEqual(["numeric", "string"]);
});
