"""Convert single values to a declared type, and check their constraints.

A converter raises `ValueError` with the expectation. Numbers become JSON numbers, dates and times
ISO 8601 strings, and bytes base64 strings.

Invariant: no converter rounds or truncates.
"""

import base64
import datetime as dt
import math
import operator
import re
from collections.abc import Callable, Iterator, Mapping
from decimal import Decimal
from functools import cache, lru_cache
from typing import Any, Final

from molecule.data.types import field_types
from molecule.data.types.exact_number import ExactNumber, exact_fraction, exact_integer
from molecule.data.types.field_types import Family
from molecule.data.types.shapes import Kind, Shape
from molecule.formats.schemas.mismatch import show

Converter = Callable[[Any], Any]
Check = tuple[Callable[[Any], bool], str]

NUMERIC: Final = (Family.INTEGER, Family.DECIMAL, Family.FLOAT)
BOUNDS: Final = {
    "minimum": (operator.ge, "at least"),
    "maximum": (operator.le, "at most"),
    "exclusive_minimum": (operator.gt, "more than"),
    "exclusive_maximum": (operator.lt, "less than"),
}
LENGTHS: Final = {
    "min_length": (operator.ge, "at least", "character"),
    "max_length": (operator.le, "at most", "character"),
    "min_items": (operator.ge, "at least", "item"),
    "max_items": (operator.le, "at most", "item"),
}
_EXPECTED: Final = {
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
_SHORT_FRACTION: Final = re.compile(r"-?\d{1,9}\.\d{1,6}", re.ASCII)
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
_FINAL_ZONE: Final = re.compile(r"(Z|[-+][01][0-9]:[0-5][0-9])\s*$")
_ZONED: Final = {
    Family.DATE: Family.TEXT,
    Family.TIME: Family.TIME_WITH_ZONE,
    Family.TIMESTAMP: Family.TIMESTAMP_WITH_ZONE,
}
_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_BOOLEANS: Final = {"true": True, "1": True, "false": False, "0": False}
_CACHED_LENGTH_MAX: Final = len("2025-12-31")
_NOT_FINITE: Final = ("NaN", "Infinity", "-Infinity")
_CHOICES_SHOWN: Final = 10


def expectation(shape: Shape) -> str:
    """Return the words for a value of this shape, such as "a whole number"."""
    if shape.kind is Kind.SCALAR:
        return _EXPECTED.get(shape.family, "a single value")
    return {Kind.OBJECT: "an object", Kind.LIST: "a list"}.get(shape.kind, "a value")


def converter(declared: str) -> Converter:
    """Return the function that converts a value other than null to a declared type."""
    family, size, scale = field_types.parse(declared)
    if family in _TEMPORAL:
        return _temporal(family)
    if family is Family.DECIMAL and size is not None:
        return _sized_decimal(size, scale)
    return _CONVERTERS.get(family, _single)


def has_optional_zone(shape: Shape) -> bool:
    """Return whether a date or time may have a zone or lack one, as in XML Schema."""
    xml = shape.annotations.get("xml")
    return isinstance(xml, dict) and bool(xml.get("optional_zone")) and shape.family in _ZONED


def with_optional_zone(family: Family) -> Converter:
    """Return a converter that keeps the zone of a value that has one."""
    local = _temporal(family)

    def convert(value: Any) -> Any:
        zone = _FINAL_ZONE.search(value) if isinstance(value, str) else None
        return local(value[: zone.start()]) + zone[1] if zone else local(value)

    return convert


def zoned_type(family: Family, values: list[str | None]) -> str:
    """Return the type of values with optional zones, which is text if no other holds them all."""
    zoned = {bool(_FINAL_ZONE.search(value)) for value in values if value}
    return str(Family.TEXT if len(zoned) > 1 else _ZONED[family] if True in zoned else family)


def constraints_of(shape: Shape) -> Mapping[str, Any]:
    """Return a shape's constraints, including the length in a type such as `varchar(20)`."""
    family, size, _ = field_types.parse(shape.type)
    if family is Family.TEXT and size is not None:
        return {"max_length": size, **shape.constraints}
    return shape.constraints


def checks(shape: Shape) -> Iterator[Check]:
    """Yield a test and an expectation for each constraint on a converted value."""
    for name, limit in constraints_of(shape).items():
        if name in LENGTHS:
            yield _length_check(name, limit)
        elif name in BOUNDS:
            yield _bound_check(name, limit, shape.family)
        elif name == "pattern":
            yield pattern_check(limit)
        elif name == "enum":
            choices = [choice for choice in limit if choice is not None]
            if shape.kind is Kind.SCALAR:
                choices = list(map(converter(shape.type), choices))
            shown = ", ".join(map(show, choices[:_CHOICES_SHOWN]))
            yield choices.__contains__, f"one of {shown}{', ...' * (len(choices) > _CHOICES_SHOWN)}"


def _length_check(name: str, limit: int) -> Check:
    compare, words, unit = LENGTHS[name]
    return (
        lambda value: not isinstance(value, str | list) or compare(len(value), limit),
        f"{words} {limit} {unit}{'' if limit == 1 else 's'}",
    )


def _bound_check(name: str, limit: Any, family: Family) -> Check:
    compare, words = BOUNDS[name]
    key: Converter = _decimal
    bound = limit
    if family in _TEMPORAL:
        has_date = _TEMPORAL[family].startswith(_DATE)
        key = dt.datetime.fromisoformat if has_date else dt.time.fromisoformat
        bound = _temporal(family)(limit)
    bound = key(bound)
    return lambda value: compare(key(value), bound), f"{words} {limit}"


def pattern_check(pattern: str) -> Check:
    """Return the test and the expectation of a `pattern` constraint."""
    # Unlike `re`, this engine runs in linear time.
    from jsonschema_rs import RegexOptions, validator_for

    try:
        validator = validator_for({"pattern": pattern}, pattern_options=RegexOptions())
    except ValueError:
        raise ValueError("a regular expression without look-around or backreferences") from None
    return (
        lambda value: type(value) is not str or validator.is_valid(value),
        f"text that matches {pattern}",
    )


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
    return format(_decimal(value, Family.TEXT), "f").removesuffix(".0")


def _boolean(value: Any) -> bool:
    result = _BOOLEANS.get(str(value).strip().lower()) if isinstance(value, str | int) else None
    if result is None:
        raise ValueError(_EXPECTED[Family.BOOLEAN])
    return result


def _decimal(value: Any, family: Family = Family.DECIMAL) -> Decimal:
    if type(value) is int or (type(value) is float and math.isfinite(value)):
        return Decimal(repr(value))
    if isinstance(value, str) and _NUMBER.fullmatch(value.strip()):
        return Decimal(value)
    raise ValueError(_EXPECTED[family])


def _integer(value: Any) -> int | ExactNumber:
    if type(value) is int:
        return value
    is_short = type(value) is str and len(value) <= _SHORT_INTEGER_DIGITS
    if is_short and value.isascii() and value.isdigit():
        return int(value)
    number = _decimal(value, Family.INTEGER)
    if number != int(number):
        raise ValueError(_EXPECTED[Family.INTEGER])
    return exact_integer(int(number))


def _number(value: Any) -> int | float | ExactNumber:
    if type(value) is str and _SHORT_FRACTION.fullmatch(value):
        return float(value)
    if type(value) is int or (type(value) is float and math.isfinite(value)):
        return value
    digits = format(_decimal(value), "f")
    return exact_fraction(digits) if "." in digits else exact_integer(digits)


def _float(value: Any) -> Any:
    return value if value in _NOT_FINITE else _number(value)


def _sized_decimal(size: int, scale: int) -> Converter:
    def convert(value: Any) -> Any:
        number = _number(value)
        digits = str(number)
        if "e" in digits:
            digits = format(Decimal(digits), "f")
        whole, _, fraction = digits.partition(".")
        if len(fraction.rstrip("0")) > scale:
            places = f"a number with at most {scale} decimal places"
            raise ValueError(places if scale else _EXPECTED[Family.INTEGER])
        if len(whole.lstrip("-0")) > size - scale:
            raise ValueError(f"a number with at most {size - scale} digits before the point")
        return number

    return convert


@cache
def _temporal(family: Family) -> Converter:
    form, expected = re.compile(_TEMPORAL[family], re.ASCII), _EXPECTED[family]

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
        raise ValueError(_EXPECTED[Family.UUID])
    return value.lower()


def _binary(value: Any) -> str:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    try:
        text = "".join(value.split())
        base64.b64decode(text, validate=True)
    except (AttributeError, ValueError):
        raise ValueError(_EXPECTED[Family.BINARY]) from None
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
