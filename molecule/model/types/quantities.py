"""Read the number behind a string of PostgreSQL's types `money` and `interval`.

Documents keep these strings as the source spells them, because stored keys and baselines do.
"""

import re
from decimal import Decimal
from typing import Any, Final

from molecule.model.types.field_types import Family, parse

MONEY: Final = "money"
_AMOUNT: Final = re.compile(
    r"\D*?(\d+|\d{1,3}(?:\D\d{2,3})*\D\d{3}(?=[.,]))(?:[.,](\d\d))?\D*", re.ASCII
)
"""Without two decimal places, a separator could mark either thousands or a currency's three."""
_DURATION: Final = re.compile(
    r"P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)W)?(?:(-?\d+)D)?"
    r"(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?\d+(?:\.\d+)?)S)?)?",
    re.ASCII,
)
_DAY_S: Final = 86_400
_UNITS_S: Final = (360 * _DAY_S, 30 * _DAY_S, 7 * _DAY_S, _DAY_S, 3_600, 60, 1)
"""PostgreSQL compares intervals as if each month had 30 days."""
_LENGTH_MAX: Final = 100


def is_quantity(declared: str) -> bool:
    """Return whether `quantity` reads the strings of this type."""
    return declared == MONEY or parse(declared).family is Family.INTERVAL


def quantity(value: Any, declared: str) -> Decimal | None:
    """Return an amount of money or an interval's seconds, or None for any other value."""
    if not isinstance(value, str) or len(value) > _LENGTH_MAX:
        return None
    if declared == MONEY and (amount := _AMOUNT.fullmatch(value)):
        sign = "-" if "-" in value or "(" in value else ""
        whole = "".join(filter(str.isdigit, amount[1]))
        return Decimal(f"{sign}{whole}.{amount[2] or ''}")
    if parse(declared).family is Family.INTERVAL and (parts := _DURATION.fullmatch(value)):
        counts = map(Decimal, parts.groups("0"))
        return sum((count * unit for count, unit in zip(counts, _UNITS_S, strict=True)), Decimal(0))
    return None
