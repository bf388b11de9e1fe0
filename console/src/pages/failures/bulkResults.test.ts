import { expect, test } from "vitest";
import { describeBulkState, describeProgress } from "./bulkResults";

const started = { state: "done", items: 9, done: 9, refused: 0 };

test.each([
  [{ results: { failed_again: 9 } }, "Failed again", "9 of 9 failed again"],
  [
    { results: { arrived: 7, failed_again: 2 } },
    "Partly failed again",
    "2 of 9 failed again, 7 arrived",
  ],
  [{ results: { arrived: 8, running: 1 } }, "Running", "1 of 9 running, 8 arrived"],
  [{ results: { arrived: 9 } }, "Done", "9 of 9 arrived"],
  [{ done: 8, refused: 1 }, "Partly done", "8 of 9 done, 1 rejected"],
])("a bulk action with %j is described by its records", (fields, label, progress) => {
  const bulk = { ...started, ...fields };
  expect([describeBulkState(bulk).label, describeProgress(bulk)]).toEqual([label, progress]);
});
