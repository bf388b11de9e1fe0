"""Choose the SQL type of a new column, from its type at the source or else from its values.

Invariant: a source's type name is only looked up. No part of it but digits reaches a statement.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

from molecule.connectors.sql.dialects.value_conversion import INT64
from molecule.connectors.sql.encoded_bytes import EncodedBytes
from molecule.model.encoding.exact_number import ExactNumber


class Spellings(NamedTuple):
    """A type in each database that tables can be created in."""

    postgresql: str
    mysql: str
    sqlite: str


_TEXT: Final = Spellings("text", "LONGTEXT", "TEXT")
_UNKNOWN: Final = Spellings("text", "LONGTEXT", "")
_BIGINT: Final = Spellings("bigint", "BIGINT", "INTEGER")
_BOOLEAN: Final = Spellings("boolean", "BOOLEAN", "BOOLEAN")
_BYTES: Final = Spellings("bytea", "LONGBLOB", "BLOB")
_JSON: Final = Spellings("jsonb", "JSON", "JSON")
_FRACTION: Final = Spellings("numeric", "DOUBLE", "NUMERIC")
_LONG_NUMBER: Final = Spellings("numeric", "LONGTEXT", "TEXT")
_NAMES: Final[Mapping[str, Spellings]] = {
    name: spellings
    for names, spellings in {
        "smallint,int2,tinyint,utinyint": Spellings("smallint", "SMALLINT", "INTEGER"),
        "integer,int,int4,usmallint": Spellings("integer", "INT", "INTEGER"),
        "bigint,int8,uinteger,oid": _BIGINT,
        "ubigint,hugeint,uhugeint": Spellings("numeric(39,0)", "DECIMAL(39,0)", "TEXT"),
        "numeric,decimal": Spellings("numeric", "DECIMAL(65,30)", "TEXT"),
        "real,float4,float": Spellings("real", "DOUBLE", "REAL"),
        "double precision,double,float8": Spellings("double precision", "DOUBLE", "REAL"),
        "boolean,bool": _BOOLEAN,
        "text,varchar,character varying,character,bpchar,char": _TEXT,
        "bytea,blob": _BYTES,
        "date": Spellings("date", "DATE", "TEXT"),
        "time,time without time zone": Spellings("time", "TIME(6)", "TEXT"),
        "timetz,time with time zone": Spellings("timetz", "LONGTEXT", "TEXT"),
        "timestamp,timestamp without time zone,timestamp_s,timestamp_ms": Spellings(
            "timestamp", "DATETIME(6)", "TEXT"
        ),
        "timestamptz,timestamp with time zone": Spellings("timestamptz", "DATETIME(6)", "TEXT"),
        "interval": Spellings("interval", "LONGTEXT", "TEXT"),
        "uuid": Spellings("uuid", "CHAR(36)", "TEXT"),
        "json": Spellings("json", "JSON", "JSON"),
        "jsonb": _JSON,
    }.items()
    for name in names.split(",")
}
_MODIFIERS: Final = re.compile(r"\(([0-9]{1,8})(?:, ?([0-9]{1,4}))?\)")
_POSTGRESQL_DIGITS_MAX: Final = 1_000
_POSTGRESQL_LENGTH_MAX: Final = 10_485_760
_MYSQL_DIGITS_MAX: Final = 65
_MYSQL_SCALE_MAX: Final = 30
_SQLITE_DIGITS_MAX: Final = 15


def type_of(declared: str, values: Iterable[Any]) -> Spellings:
    """Return the type that holds a column, given its type at the source if that is known."""
    return _from_declared(declared.lower()) or _from_values(values)


def _from_declared(declared: str) -> Spellings | None:
    if declared.endswith("[]"):
        element = _from_declared(declared.rstrip("[]"))
        return element and _JSON._replace(postgresql=f"{element.postgresql}[]")
    name = _MODIFIERS.sub("", declared, count=1)
    modifiers = _MODIFIERS.search(declared)
    size, scale = (int(modifiers[1]), int(modifiers[2] or 0)) if modifiers else (0, 0)
    if size and name in ("numeric", "decimal"):
        return _decimal(size, scale)
    if name in ("varchar", "character varying") and 0 < size <= _POSTGRESQL_LENGTH_MAX:
        # MySQL limits the total length of a table's VARCHAR columns.
        return _TEXT._replace(postgresql=f"varchar({size})")
    return _NAMES.get(name)


def _decimal(digits: int, scale: int) -> Spellings:
    if not scale <= digits <= _POSTGRESQL_DIGITS_MAX:
        return _LONG_NUMBER
    exact = f"numeric({digits},{scale})"
    fits_mysql = digits <= _MYSQL_DIGITS_MAX and scale <= _MYSQL_SCALE_MAX
    return Spellings(
        exact,
        exact if fits_mysql else "LONGTEXT",
        exact if digits <= _SQLITE_DIGITS_MAX else "TEXT",
    )


def _from_values(values: Iterable[Any]) -> Spellings:
    found = set(map(_from_value, values)) - {None}
    if _JSON in found:
        return _JSON
    if found and found <= {_BIGINT, _FRACTION, _LONG_NUMBER}:
        return next(one for one in (_LONG_NUMBER, _FRACTION, _BIGINT) if one in found)
    return (found.pop() if len(found) == 1 else None) or _UNKNOWN


def _from_value(value: Any) -> Spellings | None:
    match value:
        case None:
            return None
        case bool():
            return _BOOLEAN
        case int() | ExactNumber():
            digits = str(value)
            is_integer = digits.lstrip("-").isdecimal() and len(digits) <= len(str(INT64.start))
            return _BIGINT if is_integer and int(digits) in INT64 else _LONG_NUMBER
        case float():
            return _FRACTION
        case bytes() | EncodedBytes():
            return _BYTES
    return _JSON if isinstance(value, dict | list) else _TEXT
