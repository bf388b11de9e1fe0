import zipfile
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain, islice, pairwise
from typing import Any, Final

from molecule.formats.column_kinds import CELL_KIND_OF, cell_kind
from molecule.formats.compression.decompression import join_chunks
from molecule.formats.delimited.extra_rows import (
    FOOTER_ROWS_MAX,
    SKIPPED,
    ExtraRows,
    TextRow,
    another_table,
    check_header,
)
from molecule.formats.delimited.file_notation import FileNotation, may_group_digits, typed_columns
from molecule.formats.delimited.further_tables import FurtherTables
from molecule.formats.excel.cells import (
    InvalidCell,
    cell_value,
    declared_type,
    is_blank,
    shown_code,
)
from molecule.formats.excel.header import SAMPLE_ROWS, column_names, find_header
from molecule.formats.excel.layout import ExcelLayout
from molecule.formats.excel.merged_cells import MergedCells
from molecule.formats.excel.workbook import (
    MESSAGE_LENGTH_MAX,
    Row,
    Sheet,
    import_openpyxl,
    sheet_rows,
)
from molecule.formats.excel.written_values import WrittenValues
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadReport,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.formats.totals_rows import ColumnSums
from molecule.model.encoding.rejected_row_cells import under_headers

_CORRUPTION_ERRORS: Final = (
    ArithmeticError, AssertionError, AttributeError, EOFError, LookupError, OSError, SyntaxError,
    TypeError, ValueError, zipfile.BadZipFile,
)  # fmt: skip
"""The exceptions that openpyxl raises for various kinds of corrupt files."""
_NUMBER_BYTES: Final = 8
_PROGRESS_ROWS: Final = 10_000
_LONG_FILE_BYTES_MAX: Final = 256 * 1024 * 1024
"""Workbooks of this size typically exceed the limit on their uncompressed size."""


def excel_records(
    chunks: Iterable[bytes],
    options: ReadOptions,
    layout: ExcelLayout,
    reader: type[SheetReader] | None = None,
) -> Iterator[ReadResult]:
    """Yield the sheet's rows in order, skipping empty ones. Raises `UnreadableInput`."""
    content = join_chunks(
        chunks, _LONG_FILE_BYTES_MAX if options.in_blocks or options.spool else None
    )
    try:
        yield from (reader or SheetReader)(options, layout).records(content)
    except _CORRUPTION_ERRORS as error:
        raise UnreadableInput(f"invalid Excel file: {error}"[:MESSAGE_LENGTH_MAX]) from None


def _without_footer(rows: Iterable[Row], count: int) -> Iterator[Row]:
    held: deque[Row] = deque()
    for row in rows:
        held.append(row)
        if len(held) > count:
            yield held.popleft()


def _texts(row: Row, columns: Iterable[int]) -> TextRow:
    line, cells = row
    values = [cells[at].value if at < len(cells) else None for at in columns]
    return line, ["" if value is None else str(value) for value in values]


class SheetReader:
    """Converts the rows of a sheet to records."""

    def __init__(self, options: ReadOptions, layout: ExcelLayout) -> None:
        self._title, self._options = "", options
        self._bytes_max = options.record_bytes_max
        self._limit = options.size_limit("characters")
        self._report = options.report
        self._layout = layout
        record = options.schema.shape.innermost if options.schema else None
        fields = record.fields if record else {}
        self._written = WrittenValues(layout, record)
        self._cleans = bool(layout.nulls or layout.trim)
        self._fields = {name.casefold(): field for name, field in fields.items()} | dict(fields)
        self._numbers: dict[int, int] = {}
        """The record numbers of the rows that have been read ahead, by row number."""
        self._outside = "the cell has a value but is beyond the last column"
        self._is_text: dict[str, bool] = {}
        """Whether the first value of each column was text."""
        self._problems: dict[int, str] = {}
        """The reasons for which rows that have been read ahead are invalid, by row number."""
        self._notation = FileNotation({}, (), layout, options, tuple)

    def _open(self, content: bytes) -> Sheet:
        return sheet_rows(content, self._layout, self._options)

    def _is_empty(self, cells: Sequence[Any]) -> bool:
        return all(map(is_blank, cells))

    def records(self, content: bytes) -> Iterator[ReadResult]:
        """Yield a record for each non-empty row below the header of a workbook's table."""
        sheet = self._open(content)
        self._title, first_row = sheet.title, self._layout.first_row
        table = self._numbered((row for row in sheet.rows if row[0] >= first_row), sheet.skipped)
        sample = list(islice(table, SAMPLE_ROWS))
        if self._layout.has_header:
            header_line, columns, sample = self._take_header(sample)
        else:
            header_line = 0
            columns = dict(enumerate(self._layout.columns, start=self._margin(sample)))
        self._report.columns = tuple(columns.values())
        texts = [_texts(row, columns) for row in sample]
        lines = pairwise((header_line, *(line for line, _ in sample)))
        separated = [at for at, (above, line) in enumerate(lines) if 0 < above < line - 1]
        further = FurtherTables(self._report.columns, texts, separated, self._layout, self._options)
        further.check_preamble()
        if header_line and not self._options.is_literal:
            check_header((header_line, self._report.columns), texts, self._layout)
        self._notation = self._notation_of(content, sample)
        extra = ExtraRows(self._report.columns, texts, self._layout, self._options)
        rows: Iterable[Row] = chain(sample, table)
        if self._layout.footer_rows:
            rows = _without_footer(rows, self._layout.footer_rows)
        rows = self._judged(rows, list(columns), extra, further)
        is_literal = self._options.is_literal
        merging = self._layout.merged_cells or ("first" if is_literal else "")
        if sheet.merged and merging != "first":
            is_amount = (lambda *_: False) if merging else self._is_amount
            merged = MergedCells(sheet.merged, columns)
            rows = merged.spread(rows, is_amount, self._problems, downwards_only=is_literal)
        for line, cells in rows:
            number = self._numbers.pop(line)
            if reason := self._problems.pop(line, ""):
                place = f"{self._title}!{line}:{line}"
                yield BadRecord(number, line, reason, self._row_text(cells), cell=place)
            else:
                yield self._record(number, line, cells, columns)

    def _notation_of(self, content: bytes, sample: Sequence[Row]) -> FileNotation:
        layout, options = self._layout, self._options

        def reread() -> Iterator[ReadResult]:
            plain = replace(options, schema=None, report=ReadReport(), refuses_early=False)
            for count, record in enumerate(SheetReader(plain, layout.as_text()).records(content)):
                if not count % _PROGRESS_ROWS:
                    options.on_progress()
                yield record

        kinds, untyped = typed_columns(self._report.columns, layout, options)
        typed = ([one.value for one in cells if type(one.value) is str] for _, cells in sample)
        if layout.decimal == "." and not may_group_digits(typed):
            untyped = []
        return FileNotation(kinds, untyped, layout, options, reread)

    def _judged(
        self, rows: Iterable[Row], columns: list[int], extra: ExtraRows, further: FurtherTables
    ) -> Iterator[Row]:
        """Skip the rows that hold no data, and note those that look so in `_problems`."""
        layout, sums = self._layout, ColumnSums(len(columns), is_literal=self._options.is_literal)
        has_footer = layout.footer_rows is None and (
            layout.skips_title or not self._options.is_literal
        )
        tail: deque[tuple[Row, TextRow]] = deque()
        table_starts: set[int] = set()

        def is_kept(text: TextRow, verdict: str = "") -> bool:
            line, fields = text
            if not verdict and line in table_starts:
                raise another_table(line)
            if not verdict and extra.may_be_extra(fields):
                verdict = extra.judge(line, fields)
            if verdict and verdict != SKIPPED:
                self._problems[line] = verdict
            return verdict != SKIPPED

        for each in further.noted(((row, _texts(row, columns)) for row in rows), table_starts):
            tail.append(each)
            if len(tail) > FOOTER_ROWS_MAX * has_footer:
                first, text = tail.popleft()
                size = sum(map(len, text[1])) + len(columns)
                if is_kept(text, extra.add(*text, size, sums)):
                    yield first
        verdicts = extra.judge_footer([text for _, text in tail], sums)
        yield from (row for row, text in tail if is_kept(text, verdicts.get(row[0], "")))

    def _is_amount(self, cell: Any, name: str) -> bool:
        """Return whether a cell gives a column a number."""
        if kind := self._layout.kinds.get(name):
            return cell_kind(kind) == "number"
        if (field := self._fields.get(name) or self._fields.get(name.casefold())) and field.family:
            return CELL_KIND_OF.get(field.family) == "number"
        return type(cell.value) in (int, float) and not shown_code(cell)

    def _numbered(self, rows: Iterable[Row], skipped: int) -> Iterator[Row]:
        """Yield the rows that are not blank, and assign their record numbers.

        Numbers are stored in checkpoints and idempotency keys, so they must not depend on what is
        skipped: every row with content after the first one has a number.
        """
        number = skipped - self._layout.has_header
        for line, cells in rows:
            if any(cell.value is not None or cell.data_type == "str" for cell in cells):
                if not self._is_empty(cells):
                    self._numbers[line] = number
                    yield line, cells
                number += 1

    def _take_header(self, sample: list[Row]) -> tuple[int, dict[int, str], list[Row]]:
        """Return the header's row number, the column names and the sample's rows below it."""
        layout = self._layout
        start = find_header(sample, layout) if layout.skips_title else 0
        header = sample[start] if sample else (layout.first_row, ())
        line = header[0]
        columns = column_names(header, self._title, layout, self._report)
        if line != layout.first_row:
            self._report.layout["first_row"] = line
        if start and not layout.columns:
            self._report.warn(
                f"row {line} is read as the header, and the rows above it are skipped as a title; "
                "set layout.first_row to choose the header"
            )
        self._outside = (
            f"the cell has a value, but its column has no name in the header (row {line}); name "
            "the column, or set layout.first_row if the header is another row"
        )
        return line, columns, sample[start + 1 :]

    def _margin(self, sample: Sequence[Row]) -> int:
        """Return the number of empty columns to the left of a table without a header.

        The margin is ambiguous unless the values span exactly the declared columns.
        """
        used = [at for _, cells in sample for at, cell in enumerate(cells) if not is_blank(cell)]
        return min(used) if used and max(used) - min(used) + 1 == len(self._layout.columns) else 0

    def _record(
        self, number: int, line: int, cells: Sequence[Any], columns: Mapping[int, str]
    ) -> ReadResult:
        fields: dict[str, Any] = dict.fromkeys(columns.values())
        size, types = 0, {}
        for at, cell in enumerate(cells):
            name = columns.get(at)
            if cell.value is None or (name is None and is_blank(cell)):
                continue
            try:
                if name is None:
                    raise InvalidCell(self._outside)
                value = fields[name] = self._value(cell, name)
                if declared := declared_type(cell, self._layout.kinds.get(name, ""), value):
                    types[name] = declared
                size += len(value) if isinstance(value, str) else _NUMBER_BYTES
                if size > self._bytes_max:
                    raise InvalidCell(f"the row is longer than {self._limit}")
            except InvalidCell as error:
                cell_reference = (
                    f"{self._title}!{import_openpyxl().utils.get_column_letter(at + 1)}{line}"
                )
                content = self._row_text(cells)
                shown = self._cells(cells, columns) if len(content) < self._bytes_max else None
                return BadRecord(
                    number, line, str(error), content, cell=cell_reference, cells=shown
                )
        content = self._row_text(cells) if self._fields else b""
        return Record(number, line, fields, size, types=types, content=content)

    def _cells(self, cells: Sequence[Any], columns: Mapping[int, str]) -> dict[str, Any]:
        """Return the value of each valid cell, and the text of the others."""
        values: list[Any] = ["" if cell.value is None else str(cell.value) for cell in cells]
        for at, cell in enumerate(cells):
            if at in columns:
                with suppress(InvalidCell, UnreadableInput):
                    values[at] = None if cell.value is None else self._value(cell, columns[at])
        names = [columns.get(at, "") for at in range(max(columns, default=-1) + 1)]
        return under_headers(names, values + [None] * (len(names) - len(values)))

    def _row_text(self, cells: Sequence[Any]) -> bytes:
        """Return a row with tabs between its cells, up to the size limit of a record."""
        texts, left = [], self._bytes_max
        for cell in cells:
            texts.append("" if cell.value is None else str(cell.value)[:left])
            left -= len(texts[-1])
        return "\t".join(texts).rstrip("\t").encode(errors="replace")

    def _value(self, cell: Any, name: str) -> Any:
        kind = self._layout.kinds.get(name, "")
        if self._cleans and (cell := self._written.cleaned(cell, kind)) is None:
            return None
        notation, is_text = self._notation, type(cell.value) is str
        if is_text and name in notation.kinds and cell.data_type not in ("e", "f"):
            cell = replace(cell, value=notation.plain(name, cell.value))
        elif is_text and "." in cell.value and name in notation.untyped:
            notation.check_untyped([cell.value])
        if kind:
            return self._written.of_kind(cell, kind)
        if self._fields and (field := self._fields.get(name) or self._fields.get(name.casefold())):
            return self._written.of_field(cell, name, field.family)
        if cell.style and not self._options.is_literal and (code := shown_code(cell)):
            return code
        if not is_blank(cell) and self._is_text.setdefault(name, is_text) != is_text:
            self._report.warn(
                f"column {name} has both text and other cells; to get one type, set the column "
                "in layout.kinds"
            )
        return cell_value(cell)
