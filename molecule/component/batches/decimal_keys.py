"""Give equal numbers or instants one key, as `=` does, for the steps that group or match."""

import re
from typing import Any, Final

from molecule.component.conversions.exact_numbers import decimal_of
from molecule.data.rows.columns import Column, Kind
from molecule.expression.dates import instant_order
from molecule.model.types.exact_number import FLOATS, ExactNumber
from molecule.model.types.field_types import Family, is_decimal
from molecule.model.types.quantities import MONEY, is_quantity, quantity

_FRACTIONS: Final = frozenset({*FLOATS, ExactNumber})
_WITHOUT_OFFSET: Final = re.compile(
    r"(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(?:Z|\+00:00)?", re.ASCII
)
"""The usual timestamps, whose rank takes no calendar."""
_MIDNIGHT: Final = "T00:00:00.000000000"


def decimal_key(value: Any) -> str | None:
    """Return a number's digits without needless zeros, or None for any other value."""
    if (number := decimal_of(value)) is None:
        return None
    whole, _, fraction = format(number or number.copy_abs(), "f").partition(".")
    return f"{whole}.{fraction}".rstrip("0").removesuffix(".")


def instant_key(value: Any) -> str | None:
    """Return the one spelling of an ISO 8601 timestamp, which at midnight is that of its date."""
    if not isinstance(value, str) or value[13:14] != ":":
        return None
    if usual := _WITHOUT_OFFSET.fullmatch(value):
        return f"{usual[1]}T{usual[2]}.{usual[3] or '':0<9}".removesuffix(_MIDNIGHT)
    rank = instant_order.rank(value)
    return rank and rank.removesuffix(_MIDNIGHT)


def number_key(value: Any, declared: str) -> str | None:
    """Return the key of a JSON fraction, a decimal or a quantity. An integer is its own key."""
    if type(value) in _FRACTIONS or is_decimal(declared):
        return decimal_key(value)
    number = quantity(value, declared) if declared else None
    return None if number is None else decimal_key(format(number, "f"))


def decimal_keys(column: Column) -> list[str | None] | None:
    """Return the `number_key` of each value, or None if it is quick to see that none has one."""
    is_typed = any(is_decimal(one) or is_quantity(one) for one in _types(column))
    if not is_typed and (
        column.kind is not Kind.ANY or _FRACTIONS.isdisjoint(map(type, column.values))
    ):
        return None
    return list(map(number_key, column.values, column.value_types()))


def may_have_timestamps(column: Column) -> bool:
    """Return False if it is quick to see that no value has an `instant_key`."""
    if column.kind is Kind.ANY:
        return str in map(type, column.values)
    return column.kind is Kind.TEXT and b":" in column.characters


def value_keys(column: Column) -> list[str | None] | None:
    """Like `decimal_keys`, but also give each timestamp the key of its instant."""
    keys = decimal_keys(column)
    if not may_have_timestamps(column):
        return keys
    instants = list(map(instant_key, column.values))
    return [key or other for key, other in zip(keys, instants, strict=True)] if keys else instants


def spelled_alike(column: Column) -> Column:
    """Spell equal decimal strings and timestamps alike, and leave all other values."""
    if (keys := value_keys(column)) is None:
        return column
    pairs = zip(keys, column.values, strict=True)
    return Column([key if key and type(value) is str else value for key, value in pairs])


def as_keys(column: Column) -> Column:
    """Return a column in which each fraction, decimal or timestamp is the string of its key."""
    if (keys := value_keys(column)) is None:
        return column
    return Column([key or value for key, value in zip(keys, column.values, strict=True)])


def with_plain_amounts(column: Column) -> Column:
    """Return a column in which each amount of `money` is a decimal string."""
    if MONEY not in _types(column):
        return column
    values, types = list(column.values), list(column.value_types())
    for at, declared in enumerate(types):
        if declared == MONEY and (amount := quantity(values[at], MONEY)) is not None:
            values[at], types[at] = format(amount, "f"), Family.DECIMAL.value
    return Column.of_typed(values, types)


def _types(column: Column) -> set[str]:
    return {*(column.mixed or [column.declared])}
