"""Read merged cells. A file stores their value only in the first cell."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from molecule.formats.excel.cells import is_blank
from molecule.formats.excel.workbook import Row, import_openpyxl

_RANGE: Final = re.compile(r"([A-Z]{1,3})([0-9]+):([A-Z]{1,3})([0-9]+)")
_HEADING: Final = (
    "the row is one merged cell across the table, such as a heading; to read it as a record, set "
    "layout.merged_cells to `first`"
)
_NUMBER: Final = (
    "column {} is part of a merged cell with a number, which would count twice if it were "
    "repeated; set layout.merged_cells to `repeat`, or to `first` to leave the other cells empty"
)


class _Span(NamedTuple):
    first_column: int
    columns: list[int]
    """The named columns that the cell covers."""
    last_row: int


class MergedCells:
    """Gives the value of a merged cell to each cell that it covers."""

    def __init__(self, ranges: Iterable[str], columns: Mapping[int, str]) -> None:
        self._columns = columns
        self._starts: dict[int, list[_Span]] = {}
        """The spans by their first row."""
        index = import_openpyxl().utils.column_index_from_string
        for match in filter(None, map(_RANGE.fullmatch, ranges)):
            first, last = index(match[1]) - 1, index(match[3]) - 1
            if first in columns:
                span = _Span(first, [at for at in columns if first <= at <= last], int(match[4]))
                self._starts.setdefault(int(match[2]), []).append(span)

    def spread(
        self,
        rows: Iterable[Row],
        is_amount: Callable[[Any, str], bool],
        problems: dict[int, str],
        *,
        downwards_only: bool,
    ) -> Iterator[Row]:
        """Yield the filled rows, and add to `problems` why a row is invalid, by its number."""
        from molecule.formats.excel.sheet_cells import Cell

        current: list[tuple[_Span, int, Any]] = []
        width = max(self._columns, default=0) + 1
        for line, given in rows:
            if not current and line not in self._starts:
                yield line, given
                continue
            cells = [*given, *[Cell()] * (width - len(given))]
            current = [one for one in current if one[0].last_row >= line] + [
                (span, line, cells[span.first_column])
                for span in self._starts.get(line, ())
                if not is_blank(cells[span.first_column])
            ]
            for span, first_row, cell in current:
                covered = span.columns[:1] if downwards_only else span.columns
                if len(covered) == len(self._columns) > 1:
                    problems.setdefault(line, _HEADING)
                for at in covered[line == first_row :]:
                    if is_amount(cell, self._columns[at]):
                        problems.setdefault(line, _NUMBER.format(self._columns[at]))
                    cells[at] = cell
            yield line, cells
