import { expect, test } from "vitest";
import { placeOf, planLines, splitAtExecutions } from "./planWording";

const ID = "e01hzzzzzzzzzzzzzzzzz";
const ASK = "2 for a person to decide. For dead letter 138.0, it may repeat";

test("a plan names its example by the record of the same site", () => {
  const mentioned = [
    { id: "138.0", record: "order 7", site: "lyon" },
    { id: "138.0", record: "order 9", site: "oslo" },
  ];
  expect(planLines({ effects: [`oslo: ${ASK}`], mentioned })).toEqual([
    "oslo: 2 for a person to decide. For order 9, it may repeat",
  ]);
});

test.each(["", "[redacted: needs payload.read]"])("a record named %j shows no ID", (record) => {
  expect(planLines({ effects: [ASK], mentioned: [{ id: "138.0", record }] })).toEqual([
    "2 for a person to decide. For one of them, it may repeat",
  ]);
});

test.each([
  [
    `For order 7, execution ${ID} had newer data`,
    "For order 7, [another execution] had newer data",
  ],
  [`Execution ${ID} has not finished`, "[Another execution] has not finished"],
  [
    `rows that the failed execution ${ID} has sent`,
    "rows that [another failed execution] has sent",
  ],
  [`the child execution ${ID} failed`, "the child [execution] failed"],
  [`first repair ${ID}`, "first repair [the other execution]"],
  [`the value ${ID} is wrong`, `the value ${ID} is wrong`],
])("%s", (message, expected) => {
  const parts = splitAtExecutions(message);
  expect(parts.map(({ text, execution }) => (execution ? `[${text}]` : text)).join("")).toBe(
    expected,
  );
});

test("the execution that a message is about is not called another", () => {
  expect(splitAtExecutions(`execution ${ID} is running`, ID)[1]!.text).toBe("this execution");
});

test.each([
  ["record 1", "order 7", ""],
  ["record 1, column sku", "order 7", "column sku"],
  ["key XX, record 3", undefined, "key XX, item 3 of its list"],
  ["file a.csv, row 2", "order 7", "file a.csv, row 2"],
])("the location %j of %j is %j", (location, record, expected) => {
  expect(placeOf({ location, record })).toBe(expected);
});
