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
    KEPT_BYTES,
    BadRecord,
    Declared,
    Read,
    Record,
    Unreadable,
)

_FIELD_LENGTH_MAX: Final = 2**31 - 1
_TOLD_LENGTH: Final = 120


def csv_records(lines: Iterator[bytes], declared: Declared, layout: CsvLayout) -> Iterator[Read]:
    """Yield each row as a mapping of column names to strings.

    Raises `UnreadableInput` if the header is invalid.
    """
    rows = _Rows(lines, declared, layout)
    columns = _header(rows, declared, layout) if layout.has_header else list(layout.columns)
    number = 0
    for row in rows:
        if not row[1].strip(b"\r\n"):
            continue
        yield _record(number, row, columns, declared, layout)
        number += 1


def _header(rows: "_Rows", declared: Declared, layout: CsvLayout) -> list[str]:
    line, content = next(rows, (1, b""))
    try:
        names = _fields(content, declared, layout)
    except (UnicodeDecodeError, csv.Error) as error:
        raise Unreadable(f"cannot read the CSV header on line {line}: {error}") from None
    if not names or not all(names) or len(set(names)) != len(names):
        raise Unreadable(
            "invalid CSV header: the first line must give every column a unique, non-empty name"
        )
    is_quoted = bool(layout.quote) and layout.quote.encode() in content
    if b"\r" in content.rstrip(b"\r\n") and not is_quoted:
        # Otherwise the whole file would be read as one header with no records.
        raise Unreadable(
            "CR-only (classic Mac) line endings are not supported; convert them to LF or CRLF"
        )
    if layout.columns and set(names) != set(layout.columns):
        told = ", ".join(names)[:_TOLD_LENGTH]
        raise Unreadable(
            f"the CSV header does not match layout.columns; the file has these columns: {told}"
        )
    return names


def _record(
    number: int, row: tuple[int, bytes], columns: list[str], declared: Declared, layout: CsvLayout
) -> Read:
    line, content = row
    try:
        if len(content) > declared.record_bytes_max:
            reason = f"the row is longer than the limit of {declared.record_bytes_max} bytes"
        else:
            fields = _fields(content, declared, layout)
            if len(fields) == len(columns):
                value = dict(zip(columns, fields, strict=True))
                return Record(number, line, value, len(content))
            whose = "the header has" if layout.has_header else "layout.columns has"
            reason = f"the row has {len(fields)} fields, but {whose} {len(columns)}"
    except UnicodeDecodeError as error:
        reason = f"invalid {declared.charset} at byte {error.start} of the row"
    except csv.Error as error:
        reason = f"invalid CSV: {error}"
    return BadRecord(number, line, reason, content[:KEPT_BYTES])


def _fields(content: bytes, declared: Declared, layout: CsvLayout) -> list[str]:
    text = content.decode(declared.codec).rstrip("\r\n")
    if not layout.quote or layout.quote not in text:
        return text.split(layout.delimiter)
    # By default the csv module rejects fields over 128 KiB. The row size was already checked.
    csv.field_size_limit(_FIELD_LENGTH_MAX)
    rows = list(csv.reader([text], delimiter=layout.delimiter, quotechar=layout.quote, strict=True))
    return rows[0] if rows else []


class _Rows:
    """Iterates over `(line number, row)`, joining lines when a quoted field contains a newline."""

    def __init__(self, lines: Iterator[bytes], declared: Declared, layout: CsvLayout) -> None:
        self._lines = lines
        self._bound = declared.record_bytes_max
        self._delimiter = layout.delimiter.encode()
        self._quote = layout.quote.encode()
        self._ready: deque[tuple[int, bytes]] = deque()
        self._line = 0

    def __iter__(self) -> "_Rows":
        return self

    def __next__(self) -> tuple[int, bytes]:
        line, content = self._next_line()
        if not self._quote or self._quote not in content or not self._is_open(content):
            return line, content
        taken: list[tuple[int, bytes]] = []
        whole = bytearray(content)
        while len(whole) <= self._bound:
            try:
                more = self._next_line()
            except StopIteration:
                break
            taken.append(more)
            whole += more[1]
            if self._quote in more[1] and not self._is_open(more[1], inside=True):
                return line, bytes(whole)
        # The quote is never closed. Return the first line as a bad row and reread the others.
        self._ready.extendleft(reversed(taken))
        return line, content

    def _next_line(self) -> tuple[int, bytes]:
        if self._ready:
            return self._ready.popleft()
        content = next(self._lines)
        self._line += 1
        return self._line, content

    def _is_open(self, line: bytes, *, inside: bool = False) -> bool:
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
