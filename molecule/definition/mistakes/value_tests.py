"""Test the sample values that reach an operator or a function."""

import re
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any, Final

from molecule.expression.dates import instant_order
from molecule.expression.nothing import NOTHING

_NUMERIC: Final = re.compile(r"[-+]?[0-9]{1,15}(?:\.[0-9]+)?")
_FALSE: Final = frozenset({"false", "no", "n", "0", "off"})
_TRUE: Final = frozenset({"true", "yes", "y", "1", "on"})
_DAY: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


def is_numeric(value: Any) -> bool:
    return isinstance(value, str) and _NUMERIC.fullmatch(value) is not None


def folded(text: str) -> str:
    return text.strip().casefold()


def is_flag(value: Any) -> bool:
    return isinstance(value, str) and folded(value) in _TRUE | _FALSE


def is_in_seconds(value: Any) -> bool:
    """Return whether a number would be a time of our century in seconds."""
    return type(value) is Decimal and 500_000_000 < value < 5_000_000_000


def rounds_down_at_tie(arguments: tuple[Any, ...]) -> bool:
    match (*arguments, Decimal(0))[:2]:
        case (Decimal() as value, Decimal() as places) if abs(value) < 10**15 and abs(places) < 10:
            scaled = abs(value.scaleb(int(places)))
            return scaled % 2 == Decimal("0.5")
    return False


def splits_before_spaces(arguments: tuple[Any, ...]) -> bool:
    match arguments:
        case (str(text), "," | ";" as separator):
            return 0 < text.count(separator) == text.count(f"{separator} ")
    return False


def is_day(value: Any) -> bool:
    return isinstance(value, str) and _DAY.fullmatch(value) is not None


def is_on_day(time: Any, day: Any) -> bool:
    """Return whether a timestamp is on a date, and later than its start."""
    is_same_day = is_day(day) and isinstance(time, str) and time.startswith(day)
    return is_same_day and instant_order.sign(time, day) == 1


def ends_at_third(arguments: tuple[Any, ...]) -> bool:
    match arguments:
        case (str(text), Decimal() as start, Decimal() as length):
            return 0 < start < length <= len(text) < start + length
    return False


def differs_in_case(arguments: tuple[Any, ...]) -> bool:
    match arguments:
        case (str(text), str(part)):
            return len(part) > 2 and part not in text and part.casefold() in text.casefold()
    return False


def present(values: Sequence[Any]) -> list[Any]:
    return [one for one in values if one is not NOTHING and one is not None and one != ""]


def all_present(values: Sequence[Any], test: Callable[[Any], bool]) -> bool:
    return bool(tested := present(values)) and all(map(test, tested))


def sorts_wrongly(values: Sequence[Any]) -> bool:
    texts = sorted(present(values)) if all_present(values, is_numeric) else []
    return texts != sorted(texts, key=float)


def is_false_flag(value: Any) -> bool:
    return is_flag(value) and folded(value) in _FALSE
