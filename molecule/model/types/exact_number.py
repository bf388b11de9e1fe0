"""JSON numbers whose digits neither a 64-bit integer nor a float can keep."""

import math
import re
import struct
from decimal import Decimal
from typing import Any, Final, Self

import orjson

SAFE_INTEGER_MAX: Final = 2**53 - 1
"""The largest integer that a float, and therefore an expression, distinguishes from the next."""

_INTEGER_MIN: Final = -(2**63)
_INTEGER_MAX: Final = 2**64 - 1
_JSON_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?")
_FLOAT_LENGTH_SAFE: Final = 16
_EXPONENT_DIGITS_MAX: Final = 6
_TINY: Final = ("0.0000", "-0.0000")
"""`repr` gives an exponent to the numbers that start like this."""


class ExactNumber(str):
    """A JSON number, held as the characters that it was written with.

    `lossless_json` writes it as a number. Code that does not know this class treats it as a decimal
    string, so it can lose its JSON type but never a digit.
    """

    __slots__ = ()

    def __new__(cls, digits: str) -> Self:
        """Raise `ValueError` unless `digits` is a JSON number, because it is written unquoted."""
        if not _JSON_NUMBER.fullmatch(digits):
            raise ValueError(f"{digits[:40]!r} is not a JSON number")
        return super().__new__(cls, digits)

    @property
    def is_integer(self) -> bool:
        """Whether the number is written without a fraction or exponent."""
        return self.lstrip("-").isdigit()


class SpelledFloat(float):
    """A JSON number that a float holds, but would write with other digits, such as `0.700`.

    `repr` and `str` give those digits. Code that does not know this class treats it as a float, so
    it can lose the spelling but never the value.
    """

    __slots__ = ("digits",)
    digits: str

    def __new__(cls, digits: str) -> Self:
        number = super().__new__(cls, digits)
        number.digits = str(digits)  # Like any number's constructor, it also takes an instance.
        return number

    def __repr__(self) -> str:
        return self.digits

    def __getnewargs__(self) -> tuple[str]:  # type: ignore[override]
        return (self.digits,)


FLOATS: Final = frozenset({float, SpelledFloat})
"""The classes of a document's floats, for code that compares classes."""


def exact_integer(value: int | str) -> int | ExactNumber:
    """Return the document value of an integer of any size, given as a number or as JSON digits."""
    if isinstance(value, str) and len(value) > len(str(_INTEGER_MIN)):
        return ExactNumber(value)
    number = int(value)
    return number if _INTEGER_MIN <= number <= _INTEGER_MAX else ExactNumber(str(number))


def exact_fraction(digits: str) -> float | ExactNumber:
    """Return the document value of a JSON number with a fraction or exponent, with its digits."""
    if "e" in digits or "E" in digits:
        return _with_exponent(digits.lower())
    if len(digits) <= _FLOAT_LENGTH_SAFE:
        is_padded = digits[-1] == "0" and digits[-2:] != ".0"
        return SpelledFloat(digits) if is_padded or digits.startswith(_TINY) else float(digits)
    nearest = float(digits)
    return nearest if repr(nearest) == digits else _respelled(digits, nearest)


def _with_exponent(digits: str) -> float | ExactNumber:
    nearest = float(digits)
    if math.isinf(nearest) or orjson.dumps(nearest).decode() == digits:
        return nearest
    is_beyond_decimal = len(digits.partition("e")[2].lstrip("+-0")) > _EXPONENT_DIGITS_MAX
    return nearest if is_beyond_decimal else _respelled(digits, nearest)


def _respelled(digits: str, nearest: float) -> SpelledFloat | ExactNumber:
    is_held = Decimal(repr(nearest)) == Decimal(digits)
    return SpelledFloat(digits) if is_held else ExactNumber(digits)


def unspelled(value: Any) -> Any:
    """Return a value with plain floats at any depth, for a key or for a library that needs them."""
    if isinstance(value, SpelledFloat):
        return float(value)
    if isinstance(value, dict):
        return {name: unspelled(cell) for name, cell in value.items()}
    return list(map(unspelled, value)) if isinstance(value, list) else value


def shortest_single(value: float) -> float:
    """Return the shortest decimal that identifies a 32-bit float: 0.1 for 0.10000000149."""
    for digits in range(6, 10):
        short = float(f"{value:.{digits}g}")
        if struct.unpack("f", struct.pack("f", short))[0] == value:
            return short
    return value


def is_float_result_of(approximate: Any, exact: Any) -> bool:
    """Return whether a float is what float arithmetic makes of an exact result, such as 1 / 3."""
    if not isinstance(approximate, float) or abs(approximate) > SAFE_INTEGER_MAX:
        return False
    if isinstance(exact, bool) or not isinstance(exact, int | float | ExactNumber):
        return False
    rounded = float(f"{approximate:.15g}")
    if isinstance(exact, ExactNumber):
        return rounded == float(f"{float(exact):.15g}")
    return bool(rounded == exact)
