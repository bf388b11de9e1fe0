import { expect, test } from "vitest";
import { parseJson } from "./json";

test("a number is written again with its own digits", () => {
  const text = '{"z":0.700,"a":[2500.00,12345678901234567890.5],"s":"1.10"}';
  expect(JSON.stringify(parseJson(text))).toBe(text);
  expect(String(parseJson("0.700"))).toBe("0.700");
});

test("the numbers of the server's own fields stay numbers", () => {
  expect(parseJson('{"rate":2.0,"share":0.25,"count":100,"note":"1.10, 2"}')).toEqual({
    rate: 2,
    share: 0.25,
    count: 100,
    note: "1.10, 2",
  });
});
