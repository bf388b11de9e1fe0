"""Read delimited text (RFC 4180 and its common variations) as records.

A row is a bad record if it has the wrong number of fields, cannot be decoded, exceeds the size
limit, has a stray quote or has a value that contradicts its column's kind.
"""

import csv
from collections import deque
from collections.abc import Iterable, Iterator
from itertools import dropwhile
from typing import Any, Final, cast

from molecule.formats.delimited.columnar_reading import Block, BlockReader, LineBuffer
from molecule.formats.delimited.detection import COMMENT_PREFIXES
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.record_numbering import RowNumbers
from molecule.formats.delimited.row_splitting import Row, RowReader, is_blank, split_line
from molecule.formats.delimited.table_structure import Table, read_table
from molecule.formats.delimited.text_formulas import MARK, TextFormulas
from molecule.formats.delimited.typed_values import FieldTypes, declared_type
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadReport,
    ReadResult,
    Record,
    UnreadableInput,
    link_parts,
)
from molecule.formats.text_input import NumberedLine
from molecule.formats.totals_rows import (
    FOOTER_ROWS_SEEN,
    ColumnSums,
    has_totals_label,
    may_be_totals,
    notes_warning,
)
from molecule.model.types.field_types import NO_TYPES, Family

_BLOCK_SAMPLE_LINES_MIN: Final = 50
"""Fewer lines are read faster by row."""
_KEY_LENGTH_MAX: Final = 256
"""The fields of a bad row are kept only to find its business keys."""


def csv_records(
    lines: Iterator[NumberedLine],
    options: ReadOptions,
    layout: CsvLayout,
    resumed: Iterator[NumberedLine] | None = None,
) -> Iterator[ReadResult]:
    """Yield each row as a mapping of column names to values.

    If `resumed` is set, the rows come from it, and `lines` only determines the table's structure.
    If `lines` is a `LineBuffer`, regular rows come in blocks, and the record numbers are arbitrary.
    Raises `UnreadableInput` if the header is invalid or the structure is ambiguous.
    """
    buffer = lines if isinstance(lines, LineBuffer) else None
    if layout.first_row > 1:
        lines = dropwhile(lambda line: line[0] < layout.first_row, lines)
    numbers = RowNumbers(layout, options.record_bytes_max)
    if resumed is not None:
        resumed = numbers.track(resumed, has_header=False)
    elif buffer is None:
        lines = numbers.track(lines, has_header=layout.has_header)
    table, below_header = read_table(lines, options, layout)
    if buffer is not None and buffer.number >= _BLOCK_SAMPLE_LINES_MIN:
        below_header = buffer.take_back(below_header)  # A small file consists of its sample.
    reader = RowReader(
        resumed or below_header,
        table.dialect,
        table.widths,
        options.record_bytes_max,
        options.report.warn,
    )
    rows: Iterable[Row | Block] = reader
    formulas = TextFormulas(layout, options.report.warn)
    if buffer is not None:
        blocks = BlockReader(buffer, table, layout, options.record_bytes_max, formulas)
        rows = blocks.between(reader)
    if layout.footer_rows is None:
        whole = RowReader(below_header, table.dialect, table.widths, options.record_bytes_max)
        marks = _decimal_marks(table, options, layout)
        rows = _without_totals(rows, whole if resumed else None, table, options.report, marks)
    elif layout.footer_rows:
        rows = _without_footer(rows, layout.footer_rows, table)
    yield from link_parts(_RecordBuilder(table, options, layout, formulas).records(rows, numbers))


def _decimal_marks(table: Table, options: ReadOptions, layout: CsvLayout) -> dict[int, str]:
    """Return what a schema says about the columns that a row of totals can add up."""
    fields = options.schema.shape.innermost.fields if options.schema else {}
    numeric = (Family.INTEGER, Family.DECIMAL, Family.FLOAT)
    return {
        at: layout.decimal if fields[name].family in numeric else ""
        for at, name in enumerate(table.names)
        if name in fields and fields[name].family
    }


def _without_footer(rows: Iterable[Row | Block], count: int, table: Table) -> Iterator[Row | Block]:
    held: deque[Row] = deque()
    for row in rows:
        if isinstance(row, Block):
            yield from held
            yield row
            held.clear()
        elif not is_blank(row, table.dialect):
            held.append(row)
            if len(held) > count:
                yield held.popleft()


def _without_totals(
    rows: Iterable[Row | Block],
    whole: Iterable[Row] | None,
    table: Table,
    report: ReadReport,
    marks: dict[int, str],
) -> Iterator[Row | Block]:
    """Skip the last row if it holds the column sums.

    If `rows` starts at a resume point, `whole` holds all rows, and is read only to check the sums.
    """
    sums = ColumnSums(len(table.names), marks)
    held: Row | None = None
    last_rows: deque[Row | Block] = deque(maxlen=FOOTER_ROWS_SEEN)
    blank_starts = {bytes([byte]) for byte in b" \t\r\n\x1a" + table.dialect.delimiter.encode()}
    try:
        for row in rows:
            may_be_blank = not isinstance(row, Block) and row[1][:1] in blank_starts
            if may_be_blank and len(table.names) > 1 and is_blank(cast("Row", row), table.dialect):
                continue
            if held is not None:
                sums.add(held[2], len(held[1]))
                yield held
            if isinstance(row, Block):
                sums.add_columns(row.fields, len(row.records.value))
                held = None
                if row.records.value.count >= FOOTER_ROWS_SEEN:
                    last_rows.clear()  # Earlier blocks would only take up memory.
                last_rows.append(row)
                yield row
            else:
                last_rows.append(held := row)
    except UnreadableInput:
        if held is not None:
            yield held
        raise
    if held is None:
        return
    if notes := notes_warning(_from_end(last_rows), len(table.names), "line"):
        report.warn(notes)
    line, _, fields, _ = held
    has_label = has_totals_label(fields)
    if len(fields) > 1 and (has_label or may_be_totals(fields)):
        if whole is not None:
            sums = ColumnSums(len(table.names), marks)
            for row in whole:
                if row[0] < line and not is_blank(row, table.dialect):
                    sums.add(row[2], len(row[1]))
        has_sums = sums.are_in(fields)
        if has_label and has_sums:
            report.warn(
                f"the last row, on line {line}, holds the column totals and was skipped; set "
                "layout.footer_rows to 1 to confirm this, or to 0 to read it as a record"
            )
            return
        if has_label or has_sums:
            report.warn(
                f"the last row, on line {line}, looks like a row of totals; to skip it, set "
                "layout.footer_rows"
            )
    yield held


def _from_end(rows: deque[Row | Block]) -> Iterator[tuple[int, list[str]]]:
    """Yield the line and the fields of each row, last first."""
    for row in reversed(rows):
        if not isinstance(row, Block):
            yield row[0], row[2]
            continue
        columns = [column.values for column in row.fields]
        for at in reversed(range(len(row.records.value))):
            yield row.records.line + at, [texts[at] for texts in columns]


class _RecordBuilder:
    """Turns the rows of one table into records."""

    def __init__(
        self, table: Table, options: ReadOptions, layout: CsvLayout, formulas: TextFormulas
    ) -> None:
        self._formulas = formulas
        self._table = table
        self._options = options
        self._layout = layout
        self._widths = table.widths
        self._types = FieldTypes(layout)
        self._converted = [
            (at, name, layout.kinds.get(name))
            for at, name in enumerate(table.names)
            if name and (layout.nulls or name in layout.kinds)
        ]
        self._unnamed = [at for at, name in enumerate(table.names) if not name]

    def records(self, rows: Iterable[Row | Block], numbers: RowNumbers) -> Iterator[ReadResult]:
        """Yield a result for each row that is neither blank nor a comment."""
        names, dialect = self._table.names, self._table.dialect
        width, bytes_max = len(names), self._options.record_bytes_max
        is_plain = not (self._converted or self._unnamed or dialect.trim)
        for row in rows:
            if isinstance(row, Block):
                yield row.records
                continue
            line, content, fields, error = row
            if MARK in content:
                fields = self._formulas.read(fields)
                row = line, content, fields, error  # noqa: PLW2901
            is_regular = len(fields) == width and fields[0].strip(" \t\x1a")
            if not is_regular and self._is_skipped(row):
                continue
            number, part = numbers.locate(line)
            if is_regular and is_plain and len(content) <= bytes_max and not (error or part):
                value = dict(zip(names, fields, strict=True))
                yield Record(number, line, value, len(content), "", NO_TYPES, content)
                continue
            for piece in self._split_at_carriage_returns(row):
                yield self._record(number, part, piece)

    def _is_skipped(self, row: Row) -> bool:
        content = row[1]
        if len(self._table.names) == 1:
            return not content.strip(b"\r\n\x1a" + self._table.dialect.delimiter.encode())
        is_comment = len(row[2]) == 1 and content.startswith(COMMENT_PREFIXES)
        if is_comment:
            self._options.report.warn("comment lines between or below the rows were skipped")
        return is_comment or is_blank(row, self._table.dialect)

    def _split_at_carriage_returns(self, row: Row) -> list[Row]:
        """Split an invalid row into valid ones, for a file that mixes CR with other line ends."""
        line, content, fields, _ = row
        if len(fields) in self._widths or b"\r" not in content.rstrip(b"\r\n"):
            return [row]
        dialect, parts = self._table.dialect, []
        for piece in filter(None, content.splitlines()):
            try:
                fields, is_open = split_line(piece.decode(dialect.codec), dialect)
            except csv.Error, UnicodeDecodeError:
                return [row]
            if is_open or len(fields) not in self._widths:
                return [row]
            parts.append((line, piece, fields, ""))
        return parts

    def _record(self, number: int, part: int, row: Row) -> ReadResult:
        line, content, fields, _ = row
        reason, column = self._structure_problem(row), 0
        if not reason:
            if self._table.dialect.trim:
                fields = [text.strip() for text in fields]
            value: dict[str, Any] = dict(zip(self._table.names, fields, strict=False))
            value.pop("", None)
            for at, name, kind in self._converted:
                try:
                    value[name] = self._types.parse(fields[at], kind)
                except ValueError as error:
                    reason, column = f"column {name!r}: {error}", at + 1
                    break
            else:
                types = {
                    name: declared
                    for name, kind in self._layout.kinds.items()
                    if (declared := declared_type(kind, value.get(name)))
                }
                return Record(
                    number, line, value, len(content), part=part, types=types, content=content
                )
        pairs = zip(self._table.names, map(str.strip, fields), strict=False)
        readable = {name: text for name, text in pairs if name and len(text) <= _KEY_LENGTH_MAX}
        return BadRecord(number, line, reason, content, column, part=part, fields=readable)

    def _structure_problem(self, row: Row) -> str:
        _, content, fields, error = row
        options = self._options
        if len(content) > options.record_bytes_max:
            return f"the row is longer than {options.size_limit()}"
        if error:
            return error
        if len(fields) not in self._widths:
            source = "the header" if self._layout.has_header else "layout.columns"
            hint = self._table.hint
            if not hint and len(fields) == 1 and " " in fields[0].strip():
                hint = "; if it is a footer, set layout.footer_rows"
            return f"the row has {len(fields)} fields, but {source} has {self._widths.start}{hint}"
        for at in self._unnamed:
            if at < len(fields) and fields[at].strip():
                return f"column {at + 1} has a value but no name"
        return ""
