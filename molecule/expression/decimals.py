"""Exact arithmetic: `$decimal`, `$add`, `$sub`, `$mul`, `$div` and `$round_half_up`.

The functions accept numbers and decimal strings, and return decimal strings.

Invariant: no digit is lost silently. Only `$div` and `$round_half_up` round, to the requested
number of decimal places.
"""

import re
from decimal import Context, Decimal
from fractions import Fraction
from typing import Any, Final

from molecule.expression.function import Function, fault, refuse

_WRITTEN: Final = re.compile(r"[+-]?[0-9]+(?:\.[0-9]+)?(?:[eE][+-]?[0-9]{1,3})?")
_EXPONENT_LENGTH: Final = 6
_EXACT_MAX: Final = 2**53


def functions(digits_max: int) -> tuple[Function, ...]:
    """Return the decimal functions, limited to numbers of `digits_max` digits."""
    made = _Decimals(digits_max)
    return (
        Function("decimal", 1, 1, made.decimal),
        Function("add", 2, 2, made.add),
        Function("sub", 2, 2, made.subtract),
        Function("mul", 2, 2, made.multiply),
        Function("div", 3, 3, made.divide),
        Function("round_half_up", 2, 2, made.round_half_up),
    )


class _Decimals:
    def __init__(self, digits_max: int) -> None:
        self._digits_max = digits_max
        # Precise enough for any sum or product of two accepted numbers.
        self._exact = Context(prec=4 * digits_max)

    def decimal(self, value: Any) -> str:
        return self._written("decimal", self._read("decimal", 1, value))

    def add(self, one: Any, other: Any) -> str:
        found = self._exact.add(self._read("add", 1, one), self._read("add", 2, other))
        return self._written("add", found)

    def subtract(self, one: Any, other: Any) -> str:
        found = self._exact.subtract(self._read("sub", 1, one), self._read("sub", 2, other))
        return self._written("sub", found)

    def multiply(self, one: Any, other: Any) -> str:
        found = self._exact.multiply(self._read("mul", 1, one), self._read("mul", 2, other))
        return self._written("mul", found)

    def divide(self, one: Any, other: Any, places: Any) -> str:
        whole, part = self._read("div", 1, one), self._read("div", 2, other)
        if not part:
            raise fault("$div: division by zero")
        exact = Fraction(whole) / Fraction(part)
        return self._rounded("div", exact, self._places("div", 3, places))

    def round_half_up(self, value: Any, places: Any) -> str:
        exact = Fraction(self._read("round_half_up", 1, value))
        return self._rounded("round_half_up", exact, self._places("round_half_up", 2, places))

    def _read(self, name: str, place: int, value: Any) -> Decimal:
        if isinstance(value, bool):
            refuse(name, place, "a number or a decimal string", value)
        if isinstance(value, float):
            # `repr` gives the shortest digits for this float, which are the ones in the JSON.
            value = int(value) if abs(value) <= _EXACT_MAX and value.is_integer() else repr(value)
        if isinstance(value, int):
            value = str(value)
        if not isinstance(value, str):
            refuse(name, place, "a number or a decimal string", value)
        if len(value) > 2 * self._digits_max + _EXPONENT_LENGTH:
            raise self._too_long(name)
        if not _WRITTEN.fullmatch(value):
            refuse(name, place, "a number or a decimal string", value)
        found = Decimal(value)
        self._written(name, found)
        return found

    def _places(self, name: str, place: int, value: Any) -> int:
        whole = (
            isinstance(value, int | float) and not isinstance(value, bool) and value == value // 1
        )
        if not whole or not 0 <= value <= self._digits_max:
            refuse(name, place, f"an integer from 0 to {self._digits_max}", value)
        return int(value)

    def _rounded(self, name: str, exact: Fraction, places: int) -> str:
        scaled = abs(exact) * 10**places
        # Add half a unit and truncate, which rounds ties away from zero.
        units = (2 * scaled.numerator + scaled.denominator) // (2 * scaled.denominator)
        sign = int(exact < 0)
        return self._written(name, Decimal((sign, tuple(map(int, str(units))), -places)))

    def _written(self, name: str, value: Decimal) -> str:
        if value.is_zero():
            value = value.copy_abs()
        _, digits, exponent = value.as_tuple()
        places = max(-int(exponent), 0)
        if max(len(digits) + max(int(exponent), 0), places) > self._digits_max:
            raise self._too_long(name)
        return format(value, "f")

    def _too_long(self, name: str) -> Exception:
        bound = f"{self._digits_max} digits (expression_digits_max)"
        return fault(f"${name}: a number exceeds the limit of {bound}", limit=True)
