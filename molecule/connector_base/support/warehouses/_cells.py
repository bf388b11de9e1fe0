"""Convert single document values for the Arrow type of a column.

Invariant: a value is converted exactly or not at all. A reason never quotes the value.
"""

import base64
import datetime as dt
import decimal
import math
import re
import struct
import uuid
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from molecule.connector_base.support.warehouses._column_types import UNIT_DIGITS, is_list, sql_type
from molecule.connector_base.support.warehouses.target import TypeTable
from molecule.data.rows.arrow_arrays import pa
from molecule.model.codec import lossless_json
from molecule.model.types import field_types
from molecule.model.types.exact_number import shortest_single
from molecule.model.types.field_types import Family

Convert = Callable[[Any], Any]

_NUMBER: Final = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,6})?", re.ASCII)
_CLOCK: Final = r"(\d\d(?::\d\d){0,2})(?:(?<=:\d\d:\d\d)\.(\d+))?"
_TIME: Final = re.compile(_CLOCK, re.ASCII)
_TIMESTAMP: Final = re.compile(
    rf"(\d{{4}}-\d\d-\d\d)(?:[T ]{_CLOCK}(Z|[-+]\d\d(?::?\d\d){{0,2}})?)?", re.ASCII
)
_NOT_FINITE: Final = ("NaN", "Infinity", "-Infinity")
_BOOLEANS: Final = {"true": True, "false": False, "1": True, "0": False}
_EXACT: Final = decimal.Context(prec=200)
_EPOCH: Final = dt.datetime.fromisoformat("1970-01-01")
_SECOND: Final = dt.timedelta(seconds=1)
_SINGLE: Final = struct.Struct("<f")
NO_ZONE: Final = "has no time zone"
_OUT_OF_RANGE: Final = "is out of range"
_ROUNDED: Final = "would be rounded"


class Unfit(Exception):
    """A column cannot hold a value. The message continues the words "the value"."""


def converter(column: Any, declared: str, types: TypeTable) -> Convert:
    """Return the conversion from values of the type `declared`, which raises `Unfit`."""
    convert = _for_type(column, declared, types)
    has_no_empty_value = column.type == pa.uuid() or any(
        test(column.type)
        for test in (pa.types.is_primitive, pa.types.is_decimal, pa.types.is_nested)
    )
    keeps_json_null = declared in field_types.NOT_NULL and "string" in str(column.type)
    keeps_json_null &= not pa.types.is_nested(column.type)

    def unless_null(value: Any) -> Any:
        is_null = value is None or (value == "" and has_no_empty_value)
        if not is_null or keeps_json_null:
            return convert(value)
        if not column.nullable:
            raise Unfit("is null or missing, which is not allowed")
        return None

    return unless_null


def _for_type(column: Any, declared: str, types: TypeTable) -> Convert:
    type_ = column.type
    if pa.types.is_nested(type_):
        return _for_nested(type_, declared, types)
    if pa.types.is_integer(type_):
        lowest = -(2 ** (type_.bit_width - 1)) if pa.types.is_signed_integer(type_) else 0
        return partial(_integer, lowest, lowest + 2**type_.bit_width)
    family, size, scale = field_types.parse(sql_type(column))
    if family is Family.DECIMAL and pa.types.is_string(type_):
        return _digits
    source = field_types.parse(declared).family
    text = partial(_text, Family.JSON in (family, source), size, types.text_bytes_max)
    conversions: dict[Family, Convert] = {
        Family.BOOLEAN: _boolean,
        Family.DECIMAL: partial(_decimal, size or 0, scale),
        Family.FLOAT: _single if pa.types.is_float32(type_) else _double,
        Family.BINARY: partial(_binary, type_, source, size or types.binary_bytes_max),
        Family.DATE: _date,
        Family.TIME: partial(_time, type_, size),
        Family.TIMESTAMP: partial(_timestamp, type_, size),
        Family.TIMESTAMP_WITH_ZONE: partial(_timestamp, type_, size),
        Family.UUID: _uuid,
    }
    return text if "string" in str(type_) else conversions.get(family, _unsupported)


def _for_nested(type_: Any, declared: str, types: TypeTable) -> Convert:
    if pa.types.is_struct(type_):
        inner = field_types.unnest(declared)
        return partial(
            _struct, {one.name: converter(one, inner.get(one.name, ""), types) for one in type_}
        )
    if pa.types.is_map(type_):
        key, item = (converter(one, "", types) for one in (type_.key_field, type_.item_field))
        return lambda value: [(key(name), item(one)) for name, one in _object(value).items()]
    if is_list(type_):
        return partial(_list, converter(type_.value_field, declared.removesuffix("[]"), types))
    return _unsupported


def _unsupported(_: Any) -> None:
    raise Unfit("cannot be converted")


def _object(value: Any) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise Unfit("is not an object")
    return value


def _struct(fields: dict[str, Convert], value: Any) -> dict[str, Any]:
    if unknown := _object(value).keys() - fields.keys():
        raise Unfit(f"has the unknown field {min(unknown)}")
    return {name: convert(value.get(name)) for name, convert in fields.items()}


def _list(convert: Convert, value: Any) -> list[Any]:
    if not isinstance(value, list):
        raise Unfit("is not a list")
    return list(map(convert, value))


def _number(value: Any) -> decimal.Decimal:
    if not isinstance(value, str | int | float) or not _NUMBER.fullmatch(str(value)):
        raise Unfit("is not a finite number")
    return decimal.Decimal(str(value))


def _integer(start: int, stop: int, value: Any) -> int:
    number = value if type(value) is int else _number(value)
    if not start <= number < stop:
        raise Unfit(_OUT_OF_RANGE)
    if number != int(number):
        raise Unfit(_ROUNDED)
    return int(number)


def _decimal(digits: int, scale: int, value: Any) -> decimal.Decimal:
    number = _number(value)
    if number and number.adjusted() >= digits - scale:
        raise Unfit(_OUT_OF_RANGE)
    scaled = _EXACT.quantize(number, decimal.Decimal((0, (1,), -scale)))
    if scaled != number:
        raise Unfit(_ROUNDED)
    return scaled


def _digits(value: Any) -> str:
    if value not in _NOT_FINITE:
        _number(value)
    return str(value)


def _double(value: Any) -> float:
    if isinstance(value, float) or (type(value) is str and value in _NOT_FINITE):
        return float(value)
    number = _number(value)
    nearest = float(number)
    if number not in (decimal.Decimal(repr(nearest)), decimal.Decimal(nearest)):
        raise Unfit(_ROUNDED if math.isfinite(nearest) else _OUT_OF_RANGE)
    return nearest


def _single(value: Any) -> float:
    double = _double(value)
    try:
        single: float = _SINGLE.unpack(_SINGLE.pack(double))[0]
    except OverflowError:
        raise Unfit(_OUT_OF_RANGE) from None
    if math.isfinite(double) and double not in (single, shortest_single(single)):
        raise Unfit(_ROUNDED)
    return single


def _boolean(value: Any) -> bool:
    result = _BOOLEANS.get(str(value).lower()) if isinstance(value, str | int) else None
    if result is None:
        raise Unfit("is neither true nor false")
    return result


def _text(as_json: bool, length: int | None, bytes_max: int | None, value: Any) -> str:  # noqa: FBT001
    try:
        if as_json or not isinstance(value, str | bytes):
            text = lossless_json.dumps_outgoing(value).decode()
        else:
            text = lossless_json.as_base64(value) if isinstance(value, bytes) else str(value)
        size_bytes = len(text.encode())
    except TypeError, UnicodeEncodeError:
        raise Unfit("is not valid Unicode or JSON") from None
    if (length and len(text) > length) or (bytes_max and size_bytes > bytes_max):
        raise Unfit("is too long")
    return text


def _binary(type_: Any, source: Family, bytes_max: int | None, value: Any) -> bytes:
    if isinstance(value, str) and source is Family.BINARY:
        try:
            value = base64.b64decode(value, validate=True)
        except ValueError:
            raise Unfit("is not base64") from None
    elif source is Family.UUID:
        value = _uuid(value)
    if not isinstance(value, bytes):
        raise Unfit("is not binary")
    if pa.types.is_fixed_size_binary(type_) and len(value) != type_.byte_width:
        raise Unfit(f"does not have {type_.byte_width} bytes")
    if bytes_max and len(value) > bytes_max:
        raise Unfit("is too long")
    return value


def _uuid(value: Any) -> bytes:
    try:
        return uuid.UUID(value if isinstance(value, str) else "").bytes
    except ValueError:
        raise Unfit("is not a UUID") from None


def _moment(value: Any) -> tuple[dt.datetime, str]:
    """Return a time in whole seconds, in UTC if it has a zone, and its fractional digits."""
    match = _TIMESTAMP.fullmatch(value) if isinstance(value, str) else None
    day, clock, fraction, zone = match.groups("") if match else ("", "", "", "")
    try:
        moment = dt.datetime.fromisoformat(f"{day}T{clock or '00:00'}{zone}")
        return moment.astimezone(dt.UTC) if zone else moment, fraction.rstrip("0")
    except ValueError, OverflowError:
        raise Unfit("is not an ISO 8601 date or time of the years 1 to 9999") from None


def _date(value: Any) -> dt.date:
    moment, fraction = _moment(value)
    if fraction or moment.tzinfo or moment.time() != dt.time():
        raise Unfit("has a time of day")
    return moment.date()


def _timestamp(type_: Any, digits: int | None, value: Any) -> int:
    moment, fraction = _moment(value)
    if bool(moment.tzinfo) != bool(type_.tz):
        raise Unfit("has a time zone" if moment.tzinfo else NO_ZONE)
    return _ticks(type_, digits, moment.replace(tzinfo=None), fraction)


def _time(type_: Any, digits: int | None, value: Any) -> int:
    match = _TIME.fullmatch(value) if isinstance(value, str) else None
    clock, fraction = match.groups("") if match and ":" in value and value < "24" else ("", "")
    try:
        moment = dt.datetime.combine(_EPOCH, dt.time.fromisoformat(clock))
    except ValueError:
        raise Unfit("is not a time of day without a zone") from None
    return _ticks(type_, digits, moment, fraction.rstrip("0"))


def _ticks(type_: Any, digits: int | None, moment: dt.datetime, fraction: str) -> int:
    stored = UNIT_DIGITS[type_.unit]
    if len(fraction) > (stored if digits is None else min(digits, stored)):
        raise Unfit(_ROUNDED)
    ticks = (moment - _EPOCH) // _SECOND * 10**stored + int(fraction.ljust(stored, "0") or 0)
    return _integer(-(2**63), 2**63, ticks)
