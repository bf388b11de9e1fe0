"""Convert single values to a declared type.

A converter raises `ValueError` with the expectation. Numbers become JSON numbers, dates and times
ISO 8601 strings, and bytes base64 strings.

Invariant: no converter rounds or truncates, except as `long_fractions` allows.
"""

import base64
import datetime as dt
import math
import re
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import cache, lru_cache
from typing import Any, Final

from molecule.model.types import field_types
from molecule.model.types.exact_number import FLOATS, ExactNumber, exact_fraction, exact_integer
from molecule.model.types.field_types import Family
from molecule.model.types.long_fractions import as_float, shortened

Converter = Callable[[Any], Any]

EXPECTED: Final = {
    Family.TEXT: "text",
    Family.BOOLEAN: "true or false",
    Family.INTEGER: "a whole number",
    Family.DECIMAL: "a number",
    Family.FLOAT: "a number",
    Family.BINARY: "binary data in base64",
    Family.DATE: "a date such as 2025-12-31",
    Family.TIME: "a time such as 13:45:00",
    Family.TIME_WITH_ZONE: "a time with a zone, such as 13:45:00Z",
    Family.TIMESTAMP: "a date and time without a zone, such as 2025-12-31T13:45:00",
    Family.TIMESTAMP_WITH_ZONE: "a date and time with a zone, such as 2025-12-31T13:45:00Z",
    Family.INTERVAL: "a duration",
    Family.UUID: "a UUID",
}
_NUMBER: Final = re.compile(
    r"[-+]?(\d{1,400}(\.\d{0,400})?|\.\d{1,400})([eE][-+]?\d{1,3})?", re.ASCII
)
_SHORT_FRACTION: Final = re.compile(r"-?(?!0+\.0000)\d{1,9}\.\d{0,5}[1-9]", re.ASCII)
"""A fraction that a plain float writes with the same digits."""
_PADDED_FRACTION: Final = re.compile(r"-?(?:0|[1-9]\d{0,8})\.\d{1,6}", re.ASCII)
_SHORT_INTEGER_DIGITS: Final = 18
_DATE: Final = r"(?P<date>\d{4}-\d\d-\d\d)"
_TIME: Final = r"(?P<time>([01]\d|2[0-3]):[0-5]\d)(?P<seconds>:[0-5]\d(\.\d{1,12})?)?"
_ZONE: Final = r"(?P<zone>[Zz]|[-+]([01]\d|2[0-3])(:?[0-5]\d)?)"
_TEMPORAL: Final = {
    Family.DATE: rf"{_DATE}([T ]00:00:00(\.0+)?)?",
    Family.TIME: _TIME,
    Family.TIME_WITH_ZONE: _TIME + _ZONE,
    Family.TIMESTAMP: f"{_DATE}([Tt ]{_TIME})?",
    Family.TIMESTAMP_WITH_ZONE: f"{_DATE}[Tt ]{_TIME}{_ZONE}",
}
_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_BOOLEANS: Final = {"true": True, "1": True, "false": False, "0": False}
_CACHED_LENGTH_MAX: Final = len("2025-12-31")
_NOT_FINITE: Final = ("NaN", "Infinity", "-Infinity")
KEEPS_EMPTY: Final = (Family.TEXT, Family.BINARY, Family.JSON, Family.UNKNOWN)
"""In every other family, an empty string is null."""


def converter(declared: str) -> Converter:
    """Return the function that converts a value other than null to a declared type."""
    family, size, scale = field_types.parse(declared)
    if family in _TEMPORAL:
        return _temporal(family)
    if family is Family.DECIMAL and size is not None:
        return _sized_decimal(size, scale)
    return _CONVERTERS.get(family, _single)


@lru_cache(maxsize=256)
def cell_converter(declared: str) -> Converter:
    """Return a `converter` that also takes nulls, and checks the length of a `varchar`."""
    convert, (family, size, _) = converter(declared), field_types.parse(declared)
    keeps_empty, length = family in KEEPS_EMPTY, size if family is Family.TEXT else None

    def convert_cell(value: Any) -> Any:
        if value is None or (value == "" and not keeps_empty):
            return None
        value = convert(value)
        if length is not None and len(value) > length:
            raise ValueError(f"at most {length} character{'s' * (length != 1)}")
        return value

    return convert_cell


def _single(value: Any) -> Any:
    if isinstance(value, dict | list):
        raise ValueError("a single value")  # noqa: TRY004 - invalid data, not a programming error
    return value


def _text(value: Any) -> str:
    if type(value) is str:
        return value
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str | int):
        return str(value)
    return format(to_decimal(value, Family.TEXT), "f").removesuffix(".0")


def _boolean(value: Any) -> bool:
    result = _BOOLEANS.get(str(value).strip().lower()) if isinstance(value, str | int) else None
    if result is None:
        raise ValueError(EXPECTED[Family.BOOLEAN])
    return result


def to_decimal(value: Any, family: Family = Family.DECIMAL) -> Decimal:
    """Return a number or numeric string exactly, or raise the expectation of `family`."""
    if type(value) is int or (type(value) in FLOATS and math.isfinite(value)):
        return Decimal(repr(value))
    if isinstance(value, str) and _NUMBER.fullmatch(value.strip()):
        return Decimal(value)
    raise ValueError(EXPECTED[family])


def _integer(value: Any) -> int | ExactNumber:
    if type(value) is int:
        return value
    is_short = type(value) is str and len(value) <= _SHORT_INTEGER_DIGITS
    if is_short and value.isascii() and value.isdigit():
        return int(value)
    number = to_decimal(value, Family.INTEGER)
    if number != int(number):
        raise ValueError(EXPECTED[Family.INTEGER])
    return exact_integer(int(number))


def _number(value: Any) -> int | float | ExactNumber:
    if type(value) is str and _SHORT_FRACTION.fullmatch(value):
        return float(value)
    if type(value) is str and _PADDED_FRACTION.fullmatch(value):
        return exact_fraction(value)
    if type(value) is int or (type(value) in FLOATS and math.isfinite(value)):
        number: float = value
        return number
    digits = format(to_decimal(value), "f")
    return exact_fraction(digits) if "." in digits else exact_integer(digits)


def _float(value: Any) -> Any:
    return value if value in _NOT_FINITE else _number(as_float(value))


def _sized_decimal(size: int, scale: int) -> Converter:
    def convert(value: Any) -> Any:
        number = _number(shortened(value, scale))
        digits = str(number)
        if "e" in digits:
            digits = format(Decimal(digits), "f")
        whole, _, fraction = digits.partition(".")
        if len(fraction.rstrip("0")) > scale:
            places = f"a number with at most {scale} decimal places"
            raise ValueError(places if scale else EXPECTED[Family.INTEGER])
        if len(whole.lstrip("-0")) > size - scale:
            raise ValueError(f"a number with at most {size - scale} digits before the point")
        if len(fraction) > scale and isinstance(number, float):
            return exact_fraction(f"{whole}.{fraction[: max(scale, 1)]}")
        return number

    return convert


@cache
def _temporal(family: Family) -> Converter:
    form, expected = re.compile(_TEMPORAL[family], re.ASCII), EXPECTED[family]

    def convert(value: Any) -> str:
        is_short = type(value) is str and len(value) <= _CACHED_LENGTH_MAX
        return cached(value) if is_short else parse(value)

    def parse(value: Any) -> str:
        match = form.fullmatch(value.strip()) if isinstance(value, str) else None
        if match is None:
            raise ValueError(expected)
        parts = match.groupdict("")
        if date := parts.get("date", ""):
            try:
                dt.date.fromisoformat(date)
            except ValueError:
                raise ValueError(expected) from None
        if family is Family.DATE:
            return date
        zone = parts.get("zone", "").upper()
        if len(zone) > 1:
            zone = f"{zone[:3]}:{zone[3:].lstrip(':') or '00'}"
        time = f"{parts['time'] or '00:00'}{parts['seconds'] or ':00'}{zone}"
        return f"{date}T{time}" if date else time

    cached = lru_cache(maxsize=1024)(parse)  # The rows of a file share few dates.
    return convert


def _uuid(value: Any) -> str:
    if not isinstance(value, str) or not _UUID.fullmatch(value):
        raise ValueError(EXPECTED[Family.UUID])
    return value.lower()


def _binary(value: Any) -> str:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    try:
        text = "".join(value.split())
        base64.b64decode(text, validate=True)
    except AttributeError, ValueError:
        raise ValueError(EXPECTED[Family.BINARY]) from None
    return text


_CONVERTERS: Final[Mapping[Family, Converter]] = {
    Family.TEXT: _text,
    Family.BOOLEAN: _boolean,
    Family.INTEGER: _integer,
    Family.DECIMAL: _number,
    Family.FLOAT: _float,
    Family.BINARY: _binary,
    Family.UUID: _uuid,
    Family.JSON: lambda value: value,
}
