import { expect, test } from "vitest";
import { withValue } from "./choiceLabels";
import type { Catalog, Component } from "./components";
import { nameBeside } from "./labels";
import { refine } from "./refinements";
import { componentSections, settingsIn } from "./sections";
import type { Section } from "./sections";

const CATALOG = {
  common: { properties: { output: {} } },
  process: { properties: { owner: {} } },
  options: { properties: { overlap: {} } },
} as unknown as Catalog;
const REQUEST = {
  type: "request",
  kind: "operation",
  addresses: [],
  common_fields: ["output"],
  reads_outside: true,
  main_fields: ["method", "body", "query"],
  fields: {
    properties: {
      method: { default: "GET" },
      query: {},
      encode_path: {},
      body: { "x-kind": "template" },
      layout: { "x-kind": "layout" },
    },
  },
} as unknown as Component;

function names(sections: Section[]) {
  return Object.fromEntries(
    sections.map(({ title = "shown", fields }) => [title, fields.map(({ name }) => name)]),
  );
}

function formOf(value: Record<string, unknown>, component = REQUEST) {
  return names(componentSections(CATALOG, refine(component, value), value, Object.keys(value)));
}

test("a form shows the declared main fields and a read's output, and folds the rest", () => {
  expect(formOf({ method: "POST" })).toEqual({
    shown: ["method", "body", "query", "output"],
    "More settings": ["encode_path", "layout"],
  });
  expect(formOf({}).shown).toEqual(["method", "query", "output"]);
});

test("the form of a procedure or a POST says that the result is discarded by default", () => {
  const defaultOf = (component: Component, value: Record<string, unknown>) =>
    componentSections(CATALOG, component, value, [])
      .flatMap(({ title, fields }) => (title ? [] : fields))
      .find(({ name }) => name === "output")!.schema.default;
  expect(defaultOf({ ...REQUEST, type: "sql.call", reads_outside: false }, {})).toBe("keep");
  expect(defaultOf({ ...REQUEST, type: "http.request" }, { method: "POST" })).toBe("keep");
  expect(defaultOf({ ...REQUEST, type: "http.request" }, {})).toBeUndefined();
});

test("a setting that is set is not folded", () => {
  expect(formOf({ encode_path: false })).toEqual({
    shown: ["method", "query", "encode_path", "output"],
    "More settings": ["layout"],
  });
});

test("a component that declares nothing shows its first five optional fields", () => {
  const properties = Object.fromEntries([..."abcdefg"].map((name) => [name, {}]));
  const plain = { ...REQUEST, main_fields: null, reads_outside: false, fields: { properties } };
  expect(formOf({}, plain)).toEqual({ shown: [..."abcde"], "More settings": ["f", "g", "output"] });
});

test("a form shows the names and values that warnings use", () => {
  expect(nameBeside("Check an unknown outcome", "verify")).toBe("verify");
  expect(nameBeside("Base URL", "base_url")).toBeUndefined();
  expect(withValue("Clears data", "clear")).toBe("Clears data (clear)");
  expect(withValue("Set aside", "set_aside")).toBe("Set aside");
  const warning = "no `verify` for `total`; set `output: replace` or `output: {into: NAME}`";
  expect(settingsIn(warning, ["output", "verify"])).toEqual(["verify", "output"]);
});
