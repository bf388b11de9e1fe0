"""Read runs of regular CSV lines by column, which is many times faster than by row.

Invariant: a block holds only lines that the row reader would read as one valid record each, and has
the same values. All other lines are left to the row reader.
"""

import csv
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import repeat
from typing import Any, Final

from molecule.data.lists.list_builder import BATCH_BYTES, BATCH_ROWS
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.formats.delimited.extra_rows import FOOTER_ROWS_MAX, ExtraRows
from molecule.formats.delimited.file_notation import FileNotation
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.rounded_codes import RoundedCodes
from molecule.formats.delimited.row_forms import is_rule
from molecule.formats.delimited.row_splitting import Row, csv_reader
from molecule.formats.delimited.shown_text import MARK, shown_text
from molecule.formats.delimited.table_structure import Table
from molecule.formats.delimited.typed_values import FieldTypes
from molecule.formats.records import RecordBlock, UnreadableInput
from molecule.formats.text_input import NumberedLine

_LINES_MAX: Final = 512
_ARROW_FROM_LINE: Final = 8_192
"""A shorter file does not repay loading the library."""
_ARROW_LINES_MAX: Final = BATCH_ROWS
_ARROW_BYTES_MAX: Final = BATCH_BYTES // 2
_LINES_MIN: Final = 8
_PAUSE_LINES_MAX: Final = 256


@dataclass(frozen=True, slots=True)
class Block:
    """Consecutive valid rows: their records, and their unconverted fields by column."""

    records: RecordBlock
    fields: Sequence[Column]


class LineBuffer:
    """An iterator over numbered lines that can also return many lines at once."""

    def __init__(self, groups: Iterator[list[bytes]]) -> None:
        self._groups = groups
        self._lines: list[bytes] = []
        self._at = 0
        self._error: UnreadableInput | None = None
        self.number = 0
        """The number of the last line that was consumed."""

    def __iter__(self) -> Iterator[NumberedLine]:
        return self

    def __next__(self) -> NumberedLine:
        if self._at == len(self._lines) and not self.peek(1, at_least=1):
            raise self._error or StopIteration
        self._at += 1
        self.number += 1
        return self.number, self._lines[self._at - 1]

    def peek(self, count: int, *, at_least: int) -> list[bytes]:
        """Return up to `count` next lines, and fewer than `at_least` only at the end."""
        try:
            while len(self._lines) - self._at < at_least and (group := next(self._groups, None)):
                del self._lines[: self._at]
                self._lines += group
                self._at = 0
        except UnreadableInput as error:
            self._error = error  # The lines before the damage come first.
        return self._lines[self._at : self._at + count]

    def fill(self, count: int, bytes_max: int) -> None:
        """Read ahead until `peek` has so many lines, or about so many bytes."""
        size_bytes = measured = 0
        while size_bytes < bytes_max and measured < count:
            added = self.peek(count, at_least=measured + 1)[measured:]
            if not added:
                return
            size_bytes, measured = size_bytes + sum(map(len, added)), measured + len(added)

    def take_back(self, lines: Iterable[NumberedLine]) -> LineBuffer:
        """Return this buffer in place of an iterator that has read ahead in it."""
        ahead = []
        for number, line in lines:
            ahead.append(line)
            if number == self.number:
                break
        self._lines[self._at : self._at] = ahead
        self.number -= len(ahead)
        return self

    def skip(self, count: int) -> None:
        """Consume lines that `peek` has returned."""
        self._at += count
        self.number += count


class BlockReader:
    """Takes blocks from the lines that a row reader also reads."""

    def __init__(
        self,
        lines: LineBuffer,
        table: Table,
        layout: CsvLayout,
        bytes_max: int,
        *,
        notation: FileNotation,
        extra: ExtraRows,
        codes: RoundedCodes,
    ) -> None:
        self._codes = codes
        self._notation = notation
        self._extra = extra
        self._lines = lines
        self._table = table
        self._layout = layout
        self._bytes_max = bytes_max
        self._types = FieldTypes(layout)
        self._nulls = frozenset(layout.nulls)
        marks = table.dialect.delimiter + table.dialect.quote
        self._suits_arrow = marks.isascii() and len(table.dialect.delimiter) == 1
        self._held = layout.footer_rows or 1
        """The number of valid rows that follow each block, which therefore holds no footer."""

    def between(self, rows: Iterable[Row]) -> Iterator[Row | Block]:
        """Yield the rows, and blocks in place of as many of them as possible."""
        lines, count, pause, resume_line = self._lines, _LINES_MAX, _LINES_MIN, 0
        at_least = max(self._held, FOOTER_ROWS_MAX) + 1
        for row in rows:
            yield row
            if row[0] != lines.number or row[0] < resume_line or self._table.further.follows_blank:
                continue  # Either lines have been read ahead, or an irregular line is near.
            while count >= _LINES_MIN:
                if count > _LINES_MAX:
                    lines.fill(count + self._held, _ARROW_BYTES_MAX)
                block = self._block(lines.peek(count + self._held, at_least=at_least))
                if block is None:
                    count //= 4
                    continue
                lines.skip(len(block.records.value))
                is_long = self._suits_arrow and lines.number >= _ARROW_FROM_LINE
                count = min(count * 2, _ARROW_LINES_MAX if is_long else _LINES_MAX)
                pause = _LINES_MIN
                yield block
            count, resume_line = _LINES_MIN, lines.number + pause
            pause = min(pause * 2, _PAUSE_LINES_MAX)

    def _block(self, lines: list[bytes]) -> Block | None:
        """Return all but the held lines as a block, or None if any line is irregular."""
        held = FOOTER_ROWS_MAX if lines and self._may_be_note(lines[-1]) else self._held
        count, content = len(lines) - held, b"".join(lines)
        if count <= 0 or (len(content) > self._bytes_max < max(map(len, lines))):
            return None
        try:
            fields = self._fields(content, lines, held)
            if MARK in content:
                if self._layout.refuses_formulas:
                    return None
                fields = [Column(list(map(shown_text, one.values)), Kind.TEXT) for one in fields]
            named = list(zip(self._table.names, fields, strict=True))
            if any(any(map(str.strip, texts.values)) for name, texts in named if not name):
                return None
            has_extra = self._extra.may_occur_in(fields, self._lines.number + 1)
            if has_extra or self._codes.occur_in(content, fields):
                return None
            if self._notation.may_be_open(content):
                for name in self._notation.untyped:
                    self._notation.check_untyped(dict(named)[name].values)
            columns = {name: self._column(name, texts) for name, texts in named if name}
        except csv.Error, ValueError, UnreadableInput:
            return None
        line, size_bytes = self._lines.number + 1, len(content) - sum(map(len, lines[count:]))
        records = RecordBlock(
            line, line, Rows(count, columns), size_bytes, source=lambda at: (line + at, lines[at])
        )
        return Block(records, fields)

    def _may_be_note(self, line: bytes) -> bool:
        """Return whether a footer may start above a line, which has an empty field or dashes."""
        if self._layout.footer_rows is not None:
            return False
        dialect = self._table.dialect
        fields = line.decode(dialect.codec, "replace").rstrip("\r\n").split(dialect.delimiter)
        return is_rule(fields) or not all(
            text.strip().strip(dialect.quote).strip() for text in fields
        )

    def _fields(self, content: bytes, lines: list[bytes], held: int) -> list[Column]:
        """Return the fields of all but the held lines, or no columns if any line is irregular."""
        dialect, count = self._table.dialect, len(lines) - held
        if count > _LINES_MAX:
            from molecule.formats.delimited import _arrow_reading

            width = len(self._table.names)
            if columns := _arrow_reading.split(content, dialect, width, count=count, held=held):
                return columns
        fields = self._split(content.decode(dialect.codec), len(lines))
        if not fields or self._has_blank_row(fields, lines):
            return []
        return [Column(texts[:count], Kind.TEXT) for texts in fields]

    def _split(self, text: str, count: int) -> list[list[str]]:
        """Return the fields by column, or no columns unless each line is one row."""
        dialect, width = self._table.dialect, len(self._table.names)
        if "\r" in text:
            if text.count("\r") != text.count("\r\n"):
                return []
            text = text.replace("\r", "")
        lines, mark = text.removesuffix("\n").split("\n"), dialect.delimiter
        has_quotes = dialect.quote and dialect.quote in text
        quoted = (
            [at for at, line in enumerate(lines) if dialect.quote in line] if has_quotes else []
        )
        rows = list(csv_reader(map(lines.__getitem__, quoted), dialect)) if quoted else []
        if len(rows) != len(quoted) or any(map(width.__ne__, map(len, rows))):
            return []
        if len(rows) == count:
            return list(map(list, zip(*rows, strict=True)))
        for at in quoted:
            lines[at] = mark * (width - 1)
        # Each line break becomes a field, whose position proves the width of the row before it.
        cells, stride = f"{mark}\n{mark}".join(lines).split(mark), width + 1
        if len(cells) != count * stride - 1 or cells[width::stride].count("\n") != count - 1:
            return []
        for at, row in zip(quoted, rows, strict=True):
            cells[at * stride : at * stride + width] = row
        return [cells[at::stride] for at in range(width)]

    def _has_blank_row(self, fields: list[list[str]], lines: list[bytes]) -> bool:
        if all(map(str.strip, fields[0], repeat(" \t\x1a"))):
            return False
        blank = b" \t\r\n\x1a" + self._table.dialect.delimiter.encode()
        return len(fields) == 1 or not all(map(bytes.strip, lines, repeat(blank)))

    def _column(self, name: str, fields: Column) -> Column:
        """Convert the fields of a column. Raises `ValueError`."""
        kind, nulls = self._layout.kinds.get(name), self._nulls
        trim = self._table.dialect.trim
        if name in self._notation.kinds:
            fields = self._notation.plain_column(name, fields)
        if kind in (None, "text") and not trim and (kind or not nulls):
            return fields
        if kind in (None, "text") and fields.is_arrow:
            from molecule.formats.delimited import _arrow_reading

            return _arrow_reading.cleaned(fields, () if kind else nulls, trim=trim)
        if trim:
            fields = Column(list(map(str.strip, fields.values)), Kind.TEXT)
        if kind is not None and kind != "text":
            return self._types.parse_column(fields, kind)
        texts = fields.values
        values: list[Any] = texts
        if kind is None and self._has_null(texts):
            values = [None if text.strip() in nulls else text for text in texts]
        return Column(values, Kind.TEXT)

    def _has_null(self, texts: list[str]) -> bool:
        if self._nulls == {""}:
            return not all(map(str.strip, texts))
        return bool(self._nulls) and not self._nulls.isdisjoint(map(str.strip, texts))
