import { expect, test } from "vitest";
import type { ImportedOperations } from "../forms/components";
import { importedDefaults } from "./templates";

function defaults(is_profile: boolean, effect: string, required: string[]) {
  const inputs = Object.fromEntries(required.map((name) => [name, {}]));
  const operation = { type: "desk.a", is_profile, effect, inputs, fields: { required } };
  const item = { ...operation, output: { type: "object" } };
  return importedDefaults(item as unknown as ImportedOperations["items"][number], {});
}

test("a profile's write keeps the document, and an imported one outputs its result", () => {
  expect(defaults(true, "once", ["parent"])).toEqual({ parent: "${parent}" });
  expect(defaults(false, "once", [])).toEqual({ output: "replace" });
});

test("a profile's find starts without a match", () => {
  expect(defaults(true, "pure", ["match"])).toEqual({});
  expect(defaults(false, "pure", ["match"])).toEqual({ match: "${match}" });
});
