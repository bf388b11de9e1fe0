"""Find the values that a column would round or truncate, which databases do without an error.

A value that is not of the column's kind at all passes, and is left for the database to refuse.
"""

import re
import struct
from collections.abc import Callable
from dataclasses import dataclass
from decimal import Decimal, InvalidOperation
from functools import cache
from typing import Any, Final

from molecule.connectors.sql.dialects.value_conversion import excerpt
from molecule.data.rows.columns import Column, Kind
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.types.exact_number import FLOATS
from molecule.model.types.long_fractions import as_float, is_long_result, shortened

_FLOAT_DIGITS: Final = 15
"""A float's further digits are an artefact of binary arithmetic, as in 0.1 + 0.2."""
_SINGLE_DIGITS: Final = 6
_SINGLE: Final = struct.Struct("f")
_TIME_OF_DAY: Final = re.compile(
    r"[\sT](\d\d?:[\d:.,]+(?:\s*[AP]M)?)|(?<=\d)T(\d{4,6})", re.IGNORECASE
)
_MIDNIGHT: Final = re.compile(r"[0:.,]+|12[0:.,]+\s*AM", re.IGNORECASE)
_DATE: Final = re.compile(r"\d{4}-\d\d-\d\d")
_OFFSET: Final = re.compile(r"\d ?[+-][0:]*[1-9]")
_ALLOW: Final = "or set `rounding: allow`"
_OVERFLOW: Final = ("would overflow", "correct the value or widen the column")
_ROUND: Final = f"round it with $round, widen the column, {_ALLOW}"


@dataclass(frozen=True, slots=True)
class Precision:
    """The limit of a column type."""

    label: str
    loss: Callable[[Any], tuple[str, str] | None]
    """Returns the problem with a value and its fix, or None if the value fits."""
    may_lose: Callable[[Column], bool]
    """A quick test, which returns False only if all values fit."""
    cause: FailureCause = FailureCause.LOSS
    with_rounding: Precision | None = None
    """The limit that remains if the column may round."""
    shorten: Callable[[Any, str], Any] | None = None
    """Drops the last digits that a long fraction of a given type may always lose."""

    def error(self, name: str, value: Any) -> StepError | None:
        """Return the error for a value that does not fit, or for such an element of an array."""
        if isinstance(value, list):
            return next(filter(None, (self.error(name, item) for item in value)), None)
        loss = self.loss(value) if isinstance(value, str | int | float) else None
        if loss is None:
            return None
        return StepError(
            f"{name}: {excerpt(value)!r} {loss[0]} a column of type {self.label}; {loss[1]}",
            error_class=ErrorClass.DATA,
            error_code="value",
            field=name,
            column=name,
            cause=FailureCause.OUT_OF_RANGE if loss is _OVERFLOW else self.cause,
        )

    def errors(self, name: str, column: Column) -> dict[int, StepError]:
        """Return the errors of a column by row."""
        if not self.may_lose(column):
            return {}
        checked = (self.error(name, value) for value in column.values)
        return {index: error for index, error in enumerate(checked) if error is not None}


@cache
def decimal(label: str, scale: int, digits: int | None = None) -> Precision:
    """Return the limit of a fixed-point type."""

    def loss(value: Any) -> tuple[str, str] | None:
        number = _number(value)
        if not number:
            return None
        if digits is not None and number.adjusted() >= digits - scale:
            return _OVERFLOW
        if isinstance(value, float) and number.adjusted() + 1 + scale < _FLOAT_DIGITS:
            number = Decimal(f"{value:.{_FLOAT_DIGITS}g}")
        places = _significant_digits(number) - number.adjusted() - 1
        return ("would be rounded in", _ROUND) if places > scale else None

    def overflow(value: Any) -> tuple[str, str] | None:
        number = _number(value)
        is_too_large = number and digits is not None and number.adjusted() >= digits - scale
        return _OVERFLOW if is_too_large else None

    too_large = () if digits is None else (b"9" * (digits - scale + 1),)
    too_fine = b"." + b"9" * (scale + 1) if scale >= 0 else b"9"
    return Precision(
        label,
        loss,
        _contains(too_fine, b"9e", b".e", *too_large),
        with_rounding=Precision(label, overflow, _contains(b"9e", b".e", *too_large)),
        shorten=lambda value, declared: shortened(value, scale, declared),
    )


@cache
def numeric_affinity(label: str) -> Precision:
    """Return the limit of a SQLite column that stores each fraction as a float."""
    return Precision(
        label,
        lambda _: None,
        lambda _: False,
        shorten=lambda value, declared: (
            as_float(value) if is_long_result(value, declared) else value
        ),
    )


@cache
def floating(label: str, *, is_single: bool) -> Precision:
    """Return the limit of a float type, which must reproduce all digits of a value."""

    def loss(value: Any) -> tuple[str, str] | None:
        number = None if isinstance(value, float) and not is_single else _number(value)
        if not number:
            return None
        stored = float(number)
        if is_single:
            try:
                (stored,) = _SINGLE.unpack(_SINGLE.pack(stored))
            except OverflowError:
                return None
        if isinstance(value, float):
            number = Decimal(f"{value:.{_FLOAT_DIGITS}g}")
        forms = (repr(stored), f"{stored:.{_significant_digits(number)}g}")
        return None if number in map(Decimal, forms) else ("would be rounded in", _ROUND)

    def may_lose(column: Column) -> bool:
        if not is_single and set(map(type, column.values)) <= {*FLOATS, type(None)}:
            return False
        outline = _outline(column).replace(b".", b"")
        safe = _SINGLE_DIGITS if is_single else _FLOAT_DIGITS
        return b"9e" in outline or b"9" * (safe + 1) in outline

    return Precision(label, loss, may_lose, shorten=lambda value, _: as_float(value))


@cache
def time(
    label: str, digits: int, *, has_date: bool = True, drops_offset: bool = False
) -> Precision:
    """Return the limit of a type that keeps `digits` places of a second."""
    excess = re.compile(rf"\d\d:?\d\d[.,]\d{{{digits}}}0*[1-9]")

    def loss(value: Any) -> tuple[str, str] | None:
        if not has_date and _DATE.match(str(value)):
            return "would lose its date in", f"pass only the time, {_ALLOW}"
        if drops_offset and _OFFSET.search(str(value)):
            return "would lose its offset in", f"pass only the time, use a timetz column, {_ALLOW}"
        if excess.search(str(value)):
            wanted = f"at most {digits} digits after the seconds" if digits else "whole seconds"
            return "would be rounded in", f"pass {wanted}, widen the column, {_ALLOW}"
        return None

    fractions = (mark + b"9" * (digits + 1) for mark in (b".", b","))
    return Precision(label, loss, _contains(*fractions, *(() if has_date else (b"-9", b"+9"))))


@cache
def date(label: str) -> Precision:
    """Return the limit of a date type, which takes a timestamp only if it is midnight."""

    def loss(value: Any) -> tuple[str, str] | None:
        clock = _TIME_OF_DAY.search(str(value))
        if clock is None or _MIDNIGHT.fullmatch(clock[1] or clock[2]):
            return None
        return "would lose its time in", f"pass only the date, use a timestamp column, {_ALLOW}"

    return Precision(label, loss, _contains(b":", b"T"))


@cache
def text(label: str, length: int, *, is_padded: bool) -> Precision:
    """Return the limit of a string type. Trailing spaces count unless the type pads with them."""

    def loss(value: Any) -> tuple[str, str] | None:
        count = len(str(value).rstrip(" ") if is_padded else str(value))
        if count <= length:
            return None
        return f"is too long ({count} characters) for", "shorten it or widen the column"

    def may_lose(column: Column) -> bool:
        if column.kind is not Kind.TEXT:
            return True
        return max(map(len, filter(None, column.values)), default=0) > length

    if is_padded:
        trimmed = Precision(label, loss, may_lose, FailureCause.TOO_LONG)
    else:
        trimmed = text(label, length, is_padded=True)
    return Precision(label, loss, may_lose, FailureCause.TOO_LONG, trimmed)


def _number(value: Any) -> Decimal | None:
    try:
        number = Decimal(str(value))
    except InvalidOperation:
        return None
    return number if number.is_finite() else None


def _significant_digits(number: Decimal) -> int:
    return len(bytes(number.as_tuple().digits).rstrip(b"\0"))


def _outline(column: Column) -> bytes:
    """Return the column as text with 9 for each digit, which is quick to search."""
    try:
        content = column.searchable
    except TypeError:  # An integer has more than 64 bits.
        content = repr(column.values).encode()
    return content.translate(bytes.maketrans(b"012345678E", b"999999999e"))


def _contains(*patterns: bytes) -> Callable[[Column], bool]:
    def contains(column: Column) -> bool:
        outline = _outline(column)
        # Searching for one byte is many times faster, and usually rules a pattern out.
        return any(all(map(outline.__contains__, set(one))) and one in outline for one in patterns)

    return contains
