"""Convert values to column types, for databases that would round or misread them.

Each value gets its column's type here, so the database performs no implicit conversion.
"""

import datetime as dt
import decimal
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.connectors.sql.dialects.base import check_storable
from molecule.expression.expression import data_error

_NONE: Final[AbstractSet[str]] = frozenset()


@dataclass(frozen=True, slots=True)
class ColumnTypes:
    """A database's lower-case type names, by category. All other types hold strings."""

    integers: AbstractSet[str]
    decimals: AbstractSet[str]
    floats: AbstractSet[str]
    timestamps: AbstractSet[str]
    """Timestamp types without a time zone, which receive UTC."""
    zoned_timestamps: AbstractSet[str]
    dates: AbstractSet[str] = _NONE
    booleans: AbstractSet[str] = _NONE
    json_types: AbstractSet[str] = _NONE
    """JSON types."""

    def numbers(self) -> AbstractSet[str]:
        """Return all numeric types."""
        return self.integers | self.decimals | self.floats


def column_value(name: str, value: Any, declared: str, kinds: ColumnTypes) -> Any:
    """Convert a value for the lower-case column type `declared`.

    Raises a data error that names the field.
    """
    kind = declared.partition("(")[0].strip()
    if kind in kinds.json_types and isinstance(value, dict | list):
        return orjson.dumps(value).decode()
    value = check_storable(name, value)
    if value is None or isinstance(value, bytes):
        return value
    if kind in kinds.booleans and isinstance(value, bool):
        return value
    if kind in kinds.numbers():
        return to_number(
            name, value, declared, whole=kind in kinds.integers, exact=kind in kinds.decimals
        )
    if isinstance(value, bool):
        return "true" if value else "false"
    if kind in kinds.timestamps or kind in kinds.zoned_timestamps or kind in kinds.dates:
        timestamp = _parse_timestamp(name, value, declared)
        if kind in kinds.dates:
            return timestamp.date()
        return timestamp if kind in kinds.zoned_timestamps else timestamp.replace(tzinfo=None)
    return str(value)


def to_number(
    name: str, value: Any, declared: str, *, whole: bool, exact: bool
) -> int | float | decimal.Decimal:
    """Convert a value for a numeric column; raise a data error if it does not fit."""
    if isinstance(value, bool):
        return int(value)
    try:
        parsed = decimal.Decimal(value.strip() if isinstance(value, str) else str(value))
    except decimal.InvalidOperation:
        parsed = decimal.Decimal("NaN")
    if not parsed.is_finite():
        excerpt = str(value)[:40]
        raise data_error(
            f"{name}: {excerpt!r} is not a number, but the column type is {declared}", field=name
        )
    if not whole:
        return parsed if exact else float(parsed)
    if parsed != parsed.to_integral_value():
        raise data_error(
            f"{name}: {value} is not an integer, but the column type is {declared}", field=name
        )
    return int(parsed)


def _parse_timestamp(name: str, value: Any, declared: str) -> dt.datetime:
    """Parse an ISO timestamp or date and return it in UTC."""
    try:
        timestamp = dt.datetime.fromisoformat(str(value).strip())
    except ValueError:
        message = (
            f"{name}: {str(value)[:40]!r} is not a timestamp or date, but the column type is "
            f"{declared}"
        )
        raise data_error(message, field=name) from None
    return (
        timestamp.replace(tzinfo=dt.UTC)
        if timestamp.tzinfo is None
        else timestamp.astimezone(dt.UTC)
    )
