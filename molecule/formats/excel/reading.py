import zipfile
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice
from typing import Any, Final

from molecule.formats.compression.decompression import join_chunks
from molecule.formats.excel.cells import (
    InvalidCell,
    cell_value,
    declared_type,
    is_blank,
    padded_digits,
)
from molecule.formats.excel.header import SAMPLE_ROWS, column_names, find_header
from molecule.formats.excel.layout import ExcelLayout
from molecule.formats.excel.merged_cells import with_merged_cells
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
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.formats.totals_rows import (
    FOOTER_ROWS_SEEN,
    ColumnSums,
    has_totals_label,
    may_be_totals,
    notes_warning,
)

_KEPT_TOTALS: Final = (
    "row {} looks like a total, but is a record; to skip it, set layout.footer_rows"
)
_CORRUPTION_ERRORS: Final = (
    ArithmeticError, AssertionError, AttributeError, EOFError, LookupError, OSError, SyntaxError,
    TypeError, ValueError, zipfile.BadZipFile,
)  # fmt: skip
"""The exceptions that openpyxl raises for various kinds of corrupt files."""
_NUMBER_BYTES: Final = 8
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
            columns, sample = self._take_header(sample)
        else:
            columns = dict(enumerate(self._layout.columns, start=self._margin(sample)))
        self._report.columns = tuple(columns.values())
        rows: Iterable[Row] = chain(sample, table)
        if self._layout.footer_rows is None:
            rows = self._without_totals(rows, columns)
        elif self._layout.footer_rows:
            rows = _without_footer(rows, self._layout.footer_rows)
        rows = with_merged_cells(rows, sheet.merged, columns, self._layout, self._report.warn)
        for line, cells in rows:
            yield self._record(self._numbers.pop(line), line, cells, columns)

    def _without_totals(self, rows: Iterable[Row], columns: Mapping[int, str]) -> Iterator[Row]:
        """Skip the last row if it holds the column sums, unless `first_row` is set."""
        sums, fields = ColumnSums(max(columns, default=0) + 1), list[str]()
        last_rows: deque[tuple[int, list[str]]] = deque(maxlen=FOOTER_ROWS_SEEN)
        held: Row | None = None
        for row in rows:
            if held is not None:
                yield held
            if fields:
                sums.add(fields, sum(map(len, fields)) + len(fields))
            fields = ["" if cell.value is None else str(cell.value) for cell in row[1]]
            last_rows.append((row[0], fields))
            held = row if has_totals_label(fields) else None
            if held is None:
                yield row
        if notes := notes_warning(reversed(last_rows), len(columns), "row"):
            self._report.warn(notes)
        if held is None:
            fields += [""] * (max(columns, default=0) + 1 - len(fields))
            if may_be_totals(fields[min(columns, default=0) :]) and sums.are_in(fields):
                self._report.warn(_KEPT_TOTALS.format(last_rows[-1][0]))
            return
        if self._layout.skips_title and sums.are_in(fields):
            self._report.warn(
                f"row {held[0]} holds the column totals and is skipped; set layout.footer_rows to "
                "1 to confirm this, or to 0 to read it as a record"
            )
            return
        self._report.warn(_KEPT_TOTALS.format(held[0]))
        yield held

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

    def _take_header(self, sample: list[Row]) -> tuple[dict[int, str], list[Row]]:
        """Return the column names and the rows of the sample below the header."""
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
        return columns, sample[start + 1 :]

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
                return BadRecord(
                    number, line, str(error), self._row_text(cells), cell=cell_reference
                )
        content = self._row_text(cells) if self._fields else b""
        return Record(number, line, fields, size, types=types, content=content)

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
        if kind:
            return self._written.of_kind(cell, kind)
        if self._fields and (field := self._fields.get(name) or self._fields.get(name.casefold())):
            return self._written.of_field(cell, name, field.family)
        is_usual = not cell.style and self._is_text.get(name) is (type(cell.value) is str)
        if not is_usual and not is_blank(cell):
            self._check_untyped(cell, name)
        return cell_value(cell)

    def _check_untyped(self, cell: Any, name: str) -> None:
        """Warn if a cell of a column without a kind may not be read as its author meant it."""
        is_text = isinstance(cell.value, str)
        if self._is_text.setdefault(name, is_text) != is_text:
            self._report.warn(
                f"column {name} has both text and other cells; to get one type, set the column "
                "in layout.kinds"
            )
        if cell.value and padded_digits(cell).startswith("0"):
            self._report.warn(
                f"Excel shows the numbers of column {name} with leading zeros; to keep them, set "
                "the column to `text` in layout.kinds"
            )
