"""Read CSV (RFC 4180). The first row is the header unless the layout disables it.

A row is a bad record if it has the wrong number of fields, cannot be decoded, exceeds the size
limit or has an unclosed quote. For an unclosed quote, only the first line is rejected and reading
continues with the next line.
"""

import csv
from collections import deque
from collections.abc import Iterator
from typing import Final

from molecule.component.formats.layouts import CsvLayout
from molecule.component.formats.records import (
    EXCERPT_BYTES,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)

_FIELD_LENGTH_MAX: Final = 2**31 - 1
_MESSAGE_LENGTH_MAX: Final = 120


def csv_records(
    lines: Iterator[bytes], options: ReadOptions, layout: CsvLayout
) -> Iterator[ReadResult]:
    """Yield each row as a mapping of column names to strings.

    Raises `UnreadableInput` if the header is invalid.
    """
    rows = _Rows(lines, options, layout)
    columns = _read_header(rows, options, layout) if layout.has_header else list(layout.columns)
    number = 0
    for row in rows:
        if not row[1].strip(b"\r\n"):
            continue
        yield _parse_record(number, row, columns, options, layout)
        number += 1


def _read_header(rows: "_Rows", options: ReadOptions, layout: CsvLayout) -> list[str]:
    line, content = next(rows, (1, b""))
    try:
        names = _split_fields(content, options, layout)
    except (UnicodeDecodeError, csv.Error) as error:
        raise UnreadableInput(f"cannot read the CSV header on line {line}: {error}") from None
    if not names or not all(names) or len(set(names)) != len(names):
        raise UnreadableInput(
            "invalid CSV header: the first line must give every column a unique, non-empty name"
        )
    is_quoted = bool(layout.quote) and layout.quote.encode() in content
    if b"\r" in content.rstrip(b"\r\n") and not is_quoted:
        # Otherwise the whole file would be read as one header with no records.
        raise UnreadableInput(
            "CR-only (classic Mac) line endings are not supported; convert them to LF or CRLF"
        )
    if layout.columns and set(names) != set(layout.columns):
        actual_columns = ", ".join(names)[:_MESSAGE_LENGTH_MAX]
        raise UnreadableInput(
            "the CSV header does not match layout.columns; the file has these columns: "
            f"{actual_columns}"
        )
    return names


def _parse_record(
    number: int, row: tuple[int, bytes], columns: list[str], options: ReadOptions, layout: CsvLayout
) -> ReadResult:
    line, content = row
    try:
        if len(content) > options.record_bytes_max:
            reason = f"the row is longer than the limit of {options.record_bytes_max} bytes"
        else:
            fields = _split_fields(content, options, layout)
            if len(fields) == len(columns):
                value = dict(zip(columns, fields, strict=True))
                return Record(number, line, value, len(content))
            expected_by = "the header has" if layout.has_header else "layout.columns has"
            reason = f"the row has {len(fields)} fields, but {expected_by} {len(columns)}"
    except UnicodeDecodeError as error:
        reason = f"invalid {options.charset} at byte {error.start} of the row"
    except csv.Error as error:
        reason = f"invalid CSV: {error}"
    return BadRecord(number, line, reason, content[:EXCERPT_BYTES])


def _split_fields(content: bytes, options: ReadOptions, layout: CsvLayout) -> list[str]:
    text = content.decode(options.codec).rstrip("\r\n")
    if not layout.quote or layout.quote not in text:
        return text.split(layout.delimiter)
    # By default the csv module rejects fields over 128 KiB. The row size was already checked.
    csv.field_size_limit(_FIELD_LENGTH_MAX)
    rows = list(csv.reader([text], delimiter=layout.delimiter, quotechar=layout.quote, strict=True))
    return rows[0] if rows else []


class _Rows:
    """Iterates over `(line number, row)`, joining lines when a quoted field contains a newline."""

    def __init__(self, lines: Iterator[bytes], options: ReadOptions, layout: CsvLayout) -> None:
        self._lines = lines
        self._bytes_max = options.record_bytes_max
        self._delimiter = layout.delimiter.encode()
        self._quote = layout.quote.encode()
        self._pushed_back: deque[tuple[int, bytes]] = deque()
        self._line = 0

    def __iter__(self) -> "_Rows":
        return self

    def __next__(self) -> tuple[int, bytes]:
        line, content = self._next_line()
        if not self._quote or self._quote not in content or not self._ends_inside_quotes(content):
            return line, content
        continuation_lines: list[tuple[int, bytes]] = []
        row = bytearray(content)
        while len(row) <= self._bytes_max:
            try:
                next_line = self._next_line()
            except StopIteration:
                break
            continuation_lines.append(next_line)
            row += next_line[1]
            if self._quote in next_line[1] and not self._ends_inside_quotes(
                next_line[1], inside=True
            ):
                return line, bytes(row)
        # The quote is never closed. Return the first line as a bad row and reread the others.
        self._pushed_back.extendleft(reversed(continuation_lines))
        return line, content

    def _next_line(self) -> tuple[int, bytes]:
        if self._pushed_back:
            return self._pushed_back.popleft()
        content = next(self._lines)
        self._line += 1
        return self._line, content

    def _ends_inside_quotes(self, line: bytes, *, inside: bool = False) -> bool:
        """Return True if the line ends inside a quoted field. Set `inside` if it starts in one."""
        quote, at = self._quote, 0
        while at < len(line):
            if inside or line[at : at + 1] == quote:
                at += not inside
                inside = False
                while True:
                    at = line.find(quote, at)
                    if at < 0:
                        return True
                    if line[at + 1 : at + 2] != quote:
                        break
                    at += 2
            at = line.find(self._delimiter, at)
            if at < 0:
                return False
            at += len(self._delimiter)
        return False
