import { expect, test } from "vitest";
import { fieldsAt, overlay } from "./files";
import { listCases, withCase, withoutCase, withTestsRenamed } from "./testCases";

test("a draft's addresses are added to the environment's other settings", () => {
  const path = "environments/dev.yaml";
  const deployed = { [path]: "environment: dev\nvalues: {a: 1}\nconnections:\n  crm: {url: x}\n" };
  const draft = { [path]: "environment: dev\nconnections:\n  shop: {url: y}\n" };
  expect(fieldsAt(overlay(deployed, draft, "dev")[path])).toEqual({
    environment: "dev",
    values: { a: 1 },
    connections: { crm: { url: "x" }, shop: { url: "y" } },
  });
});

test("test cases are replaced by name, follow a rename, and take their file with them", () => {
  const files = ["one", "two", "one"].reduce((all, name) => withCase(all, "old", { name }), {});
  expect(listCases(files).map(({ name }) => name)).toEqual(["one", "two"]);
  expect(fieldsAt(withTestsRenamed(files, "old", "new")["tests/old.yaml"]).process).toBe("new");
  const rest = withoutCase(files, listCases(files)[0]!);
  expect(withoutCase(rest, listCases(rest)[0]!)).toEqual({});
});
