import re
import zipfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice
from typing import Any, Final

from molecule.component.formats.decompression import join_chunks
from molecule.component.formats.excel_cells import InvalidCell, is_blank, padded_digits, typed_value
from molecule.component.formats.excel_header import SAMPLE_ROWS, column_names, find_header
from molecule.component.formats.excel_layout import ExcelLayout
from molecule.component.formats.excel_workbook import (
    MESSAGE_LENGTH_MAX,
    Row,
    import_openpyxl,
    sheet_rows,
)
from molecule.component.formats.records import (
    EXCERPT_BYTES,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)

_CORRUPTION_ERRORS: Final = (
    ArithmeticError, AssertionError, AttributeError, EOFError, LookupError, OSError, SyntaxError,
    TypeError, ValueError, zipfile.BadZipFile,
)  # fmt: skip
"""The exceptions that openpyxl raises for various kinds of corrupt files."""
_NUMBER_BYTES: Final = 8
_TOTAL: Final = re.compile(r"(?:grand )?totals?:?|sum(?:me)?:?|gesamt:?", re.IGNORECASE)


def excel_records(
    chunks: Iterable[bytes], options: ReadOptions, layout: ExcelLayout
) -> Iterator[ReadResult]:
    """Yield the sheet's rows in order, skipping empty ones. Raises `UnreadableInput`."""
    content = join_chunks(chunks)
    try:
        title, rows = sheet_rows(content, layout, options.report)
        yield from _SheetReader(title, options, layout).records(rows)
    except _CORRUPTION_ERRORS as error:
        raise UnreadableInput(f"invalid Excel file: {error}"[:MESSAGE_LENGTH_MAX]) from None


class _SheetReader:
    """Converts the rows of a sheet to records."""

    def __init__(self, title: str, options: ReadOptions, layout: ExcelLayout) -> None:
        self._title = title
        self._bytes_max = options.record_bytes_max
        self._report = options.report
        self._layout = layout
        self._outside = "the cell has a value but is beyond the last column"
        self._is_text: dict[str, bool] = {}
        """Whether the first value of each column was text."""

    def records(self, rows: Iterator[Row]) -> Iterator[ReadResult]:
        """Yield a record for each non-empty row below the header."""
        first_row = self._layout.first_row
        table = (row for row in rows if row[0] >= first_row and not all(map(is_blank, row[1])))
        sample = list(islice(table, SAMPLE_ROWS))
        if self._layout.has_header:
            columns, sample = self._take_header(sample)
        else:
            columns = dict(enumerate(self._layout.columns, start=self._margin(sample)))
        line, cells = 0, None
        for number, (line, cells) in enumerate(chain(sample, table)):
            yield self._record(number, line, cells, columns)
        label = next((cell.value for cell in cells or () if not is_blank(cell)), "")
        if _TOTAL.fullmatch(str(label).strip()):
            self._report.warn(
                f"row {line} looks like a total, but is a record; filter it out if it is a total"
            )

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
        size = 0
        for at, cell in enumerate(cells):
            name = columns.get(at)
            if cell.value is None or (name is None and is_blank(cell)):
                continue
            try:
                if name is None:
                    raise InvalidCell(self._outside)
                value = fields[name] = self._value(cell, name)
                size += len(value) if isinstance(value, str) else _NUMBER_BYTES
                if size > self._bytes_max:
                    raise InvalidCell(
                        f"the row is longer than the limit of {self._bytes_max} characters"
                    )
            except InvalidCell as error:
                cell_reference = (
                    f"{self._title}!{import_openpyxl().utils.get_column_letter(at + 1)}{line}"
                )
                excerpt = str(cell.value)[:EXCERPT_BYTES].encode(errors="replace")
                return BadRecord(
                    number, line, str(error), excerpt[:EXCERPT_BYTES], cell=cell_reference
                )
        return Record(number, line, fields, size)

    def _value(self, cell: Any, name: str) -> Any:
        kind = self._layout.kinds.get(name, "")
        if not kind and not is_blank(cell):
            self._check_untyped(cell, name)
        return typed_value(cell, kind)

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
