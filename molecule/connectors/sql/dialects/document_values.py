"""Convert the values that database drivers return to their JSON forms.

`docs/connectors/sql.md` lists the forms. Each dialect converts its driver's own classes and
passes the rest to `to_document_value`.

Invariant: a value without a documented form is an error. It is never converted with `str`.
"""

import datetime as dt
import decimal
import ipaddress
import math
import uuid
from typing import Any, Final

from molecule.data.rows import json_nulls
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.exact_number import exact_integer

_WRITTEN_AS_TEXT: Final = (
    uuid.UUID,
    ipaddress.IPv4Address,
    ipaddress.IPv6Address,
    ipaddress.IPv4Network,
    ipaddress.IPv6Network,
)
_MICROSECONDS: Final = 1_000_000


def to_document_value(value: Any) -> Any:
    """Convert a value of one of Python's standard types without losing precision."""
    match value:
        case None | bool() | str() | bytes():
            return value
        case int():
            return exact_integer(value)
        case float():
            # JSON cannot represent NaN or infinity and would store null instead.
            return value if math.isfinite(value) else str(decimal.Decimal(value))
        case decimal.Decimal():
            return format(value, "f")  # Avoids exponents such as 0E-8.
        case dt.date() | dt.time():
            return value.isoformat()
        case dt.timedelta():
            length = value // dt.timedelta(microseconds=1)
            days = int(value / dt.timedelta(days=1))
            return iso_duration(0, days, length - days * 86_400 * _MICROSECONDS)
        case bytearray() | memoryview():
            return bytes(value)
        case list() | tuple():
            return [to_document_value(item) for item in value]
        case dict():
            return {str(name): to_document_value(item) for name, item in value.items()}
    if value is json_nulls.JSON_NULL:
        return None
    if isinstance(value, _WRITTEN_AS_TEXT):
        return str(value)
    raise StepError(
        f"the result contains a value of type {type(value).__name__}, which has no JSON form; "
        "convert that column to text in the statement or in a view",
        error_class=ErrorClass.PERMANENT,
        error_code="statement",
    )


def iso_duration(months: int, days: int, microseconds: int) -> str:
    """Format an interval as an ISO 8601 duration in which each part has its own sign."""
    years, months = _split(months, 12)
    hours, microseconds = _split(microseconds, 3600 * _MICROSECONDS)
    minutes, microseconds = _split(microseconds, 60 * _MICROSECONDS)
    date = "".join(f"{n}{unit}" for n, unit in ((years, "Y"), (months, "M"), (days, "D")) if n)
    time = "".join(f"{n}{unit}" for n, unit in ((hours, "H"), (minutes, "M")) if n)
    if microseconds:
        time += f"{decimal.Decimal(microseconds) / _MICROSECONDS:f}S"
    return f"P{date}T{time}" if time else f"P{date or 'T0S'}"


def _split(total: int, unit: int) -> tuple[int, int]:
    """Divide, rounding towards zero, so that both parts have the sign of `total`."""
    whole, rest = divmod(abs(total), unit)
    return (whole, rest) if total >= 0 else (-whole, -rest)
