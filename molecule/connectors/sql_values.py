"""Convert values to column types, for databases that would round or misread them.

Each value gets its column's type here, so the database performs no implicit conversion.
"""

import datetime as dt
import decimal
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.connectors.sql_dialect import storable
from molecule.expression.expression import data_error

_NONE: Final[AbstractSet[str]] = frozenset()


@dataclass(frozen=True, slots=True)
class Kinds:
    """A database's lower-case type names, by category. All other types hold strings."""

    whole: AbstractSet[str]
    exact: AbstractSet[str]
    floats: AbstractSet[str]
    instants: AbstractSet[str]
    """Timestamp types without a time zone, which receive UTC."""
    zoned: AbstractSet[str]
    days: AbstractSet[str] = _NONE
    truths: AbstractSet[str] = _NONE
    objects: AbstractSet[str] = _NONE
    """JSON types."""

    def numbers(self) -> AbstractSet[str]:
        """Return all numeric types."""
        return self.whole | self.exact | self.floats


def column_value(name: str, value: Any, declared: str, kinds: Kinds) -> Any:
    """Convert a value for the lower-case column type `declared`.

    Raises a data error that names the field.
    """
    kind = declared.partition("(")[0].strip()
    if kind in kinds.objects and isinstance(value, dict | list):
        return orjson.dumps(value).decode()
    value = storable(name, value)
    if value is None or isinstance(value, bytes):
        return value
    if kind in kinds.truths and isinstance(value, bool):
        return value
    if kind in kinds.numbers():
        return number(name, value, declared, whole=kind in kinds.whole, exact=kind in kinds.exact)
    if isinstance(value, bool):
        return "true" if value else "false"
    if kind in kinds.instants or kind in kinds.zoned or kind in kinds.days:
        found = _instant(name, value, declared)
        if kind in kinds.days:
            return found.date()
        return found if kind in kinds.zoned else found.replace(tzinfo=None)
    return str(value)


def number(
    name: str, value: Any, declared: str, *, whole: bool, exact: bool
) -> int | float | decimal.Decimal:
    """Convert a value for a numeric column; raise a data error if it does not fit."""
    if isinstance(value, bool):
        return int(value)
    try:
        found = decimal.Decimal(value.strip() if isinstance(value, str) else str(value))
    except decimal.InvalidOperation:
        found = decimal.Decimal("NaN")
    if not found.is_finite():
        told = str(value)[:40]
        raise data_error(
            f"{name}: {told!r} is not a number, but the column type is {declared}", field=name
        )
    if not whole:
        return found if exact else float(found)
    if found != found.to_integral_value():
        raise data_error(
            f"{name}: {value} is not an integer, but the column type is {declared}", field=name
        )
    return int(found)


def _instant(name: str, value: Any, declared: str) -> dt.datetime:
    """Parse an ISO timestamp or date and return it in UTC."""
    try:
        found = dt.datetime.fromisoformat(str(value).strip())
    except ValueError:
        told = (
            f"{name}: {str(value)[:40]!r} is not a timestamp or date, but the column type is "
            f"{declared}"
        )
        raise data_error(told, field=name) from None
    return found.replace(tzinfo=dt.UTC) if found.tzinfo is None else found.astimezone(dt.UTC)
