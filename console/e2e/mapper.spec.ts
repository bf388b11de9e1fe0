import type { Catalog } from "../src/designer/forms/components";
import { holdsSteps, modesOf } from "../src/designer/forms/editors";
import { componentSections } from "../src/designer/forms/sections";
import { findLinks } from "../src/designer/mapper/edits";
import { readMapping, withShape, writeMapping } from "../src/designer/mapper/mapping";
import { drawLink } from "../src/designer/mapper/suggest";
import { shapeOfSamples } from "../src/designer/samples/shape";
import { expect, test } from "./fixtures";

test("every component yields a form, with YAML only for free-form fields", async ({ api }) => {
  const catalog: Catalog = await api("GET", "/components");
  expect(catalog.items.length).toBeGreaterThan(50);
  for (const component of catalog.items) {
    const fields = componentSections(catalog, component, {}, []).flatMap((each) => each.fields);
    const shown = fields.map(({ name }) => name);
    const missing = Object.entries(component.fields.properties ?? {})
      .filter(([name, schema]) => !shown.includes(name) && !holdsSteps(schema))
      .map(([name]) => name);
    const asYaml = fields
      .filter(({ schema }) => modesOf(schema, undefined)[0]?.editor.is === "yaml")
      .filter(({ schema }) => !["any", "layout", "schema"].includes(schema["x-kind"] ?? ""));
    expect({ missing: missing.sort(), asYaml }, component.type).toEqual({
      missing: component.addresses.toSorted(),
      asYaml: [],
    });
  }
});

test("the runtime evaluates what the mapper writes for odd names and nested lists", async ({
  api,
}) => {
  const odd = { "first name": 1, "a.b": 2, "x`y": 3, größe: 4, and: 5, 'q"\\': 6, $ref: 7, "": 8 };
  const document = {
    ...odd,
    "the lines": [{ ...odd, "a`b": [{ "c d": [1] }] }],
    one: { "n[]": 9 },
  };
  const sources = shapeOfSamples([document]);
  const evaluate = async (to: unknown) =>
    (await api("POST", "/expressions/evaluate", { document, map: { to } })).map;

  const [copy] = drawLink(sources, readMapping(undefined), { source: [], target: [] });
  expect(await evaluate(writeMapping(copy))).toMatchObject({ error: null, value: document });
  expect(findLinks(readMapping(writeMapping(copy)))).toEqual(findLinks(copy));

  const links = [
    { source: ["the lines", "a`b", "c d"], target: ["rows", "cells", "inner"] },
    { source: ["the lines", "a.b"], target: ["rows", "cells", "middle"] },
    { source: ["x`y"], target: ["rows", "cells", "outer"] },
  ];
  const example = { rows: [{ cells: [{ inner: [""], middle: 0, outer: "" }] }] };
  const root = links.reduce(
    (tree, link) => drawLink(sources, tree, link)[0],
    withShape(readMapping(undefined), shapeOfSamples([example])),
  );
  expect(await evaluate(writeMapping(root))).toEqual({
    outcome: "value",
    error: null,
    value: { rows: [{ cells: [{ inner: ["1"], middle: 2, outer: "3" }] }] },
  });
});
