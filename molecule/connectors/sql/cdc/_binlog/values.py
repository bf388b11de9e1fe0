"""Turn the library's column values into the document values that `sql.query` gives for them.

The logged bytes are read here only where the library loses the value.
"""

import base64
import datetime as dt
import ipaddress
import re
import struct
import uuid
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final

from pymysqlreplication import json_binary
from pymysqlreplication.constants import FIELD_TYPE
from pymysqlreplication.util import bytes as library

from molecule.connectors.sql.cdc._binlog import charsets, events
from molecule.connectors.sql.cdc._binlog.events import Column
from molecule.data.rows import json_nulls
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import shortest_single

Convert = Callable[[Any, bytes], Any]
"""Makes a document value from the library's value and the bytes that it was read from."""

_INTEGERS: Final = frozenset(
    {FIELD_TYPE.TINY, FIELD_TYPE.SHORT, FIELD_TYPE.INT24, FIELD_TYPE.LONG, FIELD_TYPE.LONGLONG}
)
_TYPE_NAMES: Final = {
    FIELD_TYPE.DATE: "date",
    FIELD_TYPE.DATETIME2: "datetime",
    FIELD_TYPE.TIMESTAMP2: "timestamp",
    FIELD_TYPE.JSON: "json",
}
_SCALE: Final = re.compile(r"(?:float|double)\(\d+,(\d+)\)")
_ZERO_YEAR: Final = 1900
_EPOCH_YEAR: Final = 1970


def prepare(
    column: Column, declared: str, charset: charsets.Charset, labels: Sequence[str]
) -> Convert | None:
    """Give the library a column's encoding or labels, and return the conversion of its values.

    `declared` is its type in the catalog. Returns None if the type is not supported.
    """
    storage = column.storage
    if storage.type in (FIELD_TYPE.VARCHAR, FIELD_TYPE.STRING, FIELD_TYPE.BLOB):
        return _string(column, declared, charset)
    if storage.type in (FIELD_TYPE.ENUM, FIELD_TYPE.SET):
        return _members(storage, labels if charset.decode else column.labels)
    if storage.type in (FIELD_TYPE.FLOAT, FIELD_TYPE.DOUBLE):
        # Unlike in a query, a FLOAT without a scale keeps all its digits.
        form = f".{scale[1]}f" if (scale := _SCALE.match(declared)) else ""
        return lambda value, _: float(format(value, form))
    digits, century = getattr(storage, "fsp", 0), 100 if declared == "year(2)" else 10_000
    conversions: dict[int, Convert] = {
        FIELD_TYPE.NEWDECIMAL: lambda value, _: f"{value:f}",
        FIELD_TYPE.BIT: lambda value, _: int(value, 2),
        FIELD_TYPE.YEAR: lambda value, _: 0 if value == _ZERO_YEAR else value % century,
        FIELD_TYPE.DATE: _date,
        FIELD_TYPE.DATETIME2: partial(_datetime, digits),
        FIELD_TYPE.TIMESTAMP2: partial(_timestamp, digits),
        FIELD_TYPE.TIME2: partial(_time, digits),
        FIELD_TYPE.GEOMETRY: _unchanged,
        FIELD_TYPE.JSON: lambda value, _: (
            json_nulls.JSON_NULL if value is None else _decoded(value)
        ),
    }
    return _unchanged if storage.type in _INTEGERS else conversions.get(storage.type)


def logged_type(column: Column) -> str:
    """Return the type that a decimal, date, timestamp or JSON column had when it was logged."""
    storage = column.storage
    if storage.type == FIELD_TYPE.NEWDECIMAL:
        return f"decimal({storage.precision},{storage.decimals})"
    return _TYPE_NAMES.get(storage.type, "")


def _unchanged(value: Any, _data: bytes) -> Any:
    return value


def _date(value: dt.date | None, data: bytes) -> str:
    """Format a date. The library has no value for one with a zero part, or for February 31."""
    if value is not None:
        return value.isoformat()
    packed = int.from_bytes(data, "little")
    return f"{packed >> 9:04}-{packed >> 5 & 15:02}-{packed & 31:02}"


def _datetime(digits: int, value: dt.datetime | None, data: bytes) -> str:
    if value is not None:
        return value.isoformat()
    text = _datetime_text(int.from_bytes(data[:5]) - 2**39)
    return text + _fraction(int.from_bytes(data[5:]) * 100 ** (8 - len(data)), digits)


def _timestamp(digits: int, value: dt.datetime, data: bytes) -> str:
    """Format a timestamp. The library takes zero for 1970, and wraps around after 2038."""
    if not any(data):
        return _datetime_text(0) + _fraction(0, digits)
    if value.year < _EPOCH_YEAR:
        value += dt.timedelta(seconds=2**32)
    return value.replace(tzinfo=dt.UTC).isoformat()


def _time(digits: int, value: dt.timedelta, data: bytes) -> str:
    """Format a time. The library misreads the fraction of a negative one."""
    if value.days < 0 and value.microseconds:
        packed, size = int.from_bytes(data) - 2 ** (8 * len(data) - 1), len(data) - 3
        return _time_text(packed, 8 * size, 100 ** (3 - size), digits)
    minutes, seconds = divmod(int(abs(value).total_seconds()), 60)
    text = f"{'-' * (value.days < 0)}{minutes // 60:02}:{minutes % 60:02}:{seconds:02}"
    return text + _fraction(value.microseconds, digits)


def _datetime_text(packed: int) -> str:
    year, month = divmod(packed >> 22, 13)
    parts = year, month, packed >> 17 & 31, packed >> 12 & 31, packed >> 6 & 63, packed & 63
    return "{:04}-{:02}-{:02} {:02}:{:02}:{:02}".format(*parts)


def _time_text(packed: int, fraction_bits: int, unit: int, digits: int) -> str:
    whole, fraction = divmod(abs(packed), 2**fraction_bits)
    text = f"{'-' * (packed < 0)}{whole >> 12:02}:{whole >> 6 & 63:02}:{whole & 63:02}"
    return text + _fraction(fraction * unit, digits)


def _fraction(microseconds: int, digits: int) -> str:
    return f".{microseconds:06}"[: digits + 1] if digits else ""


def _members(storage: Any, labels: Sequence[Any]) -> Convert:
    comma: Any = "," if isinstance(labels[0], str) else b","
    if storage.type == FIELD_TYPE.ENUM:
        storage.enum_values = [comma[:0], *labels]
        return _unchanged
    # The library's sets have no order, and an empty one is None.
    storage.set_values = range(len(labels))
    return lambda value, _: comma.join(labels[at] for at in sorted(value or ()))


def _string(column: Column, declared: str, charset: charsets.Charset) -> Convert:
    if charset.name in charsets.UNICODE and column.type == column.storage.type:
        column.storage.character_set_name = charsets.UNICODE[charset.name]
        return _unchanged
    column.storage.character_set_name = "latin-1"  # This codec preserves every byte.
    convert = _from_bytes(column, declared, charset.decode)
    return lambda value, _: convert(value.encode("latin-1"))


def _from_bytes(
    column: Column, declared: str, decode: Callable[[bytes], Any] | None
) -> Callable[[bytes], Any]:
    if column.type == events.VECTOR:
        return lambda data: [shortest_single(each) for (each,) in struct.iter_unpack("<f", data)]
    if column.type in events.COMPRESSED_COLUMNS:
        return lambda data: (decode or bytes)(events.inflate(data))
    if column.type == FIELD_TYPE.STRING and decode is None:
        # The log omits the padding, and shows MariaDB's own types as BINARY.
        size = column.storage.max_length
        convert = _MARIADB_TYPES.get((declared, size), bytes)
        return lambda data: convert(data.ljust(size, b"\0"))
    return decode or bytes


def _inet6(data: bytes) -> str:
    """Format an address as MariaDB does, which also abbreviates a single zero group."""
    if data[:12] == bytes(10) + b"\xff\xff":
        return f"::ffff:{ipaddress.IPv4Address(data[12:])}"
    if not any(data[:12]) and any(data[12:14]):
        return f"::{ipaddress.IPv4Address(data[12:])}"
    text = "".join(f":{group:x}" for group in struct.unpack(">8H", data)) + ":"
    if runs := re.findall("(?::0)+:", text):
        before, _, after = text.partition(max(runs, key=len))
        return f"{before[1:]}::{after[:-1]}"
    return text[1:-1]


_MARIADB_TYPES: Final[dict[tuple[str, int], Callable[[bytes], Any]]] = {
    ("uuid", 16): lambda data: str(uuid.UUID(bytes=data)),
    ("inet4", 4): lambda data: str(ipaddress.IPv4Address(data)),
    ("inet6", 16): _inet6,
}


def _decoded(value: Any) -> Any:
    if isinstance(value, dict):
        return {str(name, "utf-8"): _decoded(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_decoded(item) for item in value]
    return str(value, "utf-8") if isinstance(value, memoryview) else value


def _datetime_in_json(data: bytes) -> str:
    with suppress(ValueError):
        if isinstance(value := library.decode_datetime(data), dt.datetime):
            return value.isoformat(" ", "microseconds")
    whole, microseconds = divmod(library.parse_int64(data), 2**24)
    return _datetime_text(whole) + _fraction(microseconds, 6)


def _sql_value_in_json(view: memoryview) -> Any:
    """Read a value of an SQL type inside a JSON document, as the server prints it."""
    length, at = library.decode_variable_length(view[1:])
    kind, data = view[0], bytes(view[1 + at : 1 + at + length])
    match kind:
        case FIELD_TYPE.NEWDECIMAL:
            return lossless_json.loads(f"{library.decode_decimal(data):f}")
        case FIELD_TYPE.TIME:
            return _time_text(library.parse_int64(data), 24, 1, 6)
        case FIELD_TYPE.DATE | FIELD_TYPE.DATETIME | FIELD_TYPE.TIMESTAMP:
            text = _datetime_in_json(data)
            return text[:10] if kind == FIELD_TYPE.DATE else text
        case FIELD_TYPE.VAR_STRING:
            return data.decode()
    return f"base64:type{kind}:{base64.encodebytes(data).decode().rstrip()}"


# The library's function garbles timestamps, negative times and bytes, and it has no hook.
json_binary.parse_opaque = _sql_value_in_json
