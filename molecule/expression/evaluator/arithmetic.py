"""Exact arithmetic.

An operator takes any value, and returns an `int`, a `Decimal` or an empty value for the next
operator. `settled` turns the last result into a JSON number.

Invariant: only a quotient without a decimal form and a fraction beyond the limit are rounded.
"""

import math
import operator
import re
from collections.abc import Callable
from decimal import (
    MAX_EMAX,
    MAX_PREC,
    MIN_EMIN,
    ROUND_HALF_EVEN,
    Context,
    Decimal,
)
from functools import partial
from typing import Any, Final, Self

from molecule.expression.custom_function import function_error, preview
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.values import (
    DIGITS,
    KINDS,
    NUMBER,
    TEXT,
    empty_of,
    is_empty,
    tagger,
    with_type,
)
from molecule.model.types.exact_number import exact_fraction, exact_integer
from molecule.model.types.field_types import CALCULATED
from molecule.model.types.quantities import MONEY, quantity

type Number = int | Decimal

EXACT: Final = Context(prec=MAX_PREC, Emax=MAX_EMAX, Emin=MIN_EMIN)
QUOTIENT_DIGITS: Final = 34
ROUNDED: Final = Context(prec=QUOTIENT_DIGITS, Emax=MAX_EMAX, Emin=MIN_EMIN)
_NUMBER_TEXT: Final = re.compile(
    r"\s*[-+]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]{1,3})?\s*", re.ASCII
)
_LENGTH_MAX: Final = 2_000
_MEMO_ENTRIES_MAX: Final = 20_000
_FLOAT_DIGITS: Final = 15
_INT64_END: Final = 2**63
_UNITS: Final = {places: EXACT.scaleb(1, -places) for places in range(10)}
_DECIMAL_INTEGER: Final = tagger(int, CALCULATED)
_DECIMAL_FLOAT: Final = tagger(float, CALCULATED)


class Quotient(Decimal):
    """A rounded quotient that remembers its operands, so that `100 / 3 * 3` is exactly 100."""

    __slots__ = ("bottom", "top")
    top: Number
    bottom: Number

    @classmethod
    def of(cls, top: Number, bottom: Number) -> Self | Decimal:
        """Return `top / bottom`."""
        value = ROUNDED.divide(top, bottom)
        if EXACT.multiply(value, bottom) == top:
            return value
        quotient = cls(value)
        quotient.top, quotient.bottom = top, bottom
        return quotient


class _Memo(dict[str | float, Decimal | None]):
    """Parses a string or a float on first use, because prices and rates repeat."""

    def __missing__(self, value: str | float) -> Decimal | None:
        if isinstance(value, float):
            text = float.__repr__(value).removesuffix(".0") if math.isfinite(value) else ""
        elif len(text := value) > _LENGTH_MAX:
            return None
        number = Decimal(text) if _NUMBER_TEXT.fullmatch(text) else None
        if number is not None:
            if len(self) >= _MEMO_ENTRIES_MAX:
                self.clear()
            self[value] = number
        return number


_PARSED: Final = _Memo()


class _Readers(dict[type, Callable[[Any], Number | None]]):
    def __missing__(self, class_: type) -> Callable[[Any], Number | None]:
        reader: Callable[[Any], Number | None] = _PARSED.__getitem__
        if issubclass(class_, Decimal):
            reader = _unchanged
        elif KINDS[class_] not in (TEXT, DIGITS, NUMBER):
            reader = _no_number
        elif getattr(class_, "quantity_type", "") == MONEY:
            reader = partial(quantity, declared=MONEY)
        elif issubclass(class_, int):
            reader = Decimal if getattr(class_, "is_decimal", False) else int
        self[class_] = reader
        return reader


def _unchanged(number: Decimal) -> Decimal:
    return number


def _no_number(_value: Any) -> None:
    return None


READERS: Final = _Readers()
"""For each class, the function that `to_number` applies to its values."""


def to_number(value: Any) -> Number | None:
    """Return a number, or text that spells one, exactly. Return None for any other value."""
    return READERS[type(value)](value)


def _failed(symbol: str, left: Any, right: Any) -> Any:
    """Return the result for operands that are not both numbers, or raise their error."""
    for side, value, code in (("left", left, "T2001"), ("right", right, "T2002")):
        if not is_empty(value) and value != "" and to_number(value) is None:
            message = f"the {side} side of {symbol} must be a number, but got {preview(value)}"
            raise ExpressionError(message, code=code)
    return empty_of(left, right)


def _parts(number: Number) -> tuple[Number, Number]:
    return (number.top, number.bottom) if type(number) is Quotient else (number, 1)


def _of_quotients(symbol: str, left: Number, right: Number) -> Decimal:
    (a, b), (c, d) = _parts(left), _parts(right)
    if symbol == "*":
        return Quotient.of(EXACT.multiply(a, c), EXACT.multiply(b, d))
    first, second = EXACT.multiply(a, d), EXACT.multiply(c, b)
    if symbol == "/":
        return Quotient.of(first, second)
    top = EXACT.add(first, second) if symbol == "+" else EXACT.subtract(first, second)
    return Quotient.of(top, EXACT.multiply(b, d))


def _operator(
    symbol: str, of_integers: Callable[[int, int], int], of_decimals: Callable[..., Decimal]
) -> Callable[[Any, Any], Any]:
    def calculate(left: Any, right: Any) -> Any:
        one, other = type(left), type(right)
        if one is int is other:
            return of_integers(left, right)
        first = left if one is Decimal else READERS[one](left)
        second = right if other is Decimal else READERS[other](right)
        if first is None or second is None:
            return _failed(symbol, left, right)
        if one is Quotient or other is Quotient:
            return _of_quotients(symbol, first, second)
        if type(first) is int is type(second):
            return of_integers(first, second)
        return of_decimals(first, second)

    return calculate


def _divide(left: Any, right: Any) -> Any:
    first, second = READERS[type(left)](left), READERS[type(right)](right)
    if first is None or second is None:
        return _failed("/", left, right)
    if not second:
        if not first:
            return None
        raise ExpressionError("division by zero", code="D1001")
    if type(first) is Quotient or type(second) is Quotient:
        return _of_quotients("/", first, second)
    return Quotient.of(first, second)


def _remainder(left: Any, right: Any) -> Any:
    first, second = READERS[type(left)](left), READERS[type(right)](right)
    if first is None or second is None:
        return _failed("%", left, right)
    if not second:
        return None
    if type(first) is int and type(second) is int:
        return abs(first) % abs(second) * (-1 if first < 0 else 1)
    return EXACT.remainder(first, second)


OPERATORS: Final = {
    "+": _operator("+", operator.add, EXACT.add),
    "-": _operator("-", operator.sub, EXACT.subtract),
    "*": _operator("*", operator.mul, EXACT.multiply),
    "/": _divide,
    "%": _remainder,
}


def negate(value: Any) -> Any:
    """Apply the sign `-`."""
    if not is_empty(value) and to_number(value) is None:
        message = f"the operand of - must be a number, but got {preview(value)}"
        raise ExpressionError(message, code="D1002")
    return OPERATORS["*"](value, -1)


def rounded(number: Number, places: int, rounding: str = ROUND_HALF_EVEN) -> Decimal:
    """Return a number with this many decimal places."""
    exact = Decimal(number) if isinstance(number, int) else number
    return exact.quantize(_UNITS.get(places) or EXACT.scaleb(1, -places), rounding, EXACT)


def settled(result: Any) -> Any:
    """Return a result as a JSON number. It has the type decimal unless it is an integer."""
    if type(result) is int:
        if -_INT64_END <= result < _INT64_END:
            return result
        return _long_number(Decimal(result))
    if not isinstance(result, Decimal):
        return result
    text = str(result)
    if len(text) <= _FLOAT_DIGITS and "E" not in text:
        nearest = float(text)
        return _DECIMAL_INTEGER(nearest) if nearest.is_integer() else _DECIMAL_FLOAT(nearest)
    return with_type(_long_number(result), CALCULATED)


def _long_number(number: Decimal) -> Any:
    digits_max = current().limits.expression_digits_max
    if number and abs(number.adjusted()) >= min(digits_max, QUOTIENT_DIGITS):
        if Decimal(repr(nearest := float(number))) == number:
            return nearest  # It is written with an exponent.
        if abs(number.adjusted()) >= digits_max:
            raise too_many_digits()
    whole, _, fraction = format(Context(digits_max).plus(number), "f").partition(".")
    if fraction := fraction.rstrip("0"):
        return exact_fraction(f"{whole}.{fraction}")
    return exact_integer(int(whole))


def too_many_digits(subject: str = "") -> ExpressionError:
    """Return the error for a number beyond the limit."""
    limit = f"{current().limits.expression_digits_max} digits (expression_digits_max)"
    return function_error(f"{subject}a number exceeds the limit of {limit}", limit=True)
