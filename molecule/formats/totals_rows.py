"""Recognize a row of totals: a label, and numbers that are the sums of their columns."""

import math
import re
from collections.abc import Mapping, Sequence
from itertools import zip_longest
from typing import Final

from molecule.data.rows.columns import Column

_LABEL: Final = re.compile(
    r"\s*(?:(?:grand |sub)?totals?|sum|summe|gesamt|totaal|totale):?\s*", re.IGNORECASE
)
_NOTATIONS: Final = (str.maketrans("", "", ", '"), str.maketrans(",", ".", ". '"))
"""Translations to Python's notation, for a decimal point and for a decimal comma."""
_PENDING_BYTES_MAX: Final = 32 * 1024


def has_totals_label(fields: Sequence[str]) -> bool:
    """Return whether the first field that is not blank is a word such as `Total`."""
    return _LABEL.fullmatch(next((text for text in fields if text.strip()), "")) is not None


def may_be_totals(fields: Sequence[str]) -> bool:
    """Return whether a row has gaps, and numbers after an optional label in any language."""
    filled = [text for text in fields if text.strip()]
    has_label = bool(filled) and not _is_number(filled[0])
    numbers = filled[has_label:]
    has_gap = len(filled) < len(fields) and (has_label or not fields[0].strip())
    return has_gap and bool(numbers) and all(map(_is_number, numbers))


def _is_number(text: str) -> bool:
    return not all(math.isnan(_sum(text, notation)) for notation in (0, 1))


class ColumnSums:
    """Adds up the columns that hold only numbers. Rows are added in bulk, which is much faster."""

    def __init__(self, width: int, marks: Mapping[int, str] | None = None) -> None:
        """Start at zero. `marks` has the known decimal marks, or "" for a column of no numbers."""
        self._sums = {
            (at, notation): 0.0
            for at in range(width)
            for notation, mark in enumerate(".,")
            if (marks or {}).get(at, mark) == mark
        }
        self._pending: list[Sequence[str]] = []
        self._first_block: tuple[Sequence[Column], int] | None = None
        """Small files have one block, which is added only if a row looks like their totals."""
        self._pending_bytes = 0
        self._rows = 0

    def add(self, fields: Sequence[str], size_bytes: int) -> None:
        """Add the next row."""
        self._pending.append(fields)
        self._pending_bytes += size_bytes
        if self._pending_bytes > _PENDING_BYTES_MAX:
            self._add_pending()

    def are_in(self, fields: Sequence[str], *, zero: bool = True) -> bool:
        """Return whether a row holds only sums of the two or more rows added, and any label.

        Without `zero`, a row of zeros does not count.
        """
        self._add_pending()
        filled = [(at, text) for at, text in enumerate(fields) if text.strip()]
        if filled and not _is_number(filled[0][1]):
            del filled[0]
        if self._rows <= 1 or not any(zero or _sum(text, 0) for _, text in filled):
            return False
        return any(
            all(
                math.isclose(
                    _sum(text, notation),
                    self._sums.get((at, notation), math.nan),
                    rel_tol=1e-11,
                    abs_tol=1e-6,
                )
                for at, text in filled
            )
            for notation in (0, 1)
        )

    def add_columns(self, columns: Sequence[Column], count: int) -> None:
        """Add the next `count` rows, given by column."""
        if self._rows or self._first_block:
            self._add_block(columns, count)
        else:
            self._first_block = columns, count

    def _add_block(self, columns: Sequence[Column], count: int) -> None:
        if first := self._first_block:
            self._first_block = None
            self._add_block(*first)
        for at in {at for at, _ in self._sums if at < len(columns)}:
            totals = _column_sums(columns[at], only_point=(at, 1) not in self._sums)
            for notation, total in enumerate(totals):
                self._sums[at, notation] = self._sums.get((at, notation), math.nan) + total
                if math.isnan(self._sums[at, notation]):
                    del self._sums[at, notation]
        self._rows += count

    def _add_pending(self) -> None:
        columns = list(zip_longest(*self._pending, fillvalue="")) if self._sums else []
        self._add_block([Column(list(texts)) for texts in columns], len(self._pending))
        self._pending, self._pending_bytes = [], 0


def _column_sums(column: Column, *, only_point: bool) -> tuple[float, float]:
    """Return the sum of a column's fields in each notation, or with `only_point` in the first."""
    if column.is_arrow:
        from molecule.formats.delimited import _arrow_reading

        if sums := _arrow_reading.sums(column, only_point=only_point):
            return sums
    lines = "\n".join(column.values)
    try:
        total: float = sum(map(float, filter(None, column.values)))  # Most need no translation.
    except ValueError:
        total = _sum(lines, 0)
    return total, _sum(lines, 1) if "." in lines or "," in lines else total


def _sum(lines: str, notation: int) -> float:
    """Return the sum of one number per line, or NaN if a line holds anything else."""
    try:
        return sum(map(float, lines.translate(_NOTATIONS[notation]).split()))
    except ValueError:
        return math.nan
