"""The Protobuf scalars, and the standard messages that a document holds as one value."""

import re
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from google.protobuf.descriptor import FieldDescriptor

from molecule.formats.codecs import scalars, times
from molecule.formats.codecs.containers import convert_items, convert_values, to_list, to_object
from molecule.formats.codecs.errors import Misfit
from molecule.formats.codecs.scalars import Convert
from molecule.formats.codecs.times import SECOND_NS
from molecule.model.types.exact_number import SAFE_INTEGER_MAX, ExactNumber

Fill = Callable[[Any, Any], None]
"""Writes a document value (the second argument) into an empty message."""
_PARTIAL_DATE: Final = re.compile(r"0000-(0\d|1[0-2])-([0-2]\d|3[01])|\d{4}-(0\d|1[0-2])-00")
_DURATION_S_MAX: Final = 315_576_000_000


class Scalar(NamedTuple):
    """A scalar's declared type, and the functions to and from a document value."""

    declared: str
    read: Convert
    write: Convert


class WellKnown(NamedTuple):
    """A message's declared type, and the functions to and from a document value."""

    declared: str
    read: Convert
    fill: Fill


def _integer(declared: str, bits: int, *, is_signed: bool) -> Scalar:
    return Scalar(declared, scalars.unchanged, scalars.integer_converter(bits, is_signed=is_signed))


def _read_text(value: str | bytes) -> str:
    # The library returns bytes for a proto2 string that is not UTF-8.
    return value if isinstance(value, str) else scalars.from_utf8(value)


BYTES: Final = Scalar("bytea", scalars.from_bytes, scalars.to_bytes)
SCALARS: Final = {
    FieldDescriptor.CPPTYPE_BOOL: Scalar("boolean", scalars.unchanged, scalars.to_boolean),
    FieldDescriptor.CPPTYPE_INT32: _integer("integer", 32, is_signed=True),
    FieldDescriptor.CPPTYPE_INT64: _integer("bigint", 64, is_signed=True),
    FieldDescriptor.CPPTYPE_UINT32: _integer("bigint", 32, is_signed=False),
    FieldDescriptor.CPPTYPE_UINT64: _integer("ubigint", 64, is_signed=False),
    FieldDescriptor.CPPTYPE_FLOAT: Scalar("real", scalars.from_single, scalars.to_single),
    FieldDescriptor.CPPTYPE_DOUBLE: Scalar(
        "double precision", scalars.from_double, scalars.to_double
    ),
    FieldDescriptor.CPPTYPE_STRING: Scalar("text", _read_text, scalars.to_text),
}


def _wrapper(scalar: Scalar) -> WellKnown:
    def fill(message: Any, value: Any) -> None:
        message.value = scalar.write(value)

    return WellKnown(scalar.declared, lambda message: scalar.read(message.value), fill)


def _read_timestamp(message: Any) -> str:
    return times.from_timestamp_ns(message.seconds * SECOND_NS + message.nanos, has_zone=True)


def _fill_timestamp(message: Any, value: Any) -> None:
    message.seconds, message.nanos = divmod(times.to_timestamp_ns(value, has_zone=True), SECOND_NS)


def _read_duration(message: Any) -> str:
    return times.from_duration(0, 0, message.seconds * SECOND_NS + message.nanos)


def _fill_duration(message: Any, value: Any) -> None:
    months, days, time_ns = times.to_duration(value)
    total_ns = days * 86_400 * SECOND_NS + time_ns
    seconds, nanos = divmod(abs(total_ns), SECOND_NS)
    if months or seconds > _DURATION_S_MAX:
        raise Misfit(value, "a duration in days or smaller units, of at most 10,000 years")
    message.seconds, message.nanos = (-seconds, -nanos) if total_ns < 0 else (seconds, nanos)


def _fill_date(message: Any, value: Any) -> None:
    is_partial = isinstance(value, str) and _PARTIAL_DATE.fullmatch(value)
    text = value if is_partial else times.from_days(times.to_days(value))
    message.year, message.month, message.day = map(int, text.split("-"))


def _read_time(message: Any) -> str:
    seconds = message.hours * 3600 + message.minutes * 60 + message.seconds
    return times.from_time_ns(seconds * SECOND_NS + message.nanos)


def _fill_time(message: Any, value: Any) -> None:
    seconds, message.nanos = divmod(times.to_time_ns(value), SECOND_NS)
    minutes, message.seconds = divmod(seconds, 60)
    message.hours, message.minutes = divmod(minutes, 60)


def _decimal_text(value: Any) -> str:
    return format(scalars.to_decimal(value), "f")


def _fill_scaled(message: Any, value: Any) -> None:
    message.value, message.scale = scalars.to_scaled_bytes(value)


def _read_struct(message: Any) -> dict[str, Any]:
    return {key: _read_value(message.fields[key]) for key in sorted(message.fields)}


def _read_list(message: Any) -> list[Any]:
    return list(map(_read_value, message.values))


def _read_value(message: Any) -> Any:
    match kind := message.WhichOneof("kind"):
        case "struct_value":
            return _read_struct(message.struct_value)
        case "list_value":
            return _read_list(message.list_value)
        case "number_value":
            number = message.number_value
            is_whole = number.is_integer() and abs(number) <= SAFE_INTEGER_MAX
            return int(number) if is_whole else scalars.from_double(number)
        case "string_value" | "bool_value":
            return getattr(message, kind)
    return None


def _fill_struct(message: Any, value: Any) -> None:
    message.SetInParent()
    pairs = {key: (message.fields[key], item) for key, item in to_object(value).items()}
    convert_values(lambda pair: _fill_value(*pair), pairs)


def _fill_list(message: Any, value: Any) -> None:
    message.SetInParent()
    convert_items(lambda item: _fill_value(message.values.add(), item), to_list(value))


def _fill_value(message: Any, value: Any) -> None:
    match value:
        case None:
            message.null_value = 0
        case bool():
            message.bool_value = value
        case int() | float() | ExactNumber():
            message.number_value = scalars.to_double(value)
        case dict():
            _fill_struct(message.struct_value, value)
        case list():
            _fill_list(message.list_value, value)
        case _:
            message.string_value = scalars.to_text(value)


WELL_KNOWN: Final = {
    **{
        f"google.protobuf.{name}Value": _wrapper(
            SCALARS[getattr(FieldDescriptor, f"CPPTYPE_{name.upper()}")]
        )
        for name in ("Bool", "Int32", "Int64", "UInt32", "UInt64", "Float", "Double", "String")
    },
    "google.protobuf.BytesValue": _wrapper(BYTES),
    "google.protobuf.Timestamp": WellKnown("timestamptz", _read_timestamp, _fill_timestamp),
    "google.protobuf.Duration": WellKnown("interval", _read_duration, _fill_duration),
    "google.protobuf.Struct": WellKnown("jsonb", _read_struct, _fill_struct),
    "google.protobuf.ListValue": WellKnown("jsonb", _read_list, _fill_list),
    "google.protobuf.Value": WellKnown("jsonb", _read_value, _fill_value),
    "google.type.Date": WellKnown(
        "date", lambda date: f"{date.year:04}-{date.month:02}-{date.day:02}", _fill_date
    ),
    "google.type.TimeOfDay": WellKnown("time", _read_time, _fill_time),
    "google.type.Decimal": _wrapper(
        Scalar(
            "numeric",
            lambda text: scalars.from_decimal(scalars.to_decimal(text or 0)),
            _decimal_text,
        )
    ),
    "confluent.type.Decimal": WellKnown(
        "numeric",
        lambda number: scalars.from_scaled_bytes(number.value, number.scale),
        _fill_scaled,
    ),
}
