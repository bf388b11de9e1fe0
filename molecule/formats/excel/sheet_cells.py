"""Read the cells of a sheet in one pass. openpyxl converts all but numbers and shared strings.

Its own iterator is several times slower, and needs a second pass to tell a formula without a saved
result from an empty cell. Import this module only after checking that the library is installed.
"""

import datetime as dt
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from typing import Any, Final

from openpyxl.cell.read_only import ReadOnlyCell
from openpyxl.utils import column_index_from_string
from openpyxl.worksheet._reader import FORMULA_TAG, ROW_TAG, VALUE_TAG, WorkSheetParser
from openpyxl.xml.functions import iterparse

from molecule.formats.excel.cells import shows_only_time


@dataclass(slots=True)
class Cell:
    """A cell. `data_type` is openpyxl's, and `f` for a formula without a saved result."""

    value: Any = None
    data_type: str = "n"
    style: int = 0
    format_of: Callable[[int], str] = lambda _: "General"

    @property
    def number_format(self) -> str:
        """The format in which Excel shows the value."""
        return self.format_of(self.style)


_EMPTY: Final = Cell()
_PLACEHOLDERS: Final = ("0", "0.0")
"""The results that libraries save for a formula which they have not calculated."""
_DURATION_DAYS_MAX: Final = 10_000
"""A larger number is a moment after 1927, whose date its format may hide."""


class SheetCells:
    """The rows of a read-only sheet, each with its number and its cells from column A."""

    def __init__(self, sheet: Any, *, has_placeholders: bool = False) -> None:
        """Set `has_placeholders` if no spreadsheet has calculated the workbook."""
        self._has_placeholders = has_placeholders
        book = sheet.parent
        self._sheet = sheet
        self._parser = WorkSheetParser(
            None,
            sheet._shared_strings,  # noqa: SLF001
            data_only=True,
            epoch=book.epoch,
            date_formats=book._date_formats,  # noqa: SLF001
            timedelta_formats=book._timedelta_formats,  # noqa: SLF001
        )
        self._format_of = cache(lambda at: ReadOnlyCell(sheet, 1, 1, None, "n", at).number_format)

    def __iter__(self) -> Iterator[tuple[int, list[Cell]]]:
        number = last = 0
        with self._sheet._get_source() as source:  # noqa: SLF001
            for _, element in iterparse(source):
                if element.tag != ROW_TAG:
                    continue
                stated = float(element.get("r", number + 1))
                if stated != (number := int(stated)):
                    raise ValueError(f"{stated} is not a valid row number")
                if number > last:
                    last = number
                    yield number, self._cells(element)
                element.clear()

    def _cells(self, row: Any) -> list[Cell]:
        strings, dates = self._parser.shared_strings, self._parser.date_formats
        cells: list[Cell] = []
        column, format_of = 0, self._format_of
        placeholders = _PLACEHOLDERS if self._has_placeholders else ()
        for element in row:
            place, kind, style = element.get("r"), element.get("t", "n"), int(element.get("s") or 0)
            column = column_index_from_string(place.rstrip("0123456789")) if place else column + 1
            text = element.findtext(VALUE_TAG)
            if text and kind == "s":
                cell = Cell(strings[int(text)], kind, style, format_of)
            elif text in placeholders and kind != "b" and self._is_uncalculated(element, column):
                cell = Cell("formula", "f")
            elif text and kind == "n" and style not in dates:
                is_float = "." in text or "E" in text or "e" in text
                cell = Cell(float(text) if is_float else int(text), kind, style, format_of)
            else:
                cell = self._other_cell(element, style)
            if column == len(cells) + 1:
                cells.append(cell)
            else:
                cells += [_EMPTY] * (column - len(cells))
                cells[column - 1] = cell
        return cells

    def _is_uncalculated(self, element: Any, column: int) -> bool:
        return element.find(FORMULA_TAG) is not None and column not in self._calculated_columns

    @cached_property
    def _calculated_columns(self) -> set[int]:
        """The columns in which the writer has saved real results, so that its zeros are real."""
        columns = set()
        with self._sheet._get_source() as source:  # noqa: SLF001
            for _, row in iterparse(source):
                if row.tag != ROW_TAG:
                    continue
                column = 0
                for cell in row:
                    letters = cell.get("r", "").rstrip("0123456789")
                    column = column_index_from_string(letters) if letters else column + 1
                    is_formula = cell.find(FORMULA_TAG) is not None
                    if is_formula and cell.findtext(VALUE_TAG, "") not in ("", *_PLACEHOLDERS):
                        columns.add(column)
                row.clear()
        return columns

    def _other_cell(self, element: Any, style: int) -> Cell:
        parsed = self._parser.parse_cell(element)
        value, kind = parsed["value"], parsed["data_type"]
        # A cell of type `str` without a value is a formula whose result is the empty string.
        is_unsaved = value is None and kind != "str"
        if is_unsaved and element.find(FORMULA_TAG) is not None:
            return Cell("formula", "f")
        is_serial = type(value) is dt.datetime and element.get("t", "n") == "n"
        if is_serial and shows_only_time(self._format_of(style)):
            days = float(element.findtext(VALUE_TAG))
            if abs(days) < _DURATION_DAYS_MAX:
                value = dt.timedelta(milliseconds=round(days * 86_400_000))
        return Cell(value, kind, style, self._format_of)
