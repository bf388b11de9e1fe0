"""Group lines into CSV rows, and recover from a quote that was never meant to open a field.

A line that ends inside quotes starts either a multi-line field or a damaged row. The following
lines decide which. If they do not complete a row, only the first line is rejected and the others
are read as rows of their own.

Searching again from each of those lines would take quadratic time. Each line is therefore scanned
once as a continuation, and running totals answer the question for any first line.

Invariant: a row depends only on its own line and later ones, so reading can resume at any row.
"""

import csv
import re
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

from molecule.formats.records import UnreadableInput
from molecule.formats.text_input import NumberedLine

if TYPE_CHECKING:
    from _csv import Reader

LOOKAHEAD_BYTES: Final = 8 * 1024 * 1024
"""How far past the size limit of a row the search for a closing quote continues."""
_FIELD_LENGTH_MAX: Final = 2**31 - 1
_QUOTE_FIX: Final = "if quotes are ordinary characters in this file, set layout.quote: none"
UNCLOSED_QUOTE: Final = f"invalid CSV: a quoted field is not closed; {_QUOTE_FIX}"
_NUMBER: Final = re.compile(r"\W{0,2}[A-Z]{0,4}-?\d[-\d.,:/T ]*\W?")
"""A number, a date or a code."""
_TEXT_AFTER_QUOTE: Final = f"invalid CSV: a closing quote is followed by text; {_QUOTE_FIX}"


@dataclass(frozen=True, slots=True)
class Dialect:
    """The characters that structure a row. An empty `quote` disables quoting."""

    delimiter: str
    quote: str
    codec: str
    """The encoding of the lines, after any transcoding."""
    trim: bool = False


Row = tuple[int, bytes, list[str], str]
"""A row's first line number, its bytes, its fields, and the reason if it is malformed."""


class _Totals(NamedTuple):
    """Running totals over lines that were scanned as continuations of a quoted field."""

    size: int = 0
    delimiters: int = 0
    lines: int = 0
    """The lines that are not blank."""
    row_like: int = 0
    """The lines that have as many delimiters as a complete row."""


class _Continuation(NamedTuple):
    line: NumberedLine
    totals: _Totals
    is_open: bool
    is_malformed: bool


def split_line(text: str, dialect: Dialect) -> tuple[list[str], bool]:
    """Return the fields in `text`, and whether it ends inside quotes. Raises `csv.Error`."""
    if not dialect.quote or dialect.quote not in text:
        return text.rstrip("\r\n").split(dialect.delimiter), False
    # The reader consumes the second item only if it needs a closing quote.
    reader = csv_reader((text, dialect.quote), dialect)
    return next(reader, []), reader.line_num > 1


def csv_reader(lines: Iterable[str], dialect: Dialect) -> "Reader":
    """Return a strict reader for a dialect that has a quote character."""
    return csv.reader(
        lines,
        delimiter=dialect.delimiter,
        quotechar=dialect.quote,
        skipinitialspace=dialect.trim and " " not in {dialect.delimiter, dialect.quote},
        strict=True,
    )


class RowReader:
    """Iterates over the rows in numbered lines.

    `widths` holds the valid numbers of fields. If it is empty, any number is valid. With
    `doubts_quotes`, a row is malformed if its lines would be rows without their quotes.
    """

    def __init__(
        self,
        lines: Iterator[NumberedLine],
        dialect: Dialect,
        widths: Sequence[int],
        bytes_max: int,
        *,
        doubts_quotes: bool = False,
    ) -> None:
        self._lines = lines
        self._dialect = dialect
        self._widths = widths
        self._bytes_max = bytes_max
        self._ahead: deque[_Continuation] = deque()
        """The scanned lines after the current one. All but the last end inside quotes."""
        self._doubts_quotes = doubts_quotes
        # By default the csv module rejects fields over 128 KiB.
        csv.field_size_limit(_FIELD_LENGTH_MAX)

    def __iter__(self) -> Iterator[Row]:
        dialect, ahead = self._dialect, self._ahead
        delimiter, quote, codec = dialect.delimiter, dialect.quote, dialect.codec
        for number, content in self._lines:
            text = content.decode(codec, "replace")
            if not quote or quote not in text:
                yield number, content, text.rstrip("\r\n").split(delimiter), ""
                continue
            totals = _NO_TOTALS
            while True:
                try:
                    fields, is_open = split_line(text, dialect)
                except csv.Error:
                    yield number, content, [], _TEXT_AFTER_QUOTE
                else:
                    if is_open:
                        yield self._multi_line_row(number, content, len(fields), totals)
                    else:
                        yield number, content, fields, ""
                if not ahead:
                    break
                (number, content), totals, _, _ = ahead.popleft()  # noqa: PLW2901
                text = self._decode(content)

    def _multi_line_row(self, number: int, content: bytes, width: int, start: _Totals) -> Row:
        """Return the row that starts with a line of `width` fields, the last of them unfinished."""
        end = self._scan_ahead(start)
        if end is None or end.is_malformed:
            return number, content, [], UNCLOSED_QUOTE
        size, delimiters, lines, row_like = (
            after - before for after, before in zip(end.totals, start, strict=True)
        )
        are_rows = row_like * 2 > lines
        if end.is_open:
            if size > self._bytes_max + LOOKAHEAD_BYTES and self._widths and not are_rows:
                raise UnreadableInput(
                    f"the quoted field that starts on line {number} is longer than the limit of "
                    f"{self._bytes_max} bytes, and its end was not found; {_QUOTE_FIX}"
                )
            return number, content, [], UNCLOSED_QUOTE
        is_valid = width + delimiters in self._widths and len(content) + size <= self._bytes_max
        if not is_valid and are_rows and self._is_row_like(end.line[1]):
            return number, content, [], UNCLOSED_QUOTE
        error, parts = "", [content, *(item.line[1] for item in self._ahead)]
        if self._doubts_quotes and are_rows and self._are_merged_rows(parts, width - 1):
            error = (
                f"quotes join lines {number} to {end.line[0]}, which look like separate rows; "
                f"{_QUOTE_FIX}; if they are one record, set layout.quote: '{self._dialect.quote}'"
            )
        content = b"".join(parts)
        self._ahead.clear()
        return number, content, split_line(self._decode(content), self._dialect)[0], error

    def _are_merged_rows(self, lines: Sequence[bytes], quoted: int) -> bool:
        """Return whether lines are rows, between two stray quotes in the column `quoted`.

        The lines of an address can have as many commas as rows. But spaces follow those, and its
        numbers are in other columns on each line.
        """
        dialect = self._dialect
        has_other_quotes = b"".join(lines).count(dialect.quote.encode()) > len('""')
        if has_other_quotes or not self._is_row_like(lines[0]):
            return False
        texts = [self._decode(line).rstrip("\r\n") for line in lines if self._is_row_like(line)]
        rows = [text.split(dialect.delimiter) for text in texts]
        inner = "\n".join(texts).partition(dialect.quote)[2].rpartition(dialect.quote)[0]
        delimiters = inner.count(dialect.delimiter)
        if not dialect.trim and inner.count(f"{dialect.delimiter} ") * 2 >= delimiters:
            return False
        counts = [
            sum(_NUMBER.fullmatch(text[:40]) is not None for text in column)
            for at, column in enumerate(zip(*rows, strict=False))
            if at != quoted
        ]
        alike, mixed = (
            sum(n * 2 > len(rows) for n in counts),
            sum(0 < n * 2 <= len(rows) for n in counts),
        )
        is_full = delimiters > 1 and all(text.strip() for row in rows for text in row)
        return alike >= mixed and (alike > 0 or is_full)

    def _decode(self, content: bytes) -> str:
        # A line that exceeds the size limit may have been cut inside a character.
        return content.decode(self._dialect.codec, "replace")

    def _scan_ahead(self, start: _Totals) -> _Continuation | None:
        """Scan up to the line that ends the quoted field, and return the last line scanned."""
        ahead, dialect = self._ahead, self._dialect
        last = ahead[-1] if ahead else None
        totals = last.totals if last else start
        size_max = start.size + self._bytes_max + LOOKAHEAD_BYTES
        while (last is None or last.is_open) and totals.size <= size_max:
            line = next(self._lines, None)
            if line is None:
                break
            content = line[1]
            delimiters, is_open, is_malformed = 0, True, False
            if dialect.quote in (text := self._decode(content)):
                try:
                    fields, is_open = split_line(dialect.quote + text, dialect)
                    delimiters = len(fields) - 1
                except csv.Error:
                    is_open, is_malformed = False, True
            totals = _Totals(
                totals.size + len(content),
                totals.delimiters + delimiters,
                totals.lines + (not content.isspace()),
                totals.row_like + self._is_row_like(content),
            )
            last = _Continuation(line, totals, is_open, is_malformed)
            ahead.append(last)
        return last

    def _is_row_like(self, content: bytes) -> bool:
        """Return whether a line would be a row of several fields if quotes had no meaning."""
        delimiters = content.count(self._dialect.delimiter.encode())
        return delimiters > 0 and delimiters + 1 in self._widths


_NO_TOTALS: Final = _Totals()


def is_blank(row: Row, dialect: Dialect) -> bool:
    """Return whether a row has only delimiters, white space or a DOS end-of-file mark."""
    return not row[1].strip(b" \t\r\n\x1a" + dialect.delimiter.encode())
