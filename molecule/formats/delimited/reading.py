"""Read delimited text (RFC 4180 and its common variations) as records.

A row is a bad record if it has the wrong number of fields, exceeds the size limit, has a stray
quote, looks like a total or a note, or has a value that has lost digits or contradicts its
column's kind.
"""

import csv
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from itertools import chain, dropwhile
from typing import Any, Final

from molecule.formats.delimited.columnar_reading import Block, BlockReader, LineBuffer
from molecule.formats.delimited.detection import COMMENT_PREFIXES
from molecule.formats.delimited.extra_rows import FOOTER_ROWS_MAX, SKIPPED, ExtraRows, another_table
from molecule.formats.delimited.file_notation import FileNotation, may_group_digits, typed_columns
from molecule.formats.delimited.further_tables import STARTS_TABLE
from molecule.formats.delimited.layout import CsvLayout
from molecule.formats.delimited.record_numbering import RowNumbers
from molecule.formats.delimited.rounded_codes import EXPONENT, RoundedCodes
from molecule.formats.delimited.row_splitting import Row, RowReader, is_blank, split_line
from molecule.formats.delimited.shown_text import MARK, shown_text
from molecule.formats.delimited.table_structure import Table, read_table
from molecule.formats.delimited.typed_values import FieldTypes, declared_type
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    Rereader,
    UnreadableInput,
    link_parts,
)
from molecule.formats.text_input import NumberedLine
from molecule.formats.totals_rows import ColumnSums
from molecule.model.encoding.rejected_row_cells import under_headers
from molecule.model.types.field_types import NO_TYPES, Family

_BLOCK_SAMPLE_LINES_MIN: Final = 50
"""Fewer lines are read faster by row."""
_PLUS: Final = ord("+")
"""Bytes are searched much faster for a number than for other bytes."""
_KEY_LENGTH_MAX: Final = 256
"""The fields of a bad row are kept only to find its business keys."""


def csv_records(
    lines: Iterator[NumberedLine],
    options: ReadOptions,
    layout: CsvLayout,
    source: Rereader,
    resumed: Iterator[NumberedLine] | None = None,
) -> Iterator[ReadResult]:
    """Yield each row as a mapping of column names to values.

    If `resumed` is set, the rows come from it, and `lines` only determines the table's structure.
    If `lines` is a `LineBuffer`, regular rows come in blocks, and the record numbers are arbitrary.
    Raises `UnreadableInput` if the header is invalid or the structure or a value is ambiguous.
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
    split = RowReader(
        resumed or below_header,
        table.dialect,
        table.widths,
        options.record_bytes_max,
        doubts_quotes=not (layout.is_quote_stated or options.is_literal),
    )
    reader = table.further.marked(split, table.dialect)
    rows: Iterable[Row | Block] = reader
    codes = RoundedCodes(table, layout, options)
    notation = _notation(table, options, layout, source)
    extra = ExtraRows(table.names, table.sample, layout, options)
    if buffer is not None:
        bytes_max = options.record_bytes_max
        blocks = BlockReader(
            buffer, table, layout, bytes_max, notation=notation, extra=extra, codes=codes
        )
        rows = blocks.between(reader)
    if layout.footer_rows:
        rows = _without_footer(rows, layout.footer_rows, table)
    if layout.footer_rows != 0:
        whole = RowReader(below_header, table.dialect, table.widths, options.record_bytes_max)
        marks = _decimal_marks(table, options, layout)
        sums = partial(ColumnSums, len(table.names), marks, is_literal=options.is_literal)
        rows = _with_judged_totals(rows, whole if resumed else None, table, extra, sums)
    builder = _RecordBuilder(table, options, layout, notation, extra, codes=codes)
    yield from link_parts(builder.records(rows, numbers))


def _notation(
    table: Table, options: ReadOptions, layout: CsvLayout, source: Rereader
) -> FileNotation:
    kinds, untyped = typed_columns(table.names, layout, options)
    sample, has_commas = (row for _, row in table.sample), table.dialect.delimiter == ","
    if untyped and layout.decimal == "." and not may_group_digits(sample, has_commas=has_commas):
        untyped = []

    def reread() -> Iterator[ReadResult]:
        # The kinds may have decided the delimiter.
        return source.records(replace(layout.as_text(), delimiter=table.dialect.delimiter))

    notation = FileNotation(kinds, untyped, layout, options, reread)
    if not notation.is_open:
        source.release()
    return notation


def _decimal_marks(table: Table, options: ReadOptions, layout: CsvLayout) -> dict[int, str]:
    """Return what a schema says about the columns that a row of totals can add up."""
    fields = options.schema.shape.innermost.fields if options.schema else {}
    numeric = (Family.INTEGER, Family.DECIMAL, Family.FLOAT)
    return {
        at: layout.decimal if fields[name].family in numeric else ""
        for at, name in enumerate(table.names)
        if name in fields
        and fields[name].family
        and (layout.has_decimal or options.is_literal or fields[name].family not in numeric)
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


def _with_judged_totals(
    rows: Iterable[Row | Block],
    whole: Iterable[Row] | None,
    table: Table,
    extra: ExtraRows,
    new_sums: Callable[[], ColumnSums],
) -> Iterator[Row | Block]:
    """Skip a last row of column sums, and mark subtotals and other footers as invalid.

    If `rows` starts at a resume point, `whole` holds all rows, and is read only to judge such rows.
    """

    @cache
    def verdicts_of_whole() -> dict[int, str]:
        sums, tail = new_sums(), deque[Row]()
        read = _before_tail(whole or (), table, sums, tail, extra.add)
        verdicts = {row[0]: row[3] for row in read if not isinstance(row, Block) and row[3]}
        return verdicts | extra.judge_footer([(row[0], row[2]) for row in tail], sums)

    def look_up(line: int, fields: Sequence[str], *_: object) -> str:
        return "" if extra.label_of(fields) is None else verdicts_of_whole().get(line, "")

    sums, tail = new_sums(), deque[Row]()

    def judged_tail() -> Iterator[Row]:
        judged = [(row[0], row[2]) for row in tail]
        if whole is None:
            verdicts = extra.judge_footer(judged, sums)
        elif extra.may_have_footer(judged):
            verdicts = verdicts_of_whole()
        else:
            verdicts = {line: look_up(line, fields) for line, fields in judged}
        for line, content, fields, error in tail:
            if (verdict := verdicts.get(line, "")) != SKIPPED:
                reason = verdict or error if error == STARTS_TABLE else error or verdict
                yield line, content, fields, reason

    # Unlike `yield from`, a chain adds no frame that every row must pass.
    add = extra.add if whole is None else look_up
    return chain(_before_tail(rows, table, sums, tail, add), judged_tail())


def _before_tail(
    rows: Iterable[Row | Block],
    table: Table,
    sums: ColumnSums,
    tail: deque[Row],
    add: Callable[[int, Sequence[str], int, ColumnSums], str],
) -> Iterator[Row | Block]:
    """Yield and `add` all but the last rows, which are left in `tail`."""
    blank_starts = {bytes([byte]) for byte in b" \t\r\n\x1a" + table.dialect.delimiter.encode()}
    has_columns = len(table.names) > 1
    try:
        for row in rows:
            if isinstance(row, Block):
                while tail:
                    line, content, fields, error = tail.popleft()
                    verdict = add(line, fields, len(content), sums)
                    yield line, content, fields, error or verdict
                sums.add_columns(row.fields, len(row.records.value))
                yield row
            elif not (row[1][:1] in blank_starts and has_columns and is_blank(row, table.dialect)):
                tail.append(row)
                if len(tail) > FOOTER_ROWS_MAX:
                    line, content, fields, error = tail.popleft()
                    verdict = add(line, fields, len(content), sums)
                    yield line, content, fields, error or verdict
    except UnreadableInput:
        yield from tail
        raise


class _RecordBuilder:
    """Turns the rows of one table into records."""

    def __init__(
        self,
        table: Table,
        options: ReadOptions,
        layout: CsvLayout,
        notation: FileNotation,
        extra: ExtraRows,
        *,
        codes: RoundedCodes,
    ) -> None:
        self._codes = codes
        self._notation = notation
        self._extra = extra
        self._table = table
        self._options = options
        self._layout = layout
        self._widths = table.widths
        self._types = FieldTypes(layout)
        self._converted = [
            (at, name, layout.kinds.get(name))
            for at, name in enumerate(table.names)
            if name and (layout.nulls or name in layout.kinds or name in notation.kinds)
        ]
        self._unnamed = [at for at, name in enumerate(table.names) if not name]

    def records(self, rows: Iterable[Row | Block], numbers: RowNumbers) -> Iterator[ReadResult]:
        """Yield a result for each row that is neither blank nor a comment."""
        names, dialect = self._table.names, self._table.dialect
        width, bytes_max = len(names), self._options.record_bytes_max
        is_plain = not (self._converted or self._unnamed or dialect.trim)
        notation, may_be_extra = self._notation, self._extra.may_be_extra
        for row in rows:
            if isinstance(row, Block):
                yield row.records
                continue
            line, content, fields, error = row
            if error == STARTS_TABLE:
                raise another_table(line)
            if _PLUS in content and EXPONENT in content and not error:
                error = self._codes.problem(fields)
                row = line, content, fields, error  # noqa: PLW2901
            if MARK in content:
                if (fields := list(map(shown_text, fields))) != row[2]:
                    self._check_formula(line)
                row = line, content, fields, error  # noqa: PLW2901
            is_regular = len(fields) == width and fields[0].strip(" \t\x1a")
            if not is_regular and self._is_skipped(row):
                continue
            number, part = numbers.locate(line)
            if not error and may_be_extra(fields):
                if (error := self._extra.judge(line, fields)) == SKIPPED:
                    continue
                row = line, content, fields, error  # noqa: PLW2901
            if notation.untyped and notation.may_be_open(content):
                cells = zip(names, fields, strict=False)
                notation.check_untyped(text for name, text in cells if name in notation.untyped)
            if (
                is_regular
                and is_plain
                and (size := len(content)) <= bytes_max
                and not (error or part)
            ):
                value = dict(zip(names, fields))  # noqa: B905 - the keyword slows every row
                yield Record(number, line, value, size, "", NO_TYPES, content)
                continue
            for piece in self._split_at_carriage_returns(row):
                yield self._record(number, part, piece)

    def _check_formula(self, line: int) -> None:
        if self._layout.refuses_formulas:
            raise UnreadableInput(
                f'line {line} has a field such as ="00123", which is read as 00123, so a stored '
                "key with the equals sign would not match and its record could be sent again; "
                "check the keys, add the line `# keys: checked` to the process file, delete any "
                "`formulas: refuse`, and apply it"
            )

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
                text = fields[at]
                if name in self._notation.kinds:
                    text = self._notation.plain(name, text)
                try:
                    value[name] = self._types.parse(text, kind)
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
        cells = self._cells(fields) if len(content) <= self._options.record_bytes_max else None
        return BadRecord(
            number, line, reason, content, column, part=part, fields=readable, cells=cells
        )

    def _cells(self, fields: list[str]) -> dict[str, Any]:
        """Return cells that can be parsed without knowing the file's other rows."""
        is_trimmed, notation = self._table.dialect.trim, self._notation
        cells = under_headers(self._table.names, [x.strip() if is_trimmed else x for x in fields])
        for name in notation.kinds:
            with suppress(UnreadableInput):  # A misplaced cell must not refuse the whole file.
                cells[name] = notation.plain(name, cells[name])
        return cells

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
