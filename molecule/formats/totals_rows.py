"""Recognize a row of totals: a label, and numbers that are the sums of their columns."""

import math
import re
from collections import deque
from collections.abc import Mapping, Sequence
from itertools import zip_longest
from typing import Final

from molecule.data.rows.columns import Column

type _Notation = Mapping[int, int | None]

_LABEL: Final = re.compile(
    r"\s*(?:(?:grand |sub)?totals?|sum|summe|gesamt|totaal|totale):?\s*", re.IGNORECASE
)
_NOTATIONS: Final = (str.maketrans("", "", ", '"), str.maketrans(",", ".", ". '"))
"""Translations to Python's notation, for a decimal point and for a decimal comma."""
_AMOUNTS: Final = tuple(
    notation | str.maketrans("(\u2212", "--", ")$€£¥\u00a0\u202f\u2019") for notation in _NOTATIONS
)
"""The same for numbers with currency signs, parentheses or typographic characters."""
_DIGITS: Final = re.compile(r"\d+")
_SUMMANDS_MIN: Final = 3
_SUM_DIGITS_MIN: Final = 3
_GROUPS_MAX: Final = 100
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


def may_hold_sum(fields: Sequence[str], above: Sequence[Sequence[str]]) -> bool:
    """Return whether a row has a label of its own, and a number large enough to be a sum.

    `above` has any of the rows above it. This spares most files the addition of all their rows.
    """
    if not _has_own_label(fields, above):
        return False
    for at, text in enumerate(fields):
        for notation in _AMOUNTS if text.strip() else ():
            if math.isnan(value := _sum(text, notation)) or not value:
                continue
            if len(numbers := sorted(_summands(above, at, notation))) <= 1:
                continue
            largest = max(sum(numbers[-2:]), -sum(numbers[:2]))
            if numbers[0] < 0 < numbers[-1] or abs(value) >= largest * (1 - 1e-9):
                return True
    return False


def _has_own_label(fields: Sequence[str], above: Sequence[Sequence[str]]) -> bool:
    """Return whether a row has text that differs from that above it in more than its digits."""
    for at, text in enumerate(fields):
        form = _DIGITS.sub("0", text)
        if not text.strip() or (above and form == _DIGITS.sub("0", above[-1][at])):
            continue
        column = _DIGITS.sub("0", "\0".join([row[at] for row in above]))
        if not _is_number(text) and form not in column.split("\0"):
            return True
    return False


def _summands(rows: Sequence[Sequence[str]], at: int, notation: _Notation) -> list[float]:
    """Return the numbers of a column other than zero, or none if it holds anything else."""
    lines = "\n".join([row[at] for row in rows]).translate(notation)
    try:
        return list(filter(None, map(float, lines.split())))
    except ValueError:
        return []


def _is_number(text: str, notations: Sequence[_Notation] = _AMOUNTS) -> bool:
    return not all(math.isnan(_sum(text, notation)) for notation in notations)


class ColumnSums:
    """Adds up the columns that hold only numbers. Rows are added in bulk, which is much faster."""

    def __init__(
        self, width: int, marks: Mapping[int, str] | None = None, *, is_literal: bool = False
    ) -> None:
        """Start at zero. `marks` has the known decimal marks, or "" for a column of no numbers."""
        self._notations = _NOTATIONS if is_literal else _AMOUNTS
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
        self._group_ends: deque[dict[tuple[int, int], float]] = deque(maxlen=_GROUPS_MAX)
        """The sums at the latest subtotals."""

    @property
    def count(self) -> int:
        """The number of rows added."""
        self._add_pending()
        return self._rows

    def end_group(self) -> None:
        """Note that a subtotal follows the rows added."""
        self._add_pending()
        self._group_ends.append(dict(self._sums))

    def are_group_in(self, fields: Sequence[str]) -> bool:
        """Return whether a row has the sums of the rows since the start or since a subtotal.

        One sum of several digits suffices, because the row may also hold averages or prices.
        """
        self._add_pending()
        for index, notation in enumerate(self._notations if self._rows else ()):
            values = [(at, _sum(text, notation)) for at, text in enumerate(fields) if text.strip()]
            values = [(at, value) for at, value in values if not math.isnan(value)]
            if not values or not (self._group_ends or any(value for _, value in values)):
                continue
            for before in (*reversed(self._group_ends), {}):
                matches = [
                    value
                    for at, value in values
                    if self._is_total(value + before.get((at, index), 0), at, index)
                ]
                if len(matches) == len(values) or any(map(_is_long, matches)):
                    return True
        return False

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
        if filled and not _is_number(filled[0][1], self._notations):
            del filled[0]
        if self._rows <= 1 or not any(zero or _sum(text, self._notations[0]) for _, text in filled):
            return False
        return any(all(self._is_sum(*cell, notation) for cell in filled) for notation in (0, 1))

    def has_any_in(self, fields: Sequence[str]) -> bool:
        """Return whether a row has the sum of some column, other than zero."""
        return any(self._sums_in(fields))

    def are_beyond_chance(
        self, fields: Sequence[str], above: Sequence[Sequence[str]], *, is_strict: bool
    ) -> bool:
        """Return whether a record would hardly equal the sums as this row does.

        Records such as 1, 2 and 3 are common, so a sum needs several summands or several digits.
        It needs both with `is_strict`, or if the row also holds other values.
        """
        enough = all if is_strict or not self.are_in(fields) else any
        for at, notation in self._sums_in(fields):
            summands = len(_summands(above, at, notation))
            is_long = _is_long(_sum(fields[at], notation))
            if summands > 1 and enough((summands >= _SUMMANDS_MIN, is_long)):
                return True
        return False

    def _sums_in(self, fields: Sequence[str]) -> list[tuple[int, _Notation]]:
        self._add_pending()
        return [
            (at, notation)
            for at, text in enumerate(fields)
            for index, notation in enumerate(self._notations)
            if _sum(text, notation) and self._is_sum(at, text, index)
        ]

    def _is_sum(self, at: int, text: str, notation: int) -> bool:
        return self._is_total(_sum(text, self._notations[notation]), at, notation)

    def _is_total(self, value: float, at: int, notation: int) -> bool:
        total = self._sums.get((at, notation), math.nan)
        return math.isclose(value, total, rel_tol=1e-11, abs_tol=1e-6)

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
            totals = _column_sums(
                columns[at], self._notations, only_point=(at, 1) not in self._sums
            )
            for notation, total in enumerate(totals):
                self._sums[at, notation] = self._sums.get((at, notation), math.nan) + total
                if math.isnan(self._sums[at, notation]):
                    del self._sums[at, notation]
        self._rows += count

    def _add_pending(self) -> None:
        columns = list(zip_longest(*self._pending, fillvalue="")) if self._sums else []
        self._add_block([Column(list(texts)) for texts in columns], len(self._pending))
        self._pending, self._pending_bytes = [], 0


def _is_long(number: float) -> bool:
    digits = f"{abs(number):.11e}".partition("e")[0].replace(".", "")
    return len(digits.rstrip("0")) >= _SUM_DIGITS_MIN


def _column_sums(
    column: Column, notations: Sequence[_Notation], *, only_point: bool
) -> tuple[float, float]:
    """Return the sum of a column's fields in each notation, or with `only_point` in the first."""
    if column.is_arrow:
        from molecule.formats.delimited import _arrow_reading

        if sums := _arrow_reading.sums(column, only_point=only_point):
            return sums
    lines = "\n".join(column.values)
    try:
        total: float = sum(map(float, filter(None, column.values)))  # Most need no translation.
    except ValueError:
        total = _sum(lines, notations[0])
    return total, _sum(lines, notations[1]) if "." in lines or "," in lines else total


def _sum(lines: str, notation: _Notation) -> float:
    """Return the sum of one number per line, or NaN if a line holds anything else."""
    try:
        return sum(map(float, lines.translate(notation).split()))
    except ValueError:
        return math.nan
