"""Convert values to the column types of MariaDB and MySQL.

These servers compare a string with a number as floats, so `WHERE flight = 0` matches every flight
whose name starts with a letter. Each value is therefore converted to its column's type.
"""

import datetime as dt
from typing import Any, Final

import orjson

from molecule.connectors.sql.dialects.base import check_storable
from molecule.connectors.sql.dialects.value_conversion import to_number

_INTEGER_TYPES: Final = frozenset(
    {"tinyint", "smallint", "mediumint", "int", "bigint", "year", "bit"}
)
_DECIMAL_TYPES: Final = frozenset({"decimal", "numeric"})
_FLOAT_TYPES: Final = frozenset({"float", "double"})
_TIMESTAMP_TYPES: Final = frozenset({"datetime", "timestamp"})


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for the lower-case column type `declared`, or raise a data error."""
    kind = declared.partition("(")[0].partition(" ")[0]
    if kind == "json" and isinstance(value, dict | list):
        return orjson.dumps(value).decode()
    value = check_storable(name, value)
    if value is None or isinstance(value, bytes):
        return value
    if kind in _INTEGER_TYPES or kind in _DECIMAL_TYPES or kind in _FLOAT_TYPES:
        return to_number(
            name, value, declared, whole=kind in _INTEGER_TYPES, exact=kind in _DECIMAL_TYPES
        )
    if isinstance(value, bool):
        return "true" if value else "false"
    if kind in _TIMESTAMP_TYPES and isinstance(value, str):
        return _to_utc(value)
    return str(value)


def _to_utc(value: str) -> str:
    """Convert a timestamp to UTC, the session's zone. The server rejects invalid ones."""
    try:
        timestamp = dt.datetime.fromisoformat(value)
    except ValueError:
        return value
    if timestamp.tzinfo is not None:
        timestamp = timestamp.astimezone(dt.UTC).replace(tzinfo=None)
    return timestamp.isoformat(sep=" ")
