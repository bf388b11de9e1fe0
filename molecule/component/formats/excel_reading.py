"""Read one Excel sheet: each row becomes a document whose fields are the column names.

Formulas are never evaluated; the result saved in the file is used. An unreadable cell makes only
its own row a bad record, reported by sheet and cell. Macros, links and all other parts of the file
are ignored.
"""

import datetime as dt
import zipfile
from collections.abc import Callable, Iterable, Iterator, Sequence
from decimal import Decimal
from io import BytesIO
from typing import Any, Final

from molecule.component.exact_numbers import decimal_of, document_value
from molecule.component.formats.decompression import join_chunks
from molecule.component.formats.excel_archive import has_formulas
from molecule.component.formats.excel_layout import ExcelLayout
from molecule.component.formats.records import (
    EXCERPT_BYTES,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.optional_extras import install_hint

ROWS_MAX: Final = 1_048_576
COLUMNS_MAX: Final = 16_384
DIGITS: Final = 15
"""The significant digits that Excel keeps. Any further digits are rounding noise."""
_EXACT_MAX: Final = 2**53 - 1
_CORRUPTION_ERRORS: Final = (
    ArithmeticError, AssertionError, AttributeError, EOFError, LookupError, OSError, SyntaxError,
    TypeError, ValueError, zipfile.BadZipFile,
)  # fmt: skip
"""The exceptions that openpyxl raises for various kinds of corrupt files."""
_MESSAGE_LENGTH_MAX: Final = 120
_NUMBER_BYTES: Final = 8


class _InvalidCell(ValueError):
    """A cell cannot be converted to a document value."""


def import_openpyxl() -> Any:
    """Import and return `openpyxl`. Raises `StepError` (permanent) if it is not installed."""
    try:
        import openpyxl
    except ImportError:
        raise missing_library_error("openpyxl") from None
    return openpyxl


def missing_library_error(name: str) -> StepError:
    """Return the error for an Excel library that is not installed on this node."""
    return StepError(
        f"format excel requires the {name} library, which is not installed on this node; "
        f"{install_hint('excel')}",
        error_class=ErrorClass.PERMANENT,
        error_code="missing_library",
    )


def excel_records(
    chunks: Iterable[bytes], options: ReadOptions, layout: ExcelLayout
) -> Iterator[ReadResult]:
    """Yield the sheet's rows in order, skipping empty ones. Raises `UnreadableInput`."""
    content = join_chunks(chunks)
    computed = has_formulas(content)
    try:
        sheet = _open_sheet(content, layout, computed=True)
        rows = _numbered_rows(sheet)
        if computed:
            rows = _mark_uncomputed(
                rows, _numbered_rows(_open_sheet(content, layout, computed=False))
            )
        yield from _SheetReader(sheet.title, options, layout).records(rows)
    except _CORRUPTION_ERRORS as error:
        raise UnreadableInput(f"invalid Excel file: {error}"[:_MESSAGE_LENGTH_MAX]) from None


def _open_sheet(content: bytes, layout: ExcelLayout, *, computed: bool) -> Any:
    """Open the selected sheet. If `computed`, cells hold saved results instead of formulas."""
    openpyxl = import_openpyxl()
    invalid = openpyxl.utils.exceptions.InvalidFileException
    try:
        book = openpyxl.load_workbook(
            BytesIO(content), read_only=True, data_only=computed, keep_links=False
        )
    except invalid as error:
        raise UnreadableInput(f"invalid Excel file: {error}") from None
    sheets = {sheet.title: sheet for sheet in book.worksheets}
    visible = [sheet for sheet in sheets.values() if sheet.sheet_state == "visible"]
    if layout.sheet and layout.sheet not in sheets:
        sheet_names = ", ".join(sheets)[:_MESSAGE_LENGTH_MAX]
        raise UnreadableInput(
            f"the workbook has no sheet named {layout.sheet}; its sheets are {sheet_names}"
        )
    if not sheets:
        raise UnreadableInput("the workbook has no sheets")
    sheet = sheets[layout.sheet] if layout.sheet else (visible or list(sheets.values()))[0]
    # The dimensions that a file declares are often wrong and would truncate the sheet.
    sheet.reset_dimensions()
    return sheet


_Row = tuple[int, Sequence[Any]]


def _numbered_rows(sheet: Any) -> Iterator[_Row]:
    for number, cells in enumerate(sheet.iter_rows(), start=1):
        if number > ROWS_MAX or len(cells) > COLUMNS_MAX:
            raise UnreadableInput(
                f"the sheet exceeds Excel's limit of {ROWS_MAX} rows or {COLUMNS_MAX} columns"
            )
        yield number, cells


def _mark_uncomputed(rows: Iterator[_Row], formula_rows: Iterator[_Row]) -> Iterator[_Row]:
    """Mark formulas that have no saved result, which would otherwise look like empty cells."""
    for (number, cells), (_, formulas) in zip(rows, formula_rows, strict=True):
        yield (
            number,
            [
                _NOT_COMPUTED if cell.value is None and formula.data_type == "f" else cell
                for cell, formula in zip(cells, formulas, strict=True)
            ],
        )


class _NotComputed:
    """A placeholder for a cell whose formula was saved without a result."""

    value = "formula"
    data_type = "f"


_NOT_COMPUTED: Final = _NotComputed()


class _SheetReader:
    """Converts the rows of a sheet to records."""

    def __init__(self, title: str, options: ReadOptions, layout: ExcelLayout) -> None:
        self._title = title
        self._bytes_max = options.record_bytes_max
        self._layout = layout

    def records(self, rows: Iterator[_Row]) -> Iterator[ReadResult]:
        """Yield a record for each non-empty row below the header."""
        columns = self._layout.columns
        table = (row for row in rows if row[0] >= self._layout.first_row)
        if self._layout.has_header:
            columns = self._header(next(table, (self._layout.first_row, ())))
        number = 0
        for line, cells in table:
            if any(cell.value is not None for cell in cells):
                yield self._record(number, line, cells, columns)
                number += 1

    def _header(self, row: _Row) -> tuple[str, ...]:
        line, cells = row
        try:
            names = [_text(cell_value(cell)) for cell in cells]
        except _InvalidCell as error:
            raise UnreadableInput(
                f"invalid header in row {line} of sheet {self._title}: {error}"
            ) from None
        while names and not names[-1]:
            names.pop()
        if not names or not all(names) or len(set(names)) < len(names):
            raise UnreadableInput(
                f"invalid header in row {line} of sheet {self._title}: every column needs a "
                "unique, non-empty name"
            )
        if self._layout.columns and set(names) != set(self._layout.columns):
            actual_columns = ", ".join(names)[:_MESSAGE_LENGTH_MAX]
            raise UnreadableInput(
                f"the header of sheet {self._title} does not match layout.columns; the sheet "
                f"has these columns: {actual_columns}"
            )
        return tuple(names)

    def _record(
        self, number: int, line: int, cells: Sequence[Any], columns: Sequence[str]
    ) -> ReadResult:
        fields: dict[str, Any] = dict.fromkeys(columns)
        size = 0
        for at, cell in enumerate(cells):
            if cell.value is None:
                continue
            try:
                if at >= len(columns):
                    raise _InvalidCell("the cell has a value but is beyond the last column")
                value = cell_value(cell)
                if kind := self._layout.kinds.get(columns[at]):
                    value = _CONVERTERS[kind](value)
                size += len(value) if isinstance(value, str) else _NUMBER_BYTES
                if size > self._bytes_max:
                    raise _InvalidCell(
                        f"the row is longer than the limit of {self._bytes_max} characters"
                    )
            except _InvalidCell as error:
                cell_reference = (
                    f"{self._title}!{import_openpyxl().utils.get_column_letter(at + 1)}{line}"
                )
                excerpt = str(cell.value)[:EXCERPT_BYTES].encode(errors="replace")
                return BadRecord(
                    number, line, str(error), excerpt[:EXCERPT_BYTES], cell=cell_reference
                )
            fields[columns[at]] = value
        return Record(number, line, fields, size)


def cell_value(cell: Any) -> Any:
    """Convert a cell to a document value. Raises `_InvalidCell`."""
    value = cell.value
    if cell.data_type == "e":
        raise _InvalidCell(f"the cell contains the Excel error {value}")
    if cell.data_type == "f":
        raise _InvalidCell(
            "the cell's formula has no saved result, and formulas are not evaluated; "
            "recalculate and save the file in Excel"
        )
    match value:
        case None | bool():
            return value
        case str():
            # Excel escapes CR this way because XML would drop it. openpyxl does not unescape it.
            return value.replace("_x000D_", "\r")
        case int():
            return document_value(Decimal(value), as_text=False)
        case float():
            return int(value) if value.is_integer() and abs(value) <= _EXACT_MAX else value
        case dt.datetime():
            has_time = "time" in (_datetime_format(cell) or "") or value.time() != dt.time()
            return value.isoformat() if has_time else value.date().isoformat()
        case dt.time() | dt.date():
            return value.isoformat()
        case dt.timedelta():
            return _duration(value)
        case _:
            raise _InvalidCell(f"the cell has an unsupported value type: {type(value).__name__}")


def _datetime_format(cell: Any) -> str | None:
    kind: str | None = import_openpyxl().styles.numbers.is_datetime(cell.number_format)
    return kind


def _duration(value: dt.timedelta) -> str:
    """Format a duration as ISO 8601, in hours, minutes and seconds."""
    sign = "-" if value < dt.timedelta() else ""
    seconds, rest = divmod(abs(value), dt.timedelta(seconds=1))
    minutes, seconds = divmod(seconds, 60)
    hours, minutes = divmod(minutes, 60)
    fraction = f".{rest.microseconds:06}".rstrip("0") if rest else ""
    return f"{sign}PT{hours}H{minutes}M{seconds}{fraction}S"


def _text(value: Any) -> str:
    """Convert a value to the string that Excel shows. IDs are often stored as numbers."""
    match value:
        case None:
            return ""
        case bool():
            return "true" if value else "false"
        case float():
            return format(Decimal(f"{value:.{DIGITS}g}"), "f")
        case _:
            return str(value)


def _number(value: Any) -> Any:
    number = None if isinstance(value, bool) else decimal_of(value)
    if number is None:
        raise _InvalidCell(f"expected a number, got {_preview(value)}")
    return document_value(number, as_text=False)


def _boolean(value: Any) -> bool:
    if not isinstance(value, bool):
        raise _InvalidCell(f"expected true or false, got {_preview(value)}")
    return value


def _date(value: Any) -> str:
    try:
        return dt.date.fromisoformat(value).isoformat()
    except (TypeError, ValueError):
        raise _InvalidCell(f"expected a date, got {_preview(value)}") from None


def _date_time(value: Any) -> str:
    try:
        return dt.datetime.fromisoformat(value).isoformat()
    except (TypeError, ValueError):
        raise _InvalidCell(f"expected a date and time, got {_preview(value)}") from None


def _preview(value: Any) -> str:
    return repr(value)[:40]


_CONVERTERS: Final[dict[str, Callable[[Any], Any]]] = {
    "text": _text,
    "number": _number,
    "boolean": _boolean,
    "date": _date,
    "date_time": _date_time,
}
