import { expect, test } from "vitest";
import { parseProcess } from "@/process/model";
import { withStepRenamedInTests, followRenamedStep, hasTakenName } from "./renames";
import type { SampleData } from "./sampleData";

const withSteps = (ids: string[], type = "http.request") =>
  parseProcess(JSON.stringify({ steps: ids.map((id) => ({ id, type })) }));

function afterEdits(data: SampleData, versions: string[][], type?: string): SampleData {
  const models = versions.map((ids) => withSteps(ids, type));
  return models
    .slice(1)
    .reduce((old, model, at) => ({ ...old, ...followRenamedStep(models[at]!, model, old) }), data);
}

test("a step's data follows its ID, even through an empty ID and that of another step", () => {
  const data = { answers: { post: 1, send: 2 }, mapper_targets: { post: 3 } };
  const typed = ["post", "", "sen", "send", "send-2"].map((id) => [id, "send"]);
  expect(afterEdits(data, typed)).toEqual({
    answers: { "send-2": 1, send: 2 },
    mapper_targets: { "send-2": 3 },
  });
});

test("the responses inside a called process follow the call", () => {
  expect(afterEdits({ answers: { "a/send": 1 } }, [["a"], ["b"]], "call")).toEqual({
    answers: { "b/send": 1 },
  });
});

test("moving or deleting a step renames nothing", () => {
  const data = { answers: { a: 1, b: 2 } };
  expect(afterEdits(data, [["a", "b"], ["b", "a"], ["a"]])).toEqual(data);
});

test("a name is taken only if the draft does not stem from that process", () => {
  const files = { "processes/mine.yaml": "process: orders\n" };
  const draft = { process: "orders", files, base_version: "", sample_data: {} };
  expect(hasTakenName(draft, "v1")).toBe(true);
  expect(hasTakenName({ ...draft, process: "mine" }, "v1")).toBe(false);
  expect(hasTakenName({ ...draft, base_version: "v1" }, "v1")).toBe(false);
  expect(hasTakenName({ ...draft, base_version: "v0", base_files: files }, "v1")).toBe(false);
  expect(hasTakenName({ ...draft, sample_data: { requestedVersion: "v1" } }, "v1")).toBe(false);
});

test("saved tests follow a renamed step, and keep their data and comments", () => {
  const process = (id: string) =>
    parseProcess(`process: p\nsteps: [{id: ${id}, type: map}, {id: other, type: map}]`);
  const tests = (id: string) => ({
    "tests/p.yaml": `process: p
cases:
  - name: send # a comment
    input: [{send: send}]
    answers: {${id}: {status: 200}, other: []}
    crash: {after: ${id}}
    expect:
      effects: [${id}, {step: ${id}, sent: {step: send}}]
      dead_letters: [other, ${id}]
`,
  });
  expect(withStepRenamedInTests(process("send"), process("pay"), tests("send"))).toEqual(
    tests("pay"),
  );
});
