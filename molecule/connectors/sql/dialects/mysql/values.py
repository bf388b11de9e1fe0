"""Convert values to the column types of MariaDB and MySQL.

These servers compare a string with a number as floats, so `WHERE flight = 0` matches every flight
whose name starts with a letter. Each value is therefore converted to its column's type.
"""

import datetime as dt
import json
import re
import struct
from decimal import Decimal
from typing import Any, Final

from molecule.connector_base.sql.encoded_bytes import restore_bytes
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.dialects.base import check_storable
from molecule.connectors.sql.dialects.date_forms import Temporal
from molecule.connectors.sql.dialects.value_conversion import json_text, modifiers, to_number
from molecule.expression.expression import data_error

MARIADB_JSON: Final = "longtext collate utf8mb4_bin"
"""The type of which MariaDB's JSON is an alias."""
_INTEGER_TYPES: Final = frozenset(
    {"tinyint", "smallint", "mediumint", "int", "bigint", "year", "bit"}
)
_DECIMAL_TYPES: Final = frozenset({"decimal", "numeric"})
_FLOAT_TYPES: Final = frozenset({"float", "double"})
_BINARY_TYPE: Final = re.compile("blob|binary|geom|point|linestring|polygon|vector")
_DAY_OF_TIMESTAMP: Final = re.compile(r"(\d{4}-\d\d-\d\d)[T ]\d\d:[\d:.]+(?:Z|[+-][\d:]{2,5})?")
_LONG_NUMBER: Final = re.compile(r"[\d.]{16}|\d[eE][-+]?\d{3}")
_JSON_INTEGERS: Final = range(-(2**63), 2**64)
_TIMESTAMP_TYPES: Final = frozenset({"datetime", "timestamp"})
_TEMPORAL_TYPES: Final = {
    "date": Temporal.DATE,
    "time": Temporal.TIME,
    **dict.fromkeys(_TIMESTAMP_TYPES, Temporal.TIMESTAMP),
}


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for the lower-case column type `declared`, or raise a data error."""
    kind = declared.partition("(")[0].partition(" ")[0]
    # MariaDB's JSON type is an alias of LONGTEXT.
    is_structured = kind == "longtext" and isinstance(value, dict | list)
    if is_structured or (kind == "json" and value is not None):
        return json_text(name, value)
    if kind == "vector" and isinstance(value, list):
        return _vector(name, value)
    value = check_storable(name, restore_bytes(value) if _BINARY_TYPE.search(kind) else value)
    if value is None or isinstance(value, bytes):
        return value
    if kind in _INTEGER_TYPES or kind in _DECIMAL_TYPES or kind in _FLOAT_TYPES:
        return to_number(
            name, value, declared, whole=kind in _INTEGER_TYPES, exact=kind in _DECIMAL_TYPES
        )
    if isinstance(value, bool):
        return "true" if value else "false"
    if temporal := _TEMPORAL_TYPES.get(kind):
        time_rules.check_date(name, str(value), temporal)
    if kind == "timestamp":
        value = time_rules.with_zone(name, str(value))
    if kind in _TIMESTAMP_TYPES and isinstance(value, str):
        return to_utc(value, modifiers(declared)[0] or 0)
    if kind == "date" and (day := _DAY_OF_TIMESTAMP.fullmatch(str(value))):
        return day[1]
    return str(value)


def is_rounded_as_json(text: str) -> bool:
    """Return whether JSON text has a number that MySQL's 64-bit types cannot hold."""
    floats: list[str] = []
    integers: list[str] = []
    if _LONG_NUMBER.search(text):
        json.loads(text, parse_float=floats.append, parse_int=integers.append)
    floats += [one for one in integers if int(Decimal(one)) not in _JSON_INTEGERS]
    return any(Decimal(repr(float(one))) != Decimal(one) for one in floats)


def is_printed_rounded(declared: str) -> bool:
    """Return whether a type is FLOAT without a scale, of which the server prints six digits."""
    return declared.partition(" ")[0] == "float"


def _vector(name: str, numbers: list[Any]) -> bytes:
    floats = [to_number(name, each, "float", whole=False, exact=False) for each in numbers]
    try:
        return struct.pack(f"<{len(floats)}f", *floats)
    except struct.error, OverflowError:
        raise data_error(f"{name}: a vector holds only 32-bit floats", field=name) from None


def to_utc(value: str, digits: int = 6) -> str:
    """Convert a timestamp to UTC, the session's zone. The server rejects invalid ones.

    The fraction is cut to the column's `digits`, or a `match` value would never find its row.
    """
    try:
        timestamp = dt.datetime.fromisoformat(value)
        if timestamp.tzinfo is not None:
            timestamp = timestamp.astimezone(dt.UTC).replace(tzinfo=None)
    except ValueError, OverflowError:
        return value
    excess = timestamp.microsecond % 10 ** (6 - digits)
    return timestamp.replace(microsecond=timestamp.microsecond - excess).isoformat(sep=" ")
