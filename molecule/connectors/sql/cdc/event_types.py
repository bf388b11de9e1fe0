"""The types of a change event's columns, where JSON values do not show them."""

from collections.abc import Iterable
from typing import Any, Final

from molecule.connectors.sql.cdc.session import STABLE_TYPES
from molecule.data.rows import json_nulls
from molecule.model.types.field_types import NO_TYPES, FieldTypes, nest, unnest

_MODIFIER_OFFSET: Final = 4
_SCALE_SIGN: Final = 1024
"""PostgreSQL stores a scale as a signed number of 11 bits."""
_MYSQL_TYPES: Final = {
    "date": "date",
    "datetime": "timestamp",
    "timestamp": "timestamptz",
    "json": "jsonb",
}


def of_columns(columns: Iterable[tuple[str, str]]) -> FieldTypes:
    """Return the field types of a table's events, given each column's name and type."""
    row = nest({name: declared for name, declared in columns if declared})
    return dict.fromkeys(("key", "row", "old"), row) if row else NO_TYPES


def settle_nulls(event: dict[str, Any], types: FieldTypes) -> FieldTypes:
    """Replace each `JSON_NULL` in an event with None, and return the types that record it."""
    for part in ("key", "row", "old"):
        if (row := event.get(part)) and json_nulls.JSON_NULL in row.values():
            own = json_nulls.row_types(row.items(), unnest(types.get(part, "")))
            types = {**types, part: nest(own)}
            event[part] = {
                at: None if one is json_nulls.JSON_NULL else one for at, one in row.items()
            }
    return types


def size_bytes(types: FieldTypes) -> int:
    """Return about the size of types in a batch, which repeats them whenever the table changes."""
    return sum(map(len, types.values()))


def postgresql_type(oid: int, modifier: int) -> str:
    """Return the type of a PostgreSQL column, or "" if its values decide."""
    name = STABLE_TYPES.get(oid, "")
    if name != "numeric" or modifier < _MODIFIER_OFFSET:
        return name
    digits, scale = divmod(modifier - _MODIFIER_OFFSET, 1 << 16)
    return f"numeric({digits},{(scale ^ _SCALE_SIGN) - _SCALE_SIGN})"


def mysql_type(declared: str) -> str:
    """Return the type of a MySQL or MariaDB column, or "" if its values decide."""
    name, parenthesis, size = declared.partition(" ")[0].partition("(")
    return f"numeric{parenthesis}{size}" if name == "decimal" else _MYSQL_TYPES.get(name, "")
