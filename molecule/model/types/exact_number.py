"""JSON numbers that neither a 64-bit integer nor a float can hold."""

import re
import struct
from decimal import Decimal
from typing import Final, Self

SAFE_INTEGER_MAX: Final = 2**53 - 1
"""The largest integer that a float, and therefore an expression, distinguishes from the next."""

_INTEGER_MIN: Final = -(2**63)
_INTEGER_MAX: Final = 2**64 - 1
_JSON_NUMBER: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?")
_FLOAT_LENGTH_SAFE: Final = 16
_EXPONENT_DIGITS_MAX: Final = 6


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
        number.digits = digits
        return number

    def __repr__(self) -> str:
        return self.digits

    def __reduce__(self) -> tuple[type[Self], tuple[str]]:
        return type(self), (self.digits,)


def exact_integer(value: int | str) -> int | ExactNumber:
    """Return the document value of an integer of any size, given as a number or as JSON digits."""
    if isinstance(value, str) and len(value) > len(str(_INTEGER_MIN)):
        return ExactNumber(value)
    number = int(value)
    return number if _INTEGER_MIN <= number <= _INTEGER_MAX else ExactNumber(str(number))


def exact_fraction(digits: str) -> float | ExactNumber:
    """Return a JSON number with a fraction or exponent as a float, unless that rounds it."""
    nearest = float(digits)
    if len(digits) <= _FLOAT_LENGTH_SAFE or (shortest := repr(nearest)) == digits:
        return nearest
    if len(digits.lower().partition("e")[2].lstrip("+-0")) > _EXPONENT_DIGITS_MAX:
        return nearest  # Zero or infinite, and beyond the range of `Decimal`.
    return nearest if Decimal(shortest) == Decimal(digits) else ExactNumber(digits)


def shortest_single(value: float) -> float:
    """Return the shortest decimal that identifies a 32-bit float: 0.1 for 0.10000000149."""
    for digits in range(6, 10):
        short = float(f"{value:.{digits}g}")
        if struct.unpack("f", struct.pack("f", short))[0] == value:
            return short
    return value
