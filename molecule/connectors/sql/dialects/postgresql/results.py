"""Convert PostgreSQL's results to their JSON forms.

The driver's own decoders lose data: they turn a month into 30 days and `infinity` into the year
9999, and they fail on dates outside Python's range. `install_decoders` replaces them. The
replacements use the binary format, which also works inside arrays, ranges and composite values.
"""

import datetime as dt
import re
import struct
from collections.abc import Callable, Mapping
from functools import cache, lru_cache
from typing import Any, Final

from molecule.connectors.sql.dialects.document_values import (
    iso_duration,
    to_document_value,
)
from molecule.connectors.sql.dialects.postgresql.values import quoted
from molecule.model.types.exact_number import shortest_single

_EPOCH: Final = dt.date(2000, 1, 1)
_DAYS_IN_400_YEARS: Final = 146_097
_DAY_US: Final = 86_400_000_000
_INFINITE_DATES: Final = {2**31 - 1: "infinity", -(2**31): "-infinity"}
_INFINITE_TIMESTAMPS: Final = {2**63 - 1: "infinity", -(2**63): "-infinity"}
_SECONDS: Final = tuple(f":{second:02}" for second in range(60))
_PLAIN_BOUND: Final = re.compile(r"[\w.:+-]+")


async def install_decoders(connection: Any) -> None:
    """Make an `asyncpg` connection return dates, times and 32-bit floats in their JSON forms."""
    for name, (layout, convert) in _DECODERS.items():
        await connection.set_type_codec(
            name,
            schema="pg_catalog",
            format="binary",
            encoder=bytes,  # Unused, because parameters are sent as strings.
            decoder=_decoder(struct.Struct(layout), convert),
        )


def document_value(value: Any) -> Any:
    """Convert a value that `asyncpg` returned."""
    if value is None or isinstance(value, str | int | float):
        return to_document_value(value)
    import asyncpg

    match value:
        case asyncpg.Record() | dict():
            return {name: document_value(item) for name, item in value.items()}
        case list() | tuple():
            return [document_value(item) for item in value]
        case asyncpg.Range():
            return _range_text(value)
        case asyncpg.BitString():
            return value.as_string().replace(" ", "")
        case asyncpg.Path():  # Includes polygons, which are closed paths.
            points = ",".join(f"({point.x},{point.y})" for point in value.points)
            return f"({points})" if value.is_closed else f"[{points}]"
    return to_document_value(value)


def _range_text(value: Any) -> str:
    if value.isempty:
        return "empty"
    start, end = "[" if value.lower_inc else "(", "]" if value.upper_inc else ")"
    return f"{start}{_bound_text(value.lower)},{_bound_text(value.upper)}{end}"


def _bound_text(bound: Any) -> str:
    if bound is None:
        return ""
    text = str(document_value(bound))
    return text if _PLAIN_BOUND.fullmatch(text) else quoted(text)


def _decoder(layout: struct.Struct, convert: Callable[..., Any]) -> Callable[[bytes], Any]:
    return lambda data: convert(*layout.unpack(data))


@lru_cache(maxsize=8_192)
def _date(days: int) -> str:
    """Format a day of any year. The calendar repeats every 400 years."""
    if days in _INFINITE_DATES:
        return _INFINITE_DATES[days]
    cycles, days = divmod(days, _DAYS_IN_400_YEARS)
    date = _EPOCH + dt.timedelta(days)
    year = date.year + 400 * cycles
    year, era = (year, "") if year > 0 else (1 - year, " BC")
    return f"{year:04}-{date.month:02}-{date.day:02}{era}"


def _time(microseconds: int) -> str:
    seconds, fraction = divmod(microseconds, 1_000_000)
    text = _hours_and_minutes(seconds // 60) + _SECONDS[seconds % 60]
    return f"{text}.{fraction:06}" if fraction else text


@cache
def _hours_and_minutes(minutes: int) -> str:
    return f"{minutes // 60:02}:{minutes % 60:02}"


def _zoned_time(microseconds: int, seconds_west: int) -> str:
    offset = _time(abs(seconds_west) * 1_000_000).removesuffix(":00")
    return f"{_time(microseconds)}{'-' if seconds_west > 0 else '+'}{offset}"


def _timestamp(microseconds: int, zone: str = "") -> str:
    if microseconds in _INFINITE_TIMESTAMPS:
        return _INFINITE_TIMESTAMPS[microseconds]
    days, microseconds = divmod(microseconds, _DAY_US)
    day, space, era = _date(days).partition(" ")
    return f"{day}T{_time(microseconds)}{zone}{space}{era}"


def _interval(microseconds: int, days: int, months: int) -> str:
    if days in _INFINITE_DATES and microseconds in _INFINITE_TIMESTAMPS:
        return _INFINITE_DATES[days]
    return iso_duration(months, days, microseconds)


_DECODERS: Final[Mapping[str, tuple[str, Callable[..., Any]]]] = {
    "date": ("!i", _date),
    "time": ("!q", _time),
    "timetz": ("!qi", _zoned_time),
    "timestamp": ("!q", _timestamp),
    "timestamptz": ("!q", lambda microseconds: _timestamp(microseconds, "+00:00")),
    "interval": ("!qii", _interval),
    "float4": ("!f", shortest_single),
}
