"""Choose the SQL type of a new column, from its type at the source or else from its values.

Invariant: a source's type name is only looked up. Only known words and digits reach a statement.
"""

import re
from collections.abc import Mapping
from decimal import Decimal
from enum import StrEnum
from functools import lru_cache
from typing import Any, Final, NamedTuple

from molecule.connector_base.sql.encoded_bytes import restore_bytes
from molecule.data.rows.columns import Column
from molecule.model.types import field_types
from molecule.model.types.exact_number import ExactNumber, exact_fraction, exact_integer
from molecule.model.types.field_types import CALCULATED
from molecule.model.types.inference import InferenceTable, Values, infer
from molecule.model.types.long_fractions import is_long_result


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
_DECIMAL: Final = Spellings("numeric", "DECIMAL(65,30)", "NUMERIC")
_LONG_DECIMAL: Final = Spellings("numeric", "DECIMAL(65,30)", "TEXT")
_FRACTION: Final = Spellings("numeric", "DOUBLE", "NUMERIC")
_LONG_NUMBER: Final = Spellings("numeric", "LONGTEXT", "TEXT")
_NAMES: Final[Mapping[str, Spellings]] = {
    name: spellings
    for names, spellings in {
        "smallint,int2,tinyint,utinyint": Spellings("smallint", "SMALLINT", "INTEGER"),
        "integer,int,int4,usmallint": Spellings("integer", "INT", "INTEGER"),
        "bigint,int8,uinteger,oid": _BIGINT,
        "ubigint,hugeint,uhugeint": Spellings("numeric(39,0)", "DECIMAL(39,0)", "TEXT"),
        "numeric,decimal": _LONG_DECIMAL,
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
_COORDINATES: Final = ("point", "line", "lseg", "box", "circle")
_POSTGRESQL_ONLY: Final = re.compile(
    r"(?:(?:character|bit|bit varying)\([0-9]{1,8}\)|time(?:stamp)?\([0-6]\) with(?:out)? time zone"
    r"|interval(?: (?:year|month|day|hour|minute|second|to))*(?:\([0-6]\))?"
    r"|(?:int4|int8|num|ts|tstz|date)(?:multi)?range|bit varying|inet|cidr|macaddr8?|money|xml"
    rf"|tsvector|tsquery|jsonpath|pg_lsn|oid|path|polygon|{'|'.join(_COORDINATES)})(?:\[\])?"
)
_POSTGRESQL_DIGITS_MAX: Final = 1_000
_POSTGRESQL_LENGTH_MAX: Final = 10_485_760
_MYSQL_DIGITS_MAX: Final = 65
_MYSQL_SCALE_MAX: Final = 30
_SQLITE_DIGITS_MAX: Final = 15
_SECOND_DIGITS_MAX: Final = 6
_DIGITS: Final = re.compile(r"-?(?:0|[1-9][0-9]*)(\.[0-9]+)?")
_USUAL_FLOATS: Final = (1e-13, 1e35)
"""All 17 digits of a float in this range fit MySQL's widest decimal."""


class Guess(StrEnum):
    """A type that is inferred from values."""

    NULL = "null"
    BOOLEAN = "boolean"
    INTEGER = "integer"
    LARGE_INTEGER = "large integer"
    """A 64-bit integer that a float would round."""
    DECIMAL = "decimal"
    """Numbers that both a float and MySQL's widest decimal hold."""
    FRACTION = "fraction"
    """Floats, of which some are too large or too small for that decimal."""
    LONG_DECIMAL = "long decimal"
    """Numbers that this decimal holds, of which some are too long for a float."""
    LONG_NUMBER = "long number"
    BYTES = "bytes"
    TEXT = "text"
    MIXED = "mixed"
    JSON = "json"

    @property
    def spellings(self) -> Spellings:
        """The type of a column for such values."""
        return _GUESSED[self]


_GUESSED: Final = {
    Guess.NULL: _UNKNOWN,
    Guess.BOOLEAN: _BOOLEAN,
    Guess.INTEGER: _BIGINT,
    Guess.LARGE_INTEGER: _BIGINT,
    Guess.DECIMAL: _DECIMAL,
    Guess.FRACTION: _FRACTION,
    Guess.LONG_DECIMAL: _LONG_DECIMAL,
    Guess.LONG_NUMBER: _LONG_NUMBER,
    Guess.BYTES: _BYTES,
    Guess.TEXT: _TEXT,
    Guess.MIXED: _UNKNOWN,
    Guess.JSON: _JSON,
}
_INFERRED: Final[InferenceTable[Guess]] = (
    (Guess.NULL, Values.NONE),
    (Guess.BOOLEAN, Values.BOOLEAN),
    (Guess.INTEGER, Values.SAFE_INTEGER),
    (Guess.LARGE_INTEGER, Values.INT64),
    (Guess.DECIMAL, Values.SAFE_INTEGER | Values.FLOAT),
    (Guess.LONG_DECIMAL, Values.NUMBER),
    (Guess.BYTES, Values.BYTES),
    (Guess.TEXT, Values.TEXT),
    (Guess.MIXED, Values.SCALAR),
    (Guess.JSON, Values.ANY),
)
_BEYOND_DECIMAL: Final = {Guess.DECIMAL: Guess.FRACTION, Guess.LONG_DECIMAL: Guess.LONG_NUMBER}
_HELD: Final = dict(_INFERRED) | {
    wide: dict(_INFERRED)[usual] for usual, wide in _BEYOND_DECIMAL.items()
}


def guess(column: Column) -> Guess:
    """Return the type that holds all values of a column. A calculated value may be a fraction."""
    held = guess_of_numbers(column)
    is_whole = held in (Guess.INTEGER, Guess.LARGE_INTEGER)
    return combine(held, Guess.DECIMAL) if is_whole and column.declared == CALCULATED else held


def guess_of_numbers(column: Column) -> Guess:
    """Return the narrowest type for the values, among which a calculated string is a number."""
    if column.has_tags:
        column = Column(list(map(restore_bytes, column.values)))
    classes = column.classes
    if Values.LONG_FRACTION in classes or (
        Values.TEXT in classes and CALCULATED in (column.mixed or [column.declared])
    ):
        column = Column(list(map(_as_number, column.values, column.value_types())))
        classes = column.classes
    held = infer(classes, _INFERRED)
    is_beyond = held in _BEYOND_DECIMAL and not _fit_mysql(column.values, held)
    return _BEYOND_DECIMAL[held] if is_beyond else held


def combine(first: Guess, second: Guess) -> Guess:
    """Return the narrowest type that holds both. The order of combining does not matter."""
    held = infer(_HELD[first] | _HELD[second], _INFERRED)
    is_beyond = not {first, second}.isdisjoint(_BEYOND_DECIMAL.values())
    return _BEYOND_DECIMAL.get(held, held) if is_beyond else held


def _as_number(value: Any, declared: str) -> Any:
    if is_long_result(value, declared):
        # A column drops the last digits of a quotient, so they must not decide its type.
        magnitude = Decimal(value).adjusted()
        return 0.5 if magnitude < _SQLITE_DIGITS_MAX else ExactNumber(f"1e{magnitude}")
    if type(value) is str and declared == CALCULATED and (digits := _DIGITS.fullmatch(value)):
        return exact_fraction(value) if digits[1] else exact_integer(value)
    return value


def _fit_mysql(numbers: list[Any], held: Guess) -> bool:
    if held is Guess.DECIMAL:
        smallest, largest = _USUAL_FLOATS
        numbers = [one for one in numbers if one and not smallest <= abs(one) < largest]
    for number in (Decimal(str(one)) for one in numbers if one):
        significant = len(bytes(number.as_tuple().digits).rstrip(b"\0"))
        whole = number.adjusted() + 1
        if whole > _MYSQL_DIGITS_MAX - _MYSQL_SCALE_MAX or significant - whole > _MYSQL_SCALE_MAX:
            return False
    return True


@lru_cache(maxsize=1_024)
def from_declared(declared: str) -> Spellings | None:
    """Return the type that holds the values of a source's type, if that is a known one."""
    declared, parsed = field_types.nullable(declared).lower(), field_types.parse(declared)
    if parsed.family.startswith("time") and (parsed.size or 0) > _SECOND_DIGITS_MAX:
        return _TEXT
    if parsed.family is field_types.Family.DECIMAL and parsed.size and "(" in declared:
        return _decimal(parsed.size, parsed.scale)
    if declared.endswith("[]"):
        element = from_declared(declared.rstrip("[]"))
        return element and _JSON._replace(postgresql=f"{element.postgresql}[]")
    name = _MODIFIERS.sub("", declared, count=1)
    size = parsed.size or 0
    if name in ("varchar", "character varying") and 0 < size <= _POSTGRESQL_LENGTH_MAX:
        # MySQL limits the total length of a table's VARCHAR columns.
        return _TEXT._replace(postgresql=f"varchar({size})")
    return _NAMES.get(name)


def from_stated(stated: str) -> Spellings | None:
    """Return the type that a step's `column_types` names, if that is a known one."""
    spellings = from_declared(stated)
    # Without a precision, the column is the one that fractions get, which SQLite keeps as numbers.
    return _DECIMAL if spellings == _LONG_DECIMAL else spellings


def exactly_declared(declared: str) -> Spellings | None:
    """Work like `from_declared`, but keep each of PostgreSQL's built-in types as it is."""
    general = from_declared(declared)
    if not _POSTGRESQL_ONLY.fullmatch(declared):
        return general
    is_list = declared.endswith(("[]", "multirange")) or declared in _COORDINATES
    return (general or (_JSON if is_list else _TEXT))._replace(postgresql=declared)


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
