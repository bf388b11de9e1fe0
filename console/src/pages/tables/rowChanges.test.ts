import { expect, test } from "vitest";
import { rowChanges } from "./rowChanges";

const BEFORE = "country,carrier\r\nDE,DHL\r\nFR,GLS\r\nUS,UPS\r\n";

test("rows are compared by key, in any order", () => {
  expect(rowChanges(BEFORE, "country,carrier\nUS,UPS\nDE,DPD\nIT,BRT\n")).toEqual([
    "Row DE: “carrier” changes from “DHL” to “DPD”.",
    "Row IT is added.",
    "Row FR is removed.",
  ]);
});

test("rows with other columns are not compared", () => {
  expect(rowChanges(BEFORE, "country,zone\nDE,1\n")).toEqual([
    "The columns change from “country, carrier” to “country, zone”.",
  ]);
});
