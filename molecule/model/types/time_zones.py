"""Give a local time the offset that it needs to enter a column with a time zone."""

import re
from datetime import UTC, datetime
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from molecule.model.errors import InvalidConfig

_LOCAL: Final = re.compile(
    r"(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d(?::\d\d)?)([.,]\d+)?)?|(\d{8})(?:T(\d{4}|\d{6}))?",
    re.ASCII,
)
_CALENDAR_WORDS: Final = re.compile(
    r"(?<![a-z])(?:(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec|mon|tue|wed|thu|fri|sat|sun)"
    r"[a-z]*|[ap]m|ad|bc|at|on)(?![a-z])",
    re.IGNORECASE,
)
_ZONE: Final = re.compile(
    r"[a-su-z]|(?::\d\d?|[T ]\d{4,6}|\d{12})(?:[.,]\d*)?\s*[+-]\d|\+\d|\s-\d[\d:]*\s*$",
    re.IGNORECASE,
)
_ZONE_NAME: Final = re.compile(r"[A-Z][\w+-]*(?:/[\w+-]+)*", re.ASCII)
"""Leaves out the names that mean the machine's own zone, or count leap seconds."""
_YEAR_ZERO: Final = "0000"


def read_zone(name: str | None) -> ZoneInfo | None:
    """Return the zone of a `time_zone` setting, if it is set. Raises `InvalidConfig`."""
    if name is None:
        return None
    try:
        if _ZONE_NAME.fullmatch(name):
            return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        pass
    raise InvalidConfig(f"time_zone: {name!r} is not an IANA time zone such as Europe/Berlin")


def lacks_zone(text: str) -> bool:
    """Return whether a date or time, in any spelling, has neither an offset nor a zone's name.

    Words such as `infinity`, and MySQL's zero date, need none.
    """
    if _LOCAL.fullmatch(text):
        return not text.startswith(_YEAR_ZERO)
    return any(map(str.isdigit, text)) and not _ZONE.search(_CALENDAR_WORDS.sub(" ", text))


def with_offset(text: str, zone: ZoneInfo) -> str | None:
    """Return an ISO 8601 date or local time with its offset, or None for any other string.

    A date stands for its start, and a time that occurs twice for the first one. Raises `ValueError`
    for a time that does not exist.
    """
    if (match := _LOCAL.fullmatch(text.strip())) is None:
        return None
    day, clock, fraction = match[1] or match[4], match[2] or match[5], match[3] or ""
    try:
        local = datetime.fromisoformat(f"{day}T{clock or '00:00'}").replace(tzinfo=zone)
        instant = local.astimezone(UTC)
    except ValueError, OverflowError:
        raise ValueError("is not a valid date and time") from None
    if clock and instant.astimezone(zone) != local:
        raise ValueError(f"does not exist in {zone.key}, because clocks were set forward")
    return f"{instant.replace(tzinfo=None).isoformat()}{fraction.replace(',', '.')}+00:00"
