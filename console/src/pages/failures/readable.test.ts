import { expect, test } from "vitest";
import { readable } from "./readable";

test("text and JSON are decoded, and binary content is kept", () => {
  const binary = { $bytes: "/w==" };
  const sent = { json: { $bytes: btoa('{"a":1}') }, text: { $bytes: "w6Q=" }, binary, none: null };
  expect(readable(sent)).toEqual({ json: { a: 1 }, text: "ä", binary, none: null });
});
