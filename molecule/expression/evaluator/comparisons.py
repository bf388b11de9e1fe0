"""Truth, equality and order.

Null and missing are the same. Text that meets a number or a boolean is read as one, and two strings
compare as text unless both are ISO 8601 dates or times, or one has the type `interval`.
"""

import operator
import re
from collections.abc import Callable, Hashable, Sequence
from functools import cmp_to_key
from typing import Any, Final

from molecule.expression.custom_function import preview
from molecule.expression.dates import instant_order
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.arithmetic import to_number
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.values import (
    BOOLEAN,
    DIGITS,
    EMPTY,
    FUNCTION,
    KINDS,
    LIST,
    NUMERIC,
    OBJECT,
    TEXT,
    empty_of,
    items_of,
)
from molecule.model.types.quantities import quantity

_DATE_LENGTH: Final = len("2026-01-31")
_INTERVAL_STARTS: Final = frozenset(f"P{second}" for second in "T-0123456789")
_ORDERED: Final = frozenset({TEXT, *NUMERIC, EMPTY})
_LOCAL_DATE: Final = re.compile(r"[0-3]?[0-9]([./-])[0-3]?[0-9]\1(?:19|20)[0-9]{2}(?: |$)")
_ZERO: Final = re.compile(r"\s*+[-+]?(?:0|0*+\.0++|0\.)\s*+", re.ASCII)
"""Leading zeros without a fraction, as in `000`, are a code."""
_BOOLEANS: Final = {"true": True, "false": False}
_LONG_TEXT: Final = 4096
"""Comparing longer strings takes enough time to count it."""


def truth(value: Any) -> bool:
    """Return whether a condition holds. Text that spells zero is an error."""
    if KINDS[type(value)] is not TEXT:
        return has_content(value)
    if _ZERO.fullmatch(value):
        # Only the author knows whether the test is for zero or for a blank.
        message = (
            f"the text {preview(value)} is used as a condition; write `FIELD != 0` to test a "
            "number, or `$length(FIELD) > 0` to test for a blank"
        )
        raise ExpressionError(message, code="condition")
    return bool(value)


def has_content(value: Any) -> bool:
    """Return False for the number zero, false, an empty value or string, and a function."""
    kind = KINDS[type(value)]
    if kind is DIGITS:
        return to_number(value) != 0
    if kind is LIST:
        current().work(len(value))
        return any(map(has_content, value))
    return kind is not FUNCTION and bool(value)


def may_be_time(text: str) -> bool:
    """Return False for a string that is certainly no date, time or interval."""
    return text[4:5] == "-" == text[7:8] or text[:2] in _INTERVAL_STARTS


def _lengths(texts: Sequence[str]) -> list[Any] | None:
    """Return the seconds of each interval, if any has that type and all have its form."""
    declared = next(filter(None, (getattr(one, "quantity_type", "") for one in texts)), "")
    seconds = [quantity(one, declared) for one in texts] if declared else [None]
    return None if None in seconds else seconds


def _time_sign(left: str, right: str) -> int | None:
    if not (may_be_time(left) and may_be_time(right)):
        return None
    if left[0] == "P":
        seconds = _lengths((left, right))
        return None if seconds is None else int(seconds[0].compare(seconds[1]))
    return None if len(left) == len(right) == _DATE_LENGTH else instant_order.sign(left, right)


def equal(left: Any, right: Any) -> bool:
    """Apply `=`."""
    first, second = KINDS[type(left)], KINDS[type(right)]
    if first is TEXT and second is TEXT:
        if len(left) > _LONG_TEXT:
            current().work()
        return bool(left == right) or _time_sign(left, right) == 0
    if first in NUMERIC or second in NUMERIC:
        number = to_number(left)
        return (number is not None and number == to_number(right)) or _is_same_text(left, right)
    if first is not second:
        text, flag = (left, right) if first is TEXT else (right, left)
        return {first, second} == {TEXT, BOOLEAN} and _BOOLEANS.get(text.lower()) is bool(flag)
    if first is LIST:
        current().work(len(left) + 1)
        return len(left) == len(right) and all(map(equal, left, right))
    if first is OBJECT:
        current().work(len(left) + 1)
        return all(equal(left.get(name), right.get(name)) for name in left.keys() | right.keys())
    return left is right if first is FUNCTION else bool(left) is bool(right)


def _is_same_text(left: Any, right: Any) -> bool:
    return isinstance(left, str) and left == right  # Such as `NaN`, or an amount of money.


def is_member(value: Any, items: Any) -> bool:
    """Apply `in`."""
    items = items_of(items)
    if len(items) > 1:
        current().work(len(items))
    is_short_text = type(value) is str and len(value) <= _LONG_TEXT
    if is_short_text and to_number(value) is None and not may_be_time(value):
        return value in items or (
            value.lower() in _BOOLEANS and any(equal(value, x) for x in items)
        )
    return any(equal(value, item) for item in items)


def _refuse_local_dates(texts: Sequence[str]) -> None:
    if date := next(filter(_LOCAL_DATE.match, texts), None):
        message = f"{preview(date)} would be ordered as text; read it with $parse_date first"
        raise ExpressionError(message, code="T2009")


def _ordering(symbol: str, holds: Callable[[Any, Any], bool]) -> Callable[[Any, Any], Any]:
    def compare(left: Any, right: Any) -> Any:
        first, second = KINDS[type(left)], KINDS[type(right)]
        if first is TEXT and second is TEXT:
            if (sign := _time_sign(left, right)) is not None:
                return holds(sign, 0)
            _refuse_local_dates((left, right))
            return holds(left, right) if (left and right) or not may_be_time(left + right) else None
        one, other = to_number(left), to_number(right)
        if one is not None and other is not None:
            return holds(one, other)
        if (EMPTY in (first, second) or "" in (left, right)) and {first, second} <= _ORDERED:
            return empty_of(left, right)
        message = (
            f"{symbol} compares two numbers or two strings, but got {preview(left)} and "
            f"{preview(right)}"
        )
        raise ExpressionError(message, code="T2009")

    return compare


ORDERINGS: Final = {
    "<": _ordering("<", operator.lt),
    "<=": _ordering("<=", operator.le),
    ">": _ordering(">", operator.gt),
    ">=": _ordering(">=", operator.ge),
}


def _text_sign(left: str, right: str) -> int:
    current().work()
    return (left > right) - (left < right)


def sort_keys(values: list[Any]) -> list[Any]:
    """Return keys that Python orders as `<` orders these values, none of which is empty."""
    current().work(len(values))
    classes = set(map(type, values))
    if classes <= {int, float}:
        return values
    if {KINDS[one] for one in classes} == {TEXT}:
        _refuse_local_dates(values)
        if max(map(len, values)) > _LONG_TEXT:
            return list(map(cmp_to_key(_text_sign), values))
        ranks = list(map(instant_order.rank, values)) if all(map(may_be_time, values)) else [None]
        return (_lengths(values) or values) if None in ranks else ranks
    numbers = list(map(to_number, values))
    for number, value in zip(numbers, values, strict=True):
        if number is None:
            message = f"only numbers or only strings can be ordered, but got {preview(value)}"
            raise ExpressionError(message, code="T2008")
    return numbers


def sorted_positions(columns: list[list[Any]], directions: str) -> list[int]:
    """Return the order of items by several keys. Empty keys come last, and ties keep theirs."""
    order = list(range(len(columns[0])))
    for values, direction in zip(reversed(columns), reversed(directions), strict=True):
        present = [at for at in order if KINDS[type(values[at])] is not EMPTY]
        keys = dict(zip(present, sort_keys([values[at] for at in present]), strict=True))
        present.sort(key=keys.__getitem__, reverse=direction == ">")
        order = present + [at for at in order if at not in keys]
    return order


def identity(value: Any) -> Hashable:
    """Return a key that is the same for equal values, except that text is never a number."""
    kind = KINDS[type(value)]
    if kind is TEXT:
        if not may_be_time(value):
            return str(value)
        seconds = _lengths((value,))
        return (b"interval", *seconds) if seconds else instant_order.rank(value) or str(value)
    if kind in NUMERIC:
        number = to_number(value)
        return str(value) if number is None else number
    if kind is OBJECT:
        current().work(len(value) + 1)
        keys = ((name, identity(item)) for name, item in value.items())
        return frozenset(pair for pair in keys if pair[1] is not None)
    if kind is LIST:
        current().work(len(value) + 1)
        return tuple(map(identity, value))
    if kind is BOOLEAN:
        return b"true" if value else b"false"  # Python would take true for 1.
    return None if kind is EMPTY else id(value).to_bytes(8)
