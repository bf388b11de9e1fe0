"""The conversions between raw Avro scalars and document values."""

import struct
from contextlib import suppress
from functools import partial
from io import BytesIO
from typing import Any, Final, NamedTuple

from molecule.formats.codecs import scalars, times, varints
from molecule.formats.codecs.avro.types import AvroType
from molecule.formats.codecs.errors import Misfit
from molecule.formats.codecs.scalars import Convert

_UNIT_DIGITS: Final = {"millis": 3, "micros": 6, "nanos": 9}
_YEARS: Final = {
    "millis": "292275055 BC to 292278993",
    "micros": "290308 BC to 294246",
    "nanos": "1678 to 2261",
}
"""The whole years that 64 bits hold in each unit."""
_DURATION: Final = struct.Struct("<III")
_MILLISECOND_NS: Final = 10**6


class Conversions(NamedTuple):
    """The functions from a raw value to a document value, and back."""

    read: Convert
    write: Convert


def conversions_of(type_: AvroType) -> Conversions:
    """Return the conversions of any type that contains no other."""
    if type_.kind == "enum":
        return Conversions(partial(_symbol, type_), partial(_symbol_index, type_))
    if "time" in type_.logical:
        return _time(type_.logical)
    if type_.logical == "decimal":
        read, write = _decimal(type_)
    elif type_.logical == "uuid" and type_.kind == "fixed":
        read, write = _BINARY_UUID
    else:
        read, write = _BY_NAME[type_.logical or type_.kind]
    return Conversions(read, partial(_sized, write, type_.size) if type_.kind == "fixed" else write)


def _sized(write: Convert, size: int, value: Any) -> Any:
    if len(content := write(value)) != size:
        raise Misfit(value, f"exactly {size} bytes")
    return content


def _symbol(enum: AvroType, index: int) -> str:
    if not 0 <= index < len(enum.symbols):
        raise Misfit(index, f"the index of a symbol of {enum.label}")
    return enum.symbols[index]


def _symbol_index(enum: AvroType, value: Any) -> int:
    if value not in enum.symbols:
        raise Misfit(value, f"one of {', '.join(enum.symbols)[:200]}")
    return enum.symbols.index(value)


def _decimal(type_: AvroType) -> Conversions:
    def write(value: Any) -> bytes:
        unscaled = scalars.to_unscaled(value, type_.precision, type_.scale)
        return scalars.twos_complement(unscaled, type_.size)

    return Conversions(partial(scalars.from_scaled_bytes, scale=type_.scale), write)


def _time(logical: str) -> Conversions:
    kind, _, unit = logical.rpartition("-")
    digits, has_zone = _UNIT_DIGITS[unit], kind == "timestamp"
    unit_ns = 10 ** (9 - digits)
    from_ns: Convert = partial(times.from_timestamp_ns, has_zone=has_zone)
    to_ns: Convert = partial(times.to_timestamp_ns, has_zone=has_zone)
    if kind == "time":
        from_ns, to_ns = times.from_time_ns, times.to_time_ns
    else:
        from_ns = partial(times.from_any_year, from_ns, times.DAY_NS)
        to_ns = partial(times.to_any_year, to_ns, times.DAY_NS)

    def write(value: Any) -> Any:
        count, remainder = divmod(to_ns(value), unit_ns)
        if remainder:
            raise Misfit(value, f"at most {digits} fractional digits ({logical})")
        if not -(2**63) <= count < 2**63:
            raise Misfit(value, f"a time in the years {_YEARS[unit]} ({logical})")
        return count

    return Conversions(lambda count: from_ns(count * unit_ns), write)


def _write_date(value: Any) -> int:
    days = times.to_any_year(times.to_days, 1, value)
    if not -(2**31) <= days < 2**31:
        raise Misfit(value, "a date in the years 5877641 BC to 5881579")
    return days


def _read_duration(content: bytes) -> str:
    months, days, milliseconds = _DURATION.unpack(content)
    return times.from_duration(months, days, milliseconds * _MILLISECOND_NS)


def _write_duration(value: Any) -> bytes:
    months, days, time_ns = times.to_duration(value)
    if not time_ns % _MILLISECOND_NS:
        with suppress(struct.error):
            return _DURATION.pack(months, days, time_ns // _MILLISECOND_NS)
    raise Misfit(value, "a duration whose months, days and milliseconds are from 0 to 4294967295")


def _read_big_decimal(content: bytes) -> int | float | str:
    read = BytesIO(content).read
    return scalars.from_scaled_bytes(read(varints.read_signed(read)), varints.read_signed(read))


def _write_big_decimal(value: Any) -> bytes:
    digits, scale = scalars.to_scaled_bytes(value)
    return varints.encode_signed(len(digits)) + digits + varints.encode_signed(scale)


def _write_null(value: Any) -> None:
    if value is not None:
        raise Misfit(value, "null")


_BINARY_UUID: Final = Conversions(
    lambda content: "-".join(part.hex() for part in struct.unpack("4s2s2s2s6s", content)),
    lambda value: bytes.fromhex(scalars.to_uuid(value).replace("-", "")),
)
_BY_NAME: Final = {
    "null": Conversions(lambda _: None, _write_null),
    "boolean": Conversions(scalars.unchanged, scalars.to_boolean),
    "int": Conversions(scalars.unchanged, scalars.integer_converter(32)),
    "long": Conversions(scalars.unchanged, scalars.integer_converter(64)),
    "float": Conversions(scalars.from_single, scalars.to_single),
    "double": Conversions(scalars.from_double, scalars.to_double),
    "bytes": Conversions(scalars.from_bytes, scalars.to_bytes),
    "fixed": Conversions(scalars.from_bytes, scalars.to_bytes),
    "string": Conversions(scalars.from_utf8, lambda value: scalars.to_text(value).encode()),
    "uuid": Conversions(scalars.from_utf8, lambda value: scalars.to_uuid(value).encode()),
    "date": Conversions(partial(times.from_any_year, times.from_days, 1), _write_date),
    "duration": Conversions(_read_duration, _write_duration),
    "big-decimal": Conversions(_read_big_decimal, _write_big_decimal),
}
