"""Convert values to the column types of MariaDB and MySQL.

These servers compare a string with a number as floats, so `WHERE flight = 0` matches every flight
whose name starts with a letter. Each value is therefore converted to its column's type.
"""

import datetime as dt
from typing import Any, Final

import orjson

from molecule.connectors.sql_dialect import storable
from molecule.connectors.sql_values import number

_WHOLE: Final = frozenset({"tinyint", "smallint", "mediumint", "int", "bigint", "year", "bit"})
_EXACT: Final = frozenset({"decimal", "numeric"})
_FLOAT: Final = frozenset({"float", "double"})
_INSTANTS: Final = frozenset({"datetime", "timestamp"})


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for the lower-case column type `declared`, or raise a data error."""
    kind = declared.partition("(")[0].partition(" ")[0]
    if kind == "json" and isinstance(value, dict | list):
        return orjson.dumps(value).decode()
    value = storable(name, value)
    if value is None or isinstance(value, bytes):
        return value
    if kind in _WHOLE or kind in _EXACT or kind in _FLOAT:
        return number(name, value, declared, whole=kind in _WHOLE, exact=kind in _EXACT)
    if isinstance(value, bool):
        return "true" if value else "false"
    if kind in _INSTANTS and isinstance(value, str):
        return _instant(value)
    return str(value)


def _instant(value: str) -> str:
    """Convert a timestamp to UTC, the session's zone. The server rejects invalid ones."""
    try:
        found = dt.datetime.fromisoformat(value)
    except ValueError:
        return value
    if found.tzinfo is not None:
        found = found.astimezone(dt.UTC).replace(tzinfo=None)
    return found.isoformat(sep=" ")
