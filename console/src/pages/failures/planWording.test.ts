import { expect, test } from "vitest";
import { placeOf, planLines, recordOf, splitAtExecutions } from "./planWording";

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
  [
    `its key 7 is held by ${ID}, which is HELD`,
    "its key 7 is held by [another execution], which is HELD",
  ],
  [`accepted from execution:${ID}`, "accepted from [another execution]"],
  [`children: ${ID}~1 is PENDING`, "children: [another execution] is PENDING"],
  [
    `${ID}~1 is a child execution: retry its parent ${ID}, which retries all`,
    "[Another execution] is a child execution: retry its parent [execution], which retries all",
  ],
  [`it was sent as ${ID}/pay/0`, `it was sent as ${ID}/pay/0`],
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

test("a link to a child execution has the child's whole ID", () => {
  expect(splitAtExecutions(`execution ${ID}~12 failed.`)[1]!.execution).toBe(`${ID}~12`);
});

test.each([
  ["0", `${ID}/pay/0`, "order: 7"],
  ["0.0", `${ID}/pay/0.0`, "item 1 of its list"],
  ["138.0", `${ID}/pay/138.0`, "item 139 of its list"],
  ["0~12~34.2.0.4", `${ID}/pay/0~12~34.2.0.4`, "item 5 of item 3 of its list"],
  ["0.3.all:orders", `${ID}/pay/0.3.all:orders`, ""],
  ["0.3", "INV-9", "key INV-9"],
  ["0.3", "[redacted: needs payload.read]", "item 4 of its list"],
  ["0.3", "withheld-1a2b", "item 4 of its list"],
  ["withheld-3c4d", "withheld-1a2b", ""],
])("the document %j with the effect key %j is %j", (document, key, expected) => {
  const execution = { track: { order: "7" }, site: "lyon" };
  expect(recordOf({ document, effect_key: key }, execution)).toBe(expected);
});

test.each([
  ["record 1", "order 7", ""],
  ["record 1, column sku", "order 7", "column sku"],
  ["key XX, record 3", undefined, "key XX, item 3 of its list"],
  ["file a.csv, row 2", "order 7", "file a.csv, row 2"],
])("the location %j of %j is %j", (location, record, expected) => {
  expect(placeOf({ location, record })).toBe(expected);
});
