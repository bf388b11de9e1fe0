"""Functions of instants: milliseconds since 1970, time zones and offsets.

An instant is a UTC string with milliseconds, as returned by `$now()`, so comparing the strings
compares the instants. Zones use IANA names, and their rules come from the machine's time zone
database.
"""

import re
from contextlib import suppress
from datetime import UTC, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any, Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from molecule.expression.custom_function import function_error, reject_argument
from molecule.expression.dates import date_pictures, picture_writer
from molecule.expression.dates.picture_syntax import UnsupportedPicture, split

ISO_TIME: Final = re.compile(
    r"(\d{4}-\d\d-\d\d)"
    r"(?:[T ]([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9}))?)?(Z|[+-]\d\d:?[0-5]\d)?)?",
    re.ASCII,
)
_ISO_MILLIS: Final = re.compile(
    r"\d{4}(?:-\d\d(?:-\d\d"
    r"(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d(?::?[0-5]\d)?)?)?)?)?",
    re.ASCII,
)
"""Also matches a year or a month alone, and an offset in hours, which databases write."""
_ZONE: Final = re.compile(r"[A-Z][A-Za-z0-9_+-]*(?:/[A-Za-z0-9_+-]+)*")
"""Matches time zone names, except those that mean the machine's local zone or count leap
seconds.
"""
_OFFSET: Final = re.compile(r"([+-]?)([01]?[0-9]|2[0-3])(?::?([0-5][0-9]))?")
_ISO_PICTURE: Final = "[Y0001]-[M01]-[D01]T[H01]:[m01]:[s01].[f001][Z01:01t]"
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_LOCAL_EPOCH: Final = _EPOCH.replace(tzinfo=None)
_MILLISECOND: Final = timedelta(milliseconds=1)
_MINUTE: Final = timedelta(minutes=1)
_MILLIS_LIMIT: Final = 10**15
"""A time after the year 9999. Converting a far larger decimal to an integer would be slow."""


def from_millis(ms: Any, picture: Any = None, offset: Any = None) -> str:
    """Write milliseconds since 1970 in ISO 8601 or with a picture, at an offset such as -0330."""
    if isinstance(ms, bool) or not isinstance(ms, int | Decimal):
        reject_argument("fromMillis", 1, "a number", ms)
    zone = UTC if offset is None else _fixed_zone(offset)
    whole = int(ms) if -_MILLIS_LIMIT < ms < _MILLIS_LIMIT else _MILLIS_LIMIT
    try:
        local = (_EPOCH + whole * _MILLISECOND).astimezone(zone)
    except OverflowError:
        raise function_error("$fromMillis: the time is outside the years 1 to 9999") from None
    if picture is None and zone is UTC:
        return instant_text(local)
    return write("fromMillis", local, _ISO_PICTURE if picture is None else picture)


def to_millis(text: Any, picture: Any = None, *, now_ms: int) -> int | None:
    """Read a time as milliseconds since 1970. It is in UTC unless it has an offset.

    A blank string gives None. If the picture starts below the year, `now_ms` gives the rest.
    """
    if not isinstance(text, str):
        reject_argument("toMillis", 1, "a string", text)
    text = text.strip()
    if picture is None:
        return _iso_millis(text) if text else None
    if not isinstance(picture, str):
        reject_argument("toMillis", 2, "a picture string such as [D01].[M01].[Y0001]", picture)
    try:
        if not text:
            split(picture)
            return None
        parsed = date_pictures.parse(text, picture.strip(), now=_EPOCH + now_ms * _MILLISECOND)
    except ValueError as error:
        raise _picture_error("toMillis", text, picture, error) from None
    return (parsed.local - _LOCAL_EPOCH) // _MILLISECOND - (parsed.offset or 0) * 60_000


def instant(value: Any, zone: Any = None, picture: Any = None) -> str:
    """Convert a time to UTC. `zone` applies if the time has no offset."""
    if picture is not None and not is_empty(value):
        value = _to_iso(value, picture)
    time_zone = None if zone is None else parse_zone("instant", zone)
    return instant_text(parse_instant("instant", value, time_zone))


def local_date(value: Any, zone: Any) -> str:
    """Return the date of an instant in a time zone."""
    return to_local_time("local_date", value, zone).date().isoformat()


def utc_offset(value: Any, zone: Any) -> str:
    """Return the offset of a time zone at an instant, such as +05:30."""
    return f"{to_local_time('utc_offset', value, zone):%:z}"


def format_time(value: Any, picture: Any, zone: Any) -> str:
    """Write an instant as the clocks of a time zone show it."""
    return write("format_time", to_local_time("format_time", value, zone), picture)


def write(name: str, local: datetime, picture: Any) -> str:
    """Write a time with a picture. Raises `ExpressionError` for the function `name`."""
    if not isinstance(picture, str):
        reject_argument(name, 2, "a picture string such as [D01].[M01].[Y0001]", picture)
    try:
        writer = picture_writer.writer(picture)
    except UnsupportedPicture as error:
        raise _picture_error(name, "", picture, error) from None
    if writer.shows_offset:
        if (offset := local.utcoffset()) is None:
            raise function_error(
                f"${name}: {local.isoformat().removesuffix('T00:00:00')} has no UTC offset for "
                "[Z]; pass a time zone as the third argument"
            )
        if offset % _MINUTE:  # Local mean time, before the zone had a standard time.
            raise function_error(
                f"${name}: [Z] cannot show the seconds in the offset of {local.tzinfo} at that "
                "time; use $utc_offset instead"
            )
    return writer.write(local)


def is_empty(value: Any) -> bool:
    """Return whether a value stands for no date."""
    return value is None or (isinstance(value, str) and not value.strip())


def instant_text(moment: datetime) -> str:
    """Format a time in UTC as `$now()` does."""
    return date_pictures.iso_text(moment).replace("+00:00", "Z")


def _iso_millis(text: str) -> int:
    if not _ISO_MILLIS.fullmatch(text):
        expected = "an ISO 8601 time such as 2026-03-29T10:30:00Z (other forms need a picture)"
        reject_argument("toMillis", 1, expected, text)
    try:
        moment = datetime.fromisoformat(text + "0000-01-01"[len(text) :])
    except ValueError:
        reject_argument("toMillis", 1, "a valid date and time", text)
    if " " in text and not moment.tzinfo:  # Databases and files write their local times so.
        raise function_error(f"$toMillis: {text} has no UTC offset; name its zone with $instant")
    return (moment - (_EPOCH if moment.tzinfo else _LOCAL_EPOCH)) // _MILLISECOND


def _fixed_zone(offset: Any) -> timezone:
    if offset == "Z":
        return UTC
    match = _OFFSET.fullmatch(offset) if isinstance(offset, str) else None
    if match is None:
        expected = "an offset such as -0330 (for a time zone's name, use $format_time)"
        reject_argument("fromMillis", 3, expected, offset)
    minutes = int(match[2]) * 60 + int(match[3] or 0)
    return timezone(_MINUTE * (-minutes if match[1] == "-" else minutes))


def _picture_error(name: str, text: str, picture: str, reason: ValueError) -> Exception:
    if isinstance(reason, UnsupportedPicture):
        return function_error(f"${name}: unsupported picture {picture[:60]}: {reason}")
    return function_error(f"${name}: {text[:60]} does not fit the picture {picture[:60]}: {reason}")


def _to_iso(text: Any, picture: Any) -> str:
    if not isinstance(picture, str):
        reject_argument("instant", 3, "a picture string such as [D01].[M01].[Y0001]", picture)
    if not isinstance(text, str):
        reject_argument("instant", 1, "a string", text)
    try:
        return date_pictures.parse(text, picture).iso
    except ValueError as error:
        raise _picture_error("instant", text, picture, error) from None


def to_local_time(name: str, value: Any, zone: Any) -> datetime:
    """Convert an instant to a zone's time. Raises `ExpressionError` for the function `name`."""
    time_zone = parse_zone(name, zone, place=3 if name == "format_time" else 2)
    try:
        return parse_instant(name, value, None).astimezone(time_zone)
    except OverflowError:
        reject_argument(name, 1, "an instant in the years 1 to 9999", value)


def parse_instant(name: str, value: Any, zone: ZoneInfo | None) -> datetime:
    """Parse a time to UTC. `zone` applies if it has no offset."""
    match = ISO_TIME.fullmatch(value) if isinstance(value, str) else None
    if match is None:
        expected = "an ISO 8601 time such as 2026-03-29T10:30:00+02:00"
        if is_empty(value):
            expected += " ($parse_date and $format_date let an empty date pass)"
        reject_argument(name, 1, expected, value)
    try:
        local = datetime.fromisoformat(value)
        if local.tzinfo:
            return local.astimezone(UTC)
        if zone is None:
            advice = (
                "pass a time zone as the second argument"
                if name == "instant"
                else "convert it with $instant and a time zone first"
            )
            raise function_error(f"${name}: {value} has no UTC offset; {advice}")
        moment = local.replace(tzinfo=zone).astimezone(UTC)
        if match[2] is None and moment.astimezone(zone).date() == local.date():
            return _start_of_day(moment, zone)
        if moment.astimezone(zone).replace(tzinfo=None) != local:
            raise function_error(
                f"${name}: {value} does not exist in {zone.key}, because clocks were set "
                "forward at that time"
            )
    except ValueError, OverflowError:
        reject_argument(name, 1, "a valid date and time", value)
    return moment


def _start_of_day(moment: datetime, zone: ZoneInfo) -> datetime:
    """Go back to the day's first instant, in case clocks were set forward across midnight."""
    day = moment.astimezone(zone).date()
    while (
        moment.astimezone(zone).time() != time()
        and (moment - _MINUTE).astimezone(zone).date() == day
    ):
        moment -= _MINUTE
    return moment


def parse_zone(name: str, value: Any, *, place: int = 2) -> ZoneInfo:
    if isinstance(value, str) and _ZONE.fullmatch(value):
        with suppress(ZoneInfoNotFoundError, ValueError, OSError):
            return ZoneInfo(value)
    return reject_argument(name, place, "an IANA time zone such as Europe/Berlin", value)
