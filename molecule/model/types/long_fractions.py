"""Decide which last digits of a calculated number a target may drop.

A quotient such as 10 / 3 has 34 digits, which few targets hold. Its author did not choose them.
"""

import math
from decimal import ROUND_HALF_UP, Context, Decimal
from typing import Any, Final

from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import CALCULATED

PLACES_KEPT: Final = 18
"""A calculated number with no more places than this is never shortened."""
_QUOTIENT_DIGITS_MIN: Final = 30
"""So many digits identify a quotient that has lost its type, as in a message or a script."""
_RELATIVE_ERROR_MAX: Final = Decimal("1e-15")
_ERROR_MAX: Final = Decimal(10) ** -PLACES_KEPT
_WHOLE_DIGITS_MAX: Final = 100
_ROUNDING: Final = Context(prec=2_000, rounding=ROUND_HALF_UP)


def is_long_fraction(value: Any) -> bool:
    """Return whether a value is a JSON fraction with more digits than a float has."""
    return type(value) is ExactNumber and not value.is_integer


def is_long_result(value: Any, declared: str = "") -> bool:
    """Return whether a value is a long fraction that was calculated."""
    if not is_long_fraction(value):
        return False
    _, digits, exponent = Decimal(value).as_tuple()
    is_quotient = len(digits) >= _QUOTIENT_DIGITS_MIN and -int(exponent) > PLACES_KEPT
    return is_quotient or declared == CALCULATED


def as_float(value: Any) -> Any:
    """Return the nearest float for a long fraction within their range, and else the value."""
    nearest = float(value) if is_long_fraction(value) else 0
    return nearest if nearest and math.isfinite(nearest) else value


def shortened(value: Any, scale: int, declared: str = "") -> Any:
    """Round a long result to `scale` places, if that keeps 15 digits or 18 places of it.

    Any other value is returned unchanged.
    """
    if not is_long_result(value, declared):
        return value
    number = Decimal(value)
    places = -int(number.as_tuple().exponent)
    if places <= max(scale, PLACES_KEPT) or number.adjusted() > _WHOLE_DIGITS_MAX:
        return value
    rounded = _ROUNDING.quantize(number, Decimal((0, (1,), -scale)))
    is_close = abs(rounded - number) < max(_ERROR_MAX, abs(number) * _RELATIVE_ERROR_MAX)
    return ExactNumber(format(rounded or abs(rounded), "f")) if is_close else value
