const FORMULA = /^\s*[=+\-@＝＋－＠]|^[\t\r\n]/;
const NUMBER_OR_TIME = /^(?=\D*\d)[\s\d.,:/%$€£()e+-]+([ap]m)?$/i;
const MONTH = "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*";
const DATE_OR_BOOLEAN = new RegExp(`^([\\d\\s/-]*${MONTH}[\\d\\s/,-]*\\d|true|false)$`, "i");

function cell(value: string | number): string {
  if (typeof value === "number") return String(value);
  const isConverted = [FORMULA, NUMBER_OR_TIME, DATE_OR_BOOLEAN].some((each) => each.test(value));
  return `"${isConverted ? "'" : ""}${value.replaceAll('"', '""')}"`;
}

/**
 * Write CSV in which every string stays text when a spreadsheet opens it.
 *
 * Quotes alone do not stop a spreadsheet from running a formula or dropping leading zeros, so such
 * strings get a leading apostrophe. The byte order mark makes Excel read UTF-8.
 */
export function toCsv(rows: readonly (readonly (string | number)[])[]): string {
  return `\uFEFF${rows.map((row) => `${row.map(cell).join(",")}\r\n`).join("")}`;
}
