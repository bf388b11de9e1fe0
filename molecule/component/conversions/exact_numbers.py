"""Convert between document numbers and exact decimals.

A document holds a number either as a JSON number or, if its exact digits matter, as a decimal
string (such as "12.30" from SQL).

Invariant: only `quotient` rounds.
"""

import re
from collections.abc import Iterable
from decimal import Context, Decimal, DecimalException, Inexact, InvalidOperation, Overflow
from functools import reduce
from typing import Any, Final

from molecule.model.types.exact_number import ExactNumber, exact_integer

_DECIMAL_STRING: Final = re.compile(r"-?[0-9]{1,400}(?:\.[0-9]{1,400})?")
_EXACT: Final = Context(prec=2_000, traps=[Inexact, InvalidOperation, Overflow])
"""Precise enough to add the largest and the smallest double-precision number exactly."""
_TEXT_QUOTIENT: Final = Context(prec=28)
_QUOTIENT: Final = Context(prec=34)


def decimal_of(value: Any) -> Decimal | None:
    """Return a number, or a decimal string such as `-12.30`, as a `Decimal`; otherwise None."""
    match value:
        case bool():
            return None
        case int():
            return Decimal(value)
        case float():
            # `repr` gives the shortest digits for this float, which are the ones originally
            # written.
            return Decimal(repr(value))
        case ExactNumber():
            return Decimal(value)
        case str() if _DECIMAL_STRING.fullmatch(value):
            return Decimal(value)
        case _:
            return None


def is_number(value: Any) -> bool:
    """Return whether `decimal_of` accepts the value."""
    if isinstance(value, str):
        return type(value) is ExactNumber or _DECIMAL_STRING.fullmatch(value) is not None
    return isinstance(value, int | float) and not isinstance(value, bool)


def exact_sum(numbers: Iterable[Decimal]) -> Decimal:
    """Return the exact sum. Raises `ValueError` if it exceeds the available precision."""
    try:
        return reduce(_EXACT.add, numbers, Decimal(0))
    except DecimalException:
        raise ValueError("the sum has too many digits to be computed exactly") from None


def quotient(number: Decimal, count: int, *, as_text: bool) -> int | float | str:
    """Return `number / count` as a string of up to 28 digits, or as a JSON number of up to 34."""
    if as_text:
        return format(_TEXT_QUOTIENT.divide(number, Decimal(count)), "f")
    if number == int(number) and int(number) % count == 0:
        return exact_integer(int(number) // count)
    return document_value(_QUOTIENT.divide(number, Decimal(count)), as_text=False)


def document_value(number: Decimal, *, as_text: bool) -> int | float | str:
    """Return a JSON number with all digits, or a decimal string if `as_text` is true."""
    if as_text:
        return format(number, "f")
    if number == number.to_integral_value(context=_EXACT):
        return exact_integer(int(number))
    nearest = float(number)
    return nearest if Decimal(repr(nearest)) == number else ExactNumber(format(number, "f"))
