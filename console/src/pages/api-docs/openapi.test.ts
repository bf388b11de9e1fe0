import { expect, test } from "vitest";
import { curlExample, listOperations, matches, objectsIn, typeName } from "./openapi";
import type { Schemas } from "./openapi";

const step = { $ref: "#/components/schemas/Step" };
const schemas: Schemas = {
  Step: {
    type: "object",
    required: ["id"],
    properties: { id: { type: "string" }, steps: { type: "array", items: step } },
  },
};
const operation = listOperations({
  info: { version: "1" },
  components: { schemas },
  paths: {
    "/api/v1/steps/{name}": {
      put: {
        description: "Replace a step.",
        parameters: [{ name: "environment", in: "query", required: true }],
        requestBody: { content: { "application/json": { schema: step } } },
        responses: {},
      },
    },
  },
})[0]!;

test("a search needs every word, in any order", () => {
  expect(matches(operation, "replace PUT")).toBe(true);
  expect(matches(operation, "replace queue")).toBe(false);
});

test("a nullable list is named, and opens to the fields of its items", () => {
  const schema = { anyOf: [{ type: "array", items: step }, { type: "null" }] };
  expect(typeName(schema, schemas)).toBe("Step[] | null");
  expect(objectsIn(schema, schemas)).toEqual([schemas.Step]);
});

test("the curl example has a placeholder for each required value", () => {
  const command = curlExample(operation, schemas);
  expect(command).toContain('-X PUT "$MOLECULE_URL/api/v1/steps/NAME?environment=ENVIRONMENT"');
  expect(command).toContain(`-d '{"id":"ID"}'`);
});
