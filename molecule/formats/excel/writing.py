"""Write documents as one Excel sheet, with a header and one row per document.

Strings are always written as text, so external data can never become a formula. A value that Excel
would truncate, round or alter raises a data error. Equal documents produce equal bytes.

A number, date or timestamp of the source becomes such a cell, or text if Excel cannot hold it.
A calculated fraction is rounded to Excel's 15 digits.
"""

import datetime as dt
import math
import re
from collections.abc import Callable, Iterable, Sequence
from decimal import Decimal
from io import BytesIO
from typing import Any, Final, override

from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.formats import decimal_strings
from molecule.formats.column_kinds import (
    converted,
)
from molecule.formats.excel.cells import DIGITS
from molecule.formats.excel.layout import COLUMNS_MAX, ROWS_MAX, ExcelLayout
from molecule.formats.excel.workbook import missing_library_error
from molecule.formats.writers import excel_sheet
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import CALCULATED, Family, parse
from molecule.model.types.long_fractions import is_long_result

_TEXT_LENGTH_MAX: Final = 32_767
_UNWRITABLE: Final = re.compile("[\x00\ufffe\uffff\ud800-\udfff]")
_CELLS_IN_MEMORY_MAX: Final = 200_000
_FIRST_YEAR: Final = 1900
_EPOCH: Final = dt.datetime(1899, 12, 31)  # noqa: DTZ001 - Excel has no time zones
_MISSING_LEAP_DAY: Final = 60
"""Excel counts 29 February 1900, which did not exist."""
_FIXED_CREATION_TIME: Final = dt.datetime(2000, 1, 1, tzinfo=dt.UTC)
_KINDS: Final = {
    **dict.fromkeys((Family.INTEGER, Family.DECIMAL, Family.FLOAT), "number"),
    Family.DATE: "date",
    Family.TIMESTAMP: "date_time",
}
_BELOW_MILLISECONDS: Final = re.compile(r"[.,][0-9]{3}0*[1-9]")
_NUMBER_FORMATS: Final = {"date": "yyyy-mm-dd", "date_time": "yyyy-mm-dd hh:mm:ss"}


def write_excel(
    names: Sequence[str],
    batches: Iterable[Rows],
    count: int,
    layout: ExcelLayout,
    output: Callable[[bytes], None],
) -> None:
    """Write an .xlsx file with `count` rows and the columns `names`. Raises `StepError` (data)."""
    try:
        import xlsxwriter
    except ImportError:
        raise missing_library_error("xlsxwriter") from None
    if count + layout.first_row > ROWS_MAX or len(names) > COLUMNS_MAX:
        limit = f"Excel's limit of {ROWS_MAX} rows and {COLUMNS_MAX} columns per sheet"
        fix = "write several files with `size` on `combine`, or use another format"
        raise data_error(f"format excel: the data exceeds {limit}; {fix}", field="format")
    file = BytesIO()
    book = xlsxwriter.Workbook(file, {"in_memory": True})
    book.set_properties({"created": _FIXED_CREATION_TIME})
    sheet = book.add_worksheet(layout.sheet or None)
    forms = {kind: book.add_format({"num_format": form}) for kind, form in _NUMBER_FORMATS.items()}
    if count * len(names) <= _CELLS_IN_MEMORY_MAX:
        _Writer(sheet, forms, layout).write_table(names, batches)
        book.close()
        output(file.getvalue())
        return
    for at, form in enumerate(forms.values()):
        sheet.write_blank(0, at, None, form)  # A workbook contains only the formats that it uses.
    book.close()
    lines = range(layout.first_row - 1, layout.first_row - 1 + layout.has_header + count)
    with excel_sheet.replacing_cells(file.getvalue(), lines, len(names), output) as streamed:
        _Writer(streamed, forms, layout).write_table(names, batches)


class _WholeFloat(float):
    """A float that keeps its 17th digit in the sheet writers, which format only 16."""

    @override
    def __format__(self, specification: str, /) -> str:
        text = super().__format__(specification)
        return text if float(text) == self else repr(self)


class _Writer:
    def __init__(self, sheet: Any, forms: dict[str, Any], layout: ExcelLayout) -> None:
        self._sheet = sheet
        self._forms = forms
        self._layout = layout

    def write_table(self, names: Sequence[str], batches: Iterable[Rows]) -> None:
        """Write the header and the rows."""
        first, kinds = self._layout.first_row - 1, self._layout.kinds
        if self._layout.has_header:
            for at, name in enumerate(names):
                self.write(first, at, name, "text", name=name)
            first += 1
        rows = (pair for one in batches for pair in zip(one.values(), one.row_types(), strict=True))
        for line, (row, types) in enumerate(rows, first):
            for at, name in enumerate(names):
                if (value := row.get(name)) is None:
                    continue
                declared = types.get(name, "")
                if isinstance(value, float | ExactNumber) and kinds.get(name) != "text":
                    value = _shortened(value, declared)
                is_text = not self._layout.has_source_types and isinstance(value, str)
                kind = kinds.get(name, "text" if is_text else "")
                source = _source_kind(declared) if declared else None
                if not kind and (source := source or ("number" if type(value) is int else None)):
                    try:
                        self._write(line, at, value, source)
                        continue
                    except ValueError:
                        kind = "text"
                self.write(line, at, value, kind, name=name)

    def write(self, line: int, column: int, value: Any, kind: str, *, name: str) -> None:
        """Write one cell. `line` and `column` are 0-based."""
        try:
            self._write(line, column, value, kind or _kind_of(value))
        except ValueError as error:
            raise data_error(f"{name}: {error}", field=name) from None

    def _write(self, line: int, column: int, value: Any, kind: str) -> None:
        match kind:
            case "boolean":
                if not isinstance(value, bool):
                    raise ValueError(f"expected true or false, got {_preview(value)}")  # noqa: TRY004
                self._sheet.write_boolean(line, column, value)
            case "number":
                self._sheet.write_number(line, column, _number(value))
            case "date" | "date_time":
                # XlsxWriter's own conversion takes 1 January 1900 for a time without a date.
                days = _serial_number(_instant(value, kind))
                self._sheet.write_number(line, column, days, self._forms[kind])
            case "text":
                self._write_text(line, column, _text(value))
            case _ if (value := converted(value, kind)) is not None:
                self._write(line, column, value, _KINDS.get(parse(kind).family) or _kind_of(value))

    def _write_text(self, line: int, column: int, text: str) -> None:
        if text.startswith("<r>") and text.endswith("</r>"):
            # xlsxwriter would take this string for its own rich text markup and not escape it.
            self._sheet.write_rich_string(line, column, "<", "r", text[2:])
        else:
            self._sheet.write_string(line, column, text)


def _source_kind(declared: str) -> str | None:
    return "number" if declared == CALCULATED else _KINDS.get(parse(declared).family)


def _shortened(value: float | ExactNumber, declared: str) -> float | ExactNumber:
    is_result = is_long_result(value, declared) or (
        declared == CALCULATED and isinstance(value, float)
    )
    if not is_result or not 0 < abs(float(value)) < 10**DIGITS:
        return value
    return float(f"{Decimal(str(value)):.{DIGITS}g}")


def _kind_of(value: Any) -> str:
    if isinstance(value, bool):
        return "boolean"
    return "number" if isinstance(value, int | float) else "text"


def _text(value: Any) -> str:
    if isinstance(value, float):
        return decimal_strings.number_text(value)
    text = value if isinstance(value, str) else decimal_strings.format_decimal(value)
    if len(text) > _TEXT_LENGTH_MAX:
        raise ValueError(
            f"the string is longer than Excel's limit of {_TEXT_LENGTH_MAX} characters per cell"
        )
    if match := _UNWRITABLE.search(text):
        raise ValueError(f"an Excel cell cannot contain the character {match[0]!r}")
    return text


def _number(value: Any) -> float:
    if isinstance(value, float) and math.isfinite(value):
        return _WholeFloat(value)
    text = decimal_strings.shortest_decimal(value)
    number = float(text)
    digits = text.replace(".", "").strip("-0")
    if len(digits) > DIGITS or Decimal(repr(number)) != Decimal(text):
        raise ValueError(
            f"{text[:40]} has more digits than an Excel number can store (more than "
            f"{DIGITS} digits); round it, or set the column to `text` in layout.kinds"
        )
    return number


def _instant(value: Any, kind: str) -> dt.date:
    try:
        instant = (
            dt.date.fromisoformat(value) if kind == "date" else dt.datetime.fromisoformat(value)
        )
    except TypeError, ValueError:
        raise ValueError(
            f"expected an ISO 8601 {kind.replace('_', ' and ')}, got {_preview(value)}"
        ) from None
    if isinstance(instant, dt.datetime) and (instant.tzinfo or _BELOW_MILLISECONDS.search(value)):
        raise ValueError(f"Excel cannot store time zones or microseconds, got {_preview(value)}")
    if instant.year < _FIRST_YEAR:
        raise ValueError(f"Excel cannot store dates before {_FIRST_YEAR}, got {_preview(value)}")
    return instant


def _serial_number(value: dt.date) -> float:
    at = value if isinstance(value, dt.datetime) else dt.datetime.combine(value, dt.time())
    days = (at - _EPOCH) / dt.timedelta(days=1)
    return days + (days >= _MISSING_LEAP_DAY)


def _preview(value: Any) -> str:
    return repr(value)[:40]
