import { expect, test } from "vitest";
import { toCsv } from "./csv";

test.each([
  ...["=1+1", "+49 30", "-A1", "@SUM(A1)", " =A1", "\t=A1"],
  ...["007", "12345678901234567890", "12e34", "3/4", "10:30", "MAR-1", "TRUE"],
])("a spreadsheet does not convert %j", (text) => {
  expect(toCsv([[text]])).toBe(`\uFEFF"'${text}"\r\n`);
});

test("other text and numbers are unchanged", () => {
  const rows = [["SO-1", 'Müller, "東京"\nGmbH', "", 3], ["2026-01-31T12:00:00.000Z"]];
  expect(toCsv(rows)).toBe(
    '\uFEFF"SO-1","Müller, ""東京""\nGmbH","",3\r\n"2026-01-31T12:00:00.000Z"\r\n',
  );
});
