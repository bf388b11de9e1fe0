"""Time zone functions: `$instant`, `$local_date`, `$utc_offset` and `$format_time`.

An instant is a UTC string with milliseconds, as returned by `$now()`, so comparing the strings
compares the instants. Zones use IANA names, and their rules come from the machine's time zone
database.
"""

import re
from contextlib import suppress
from datetime import UTC, datetime, time, timedelta
from typing import Any, Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from molecule.expression import date_pictures
from molecule.expression.custom_function import Function, function_error, reject_argument
from molecule.expression.engine import ExpressionError

_ISO_TIME: Final = re.compile(
    r"(\d{4}-\d\d-\d\d)"
    r"(?:[T ]([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,9}))?)?(Z|[+-]\d\d:?\d\d)?)?",
    re.ASCII,
)
_ZONE: Final = re.compile(r"[A-Z][A-Za-z0-9_+-]*(?:/[A-Za-z0-9_+-]+)*")
"""Matches time zone names, except those that mean the machine's local zone or count leap
seconds.
"""
_FORMAT_TIME: Final = """
function($at, $picture, $zone) {(
  $_place := $_placed($at, $picture, $zone);
  $fromMillis($_place.ms, $picture, $_place.offset)
)}
"""
_TO_MILLIS: Final = """
function($text, $picture)<s-s?:n> {(
  $_ms := $_toMillis($text, $picture);
  $exists($_ms) and $exists($picture) ? $_fits($text, $picture);
  $_ms
)}
"""


def functions() -> tuple[Function, ...]:
    """Return the time zone functions."""
    return (
        Function("instant", 1, 3, _instant),
        Function("local_date", 2, 2, _local_date),
        Function("utc_offset", 2, 2, _utc_offset),
        Function("_placed", 3, 3, _millis_and_offset),
        Function("format_time", 3, 3, source=_FORMAT_TIME),
    )


def strict_overrides() -> tuple[Function, ...]:
    """Return a `$toMillis` that rejects a date which does not fit its picture."""
    return (
        # Defined first, while `$toMillis` still refers to the JSONata function.
        Function("_toMillis", 1, 2, source="$toMillis"),
        Function("_fits", 2, 2, _require_fit),
        Function("toMillis", 0, 2, source=_TO_MILLIS),
    )


def _require_fit(text: str, picture: str) -> None:
    try:
        date_pictures.parse(text, picture)
    except (date_pictures.UnsupportedPicture, date_pictures.NoMatch):
        return  # JSONata reads more forms, such as week dates and ordinals.
    except ValueError as error:
        raise _misfit("toMillis", text, picture, error) from None


def _misfit(name: str, text: str, picture: str, reason: ValueError) -> ExpressionError:
    return function_error(f"${name}: {text[:60]} does not fit the picture {picture[:60]}: {reason}")


def _to_iso(text: Any, picture: Any) -> str:
    if not isinstance(picture, str):
        reject_argument("instant", 3, "a picture string such as [D01].[M01].[Y0001]", picture)
    if not isinstance(text, str):
        reject_argument("instant", 1, "a string", text)
    try:
        parsed = date_pictures.parse(text, picture)
    except date_pictures.UnsupportedPicture as error:
        raise function_error(f"$instant: unsupported picture {picture[:60]}: {error}") from None
    except ValueError as error:
        raise _misfit("instant", text, picture, error) from None
    return parsed.local.isoformat() + parsed.offset


def _instant(value: Any, zone: Any = None, picture: Any = None) -> str:
    if picture is not None:
        value = _to_iso(value, picture)
    instant = _parse_instant(
        "instant", value, None if zone is None else _parse_zone("instant", zone)
    )
    return instant.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _local_date(value: Any, zone: Any) -> str:
    return _to_local_time("local_date", value, zone).date().isoformat()


def _utc_offset(value: Any, zone: Any) -> str:
    return _offset_text(_offset(_to_local_time("utc_offset", value, zone)), ":")


def _millis_and_offset(value: Any, picture: Any, zone: Any) -> dict[str, Any]:
    """Return the milliseconds and offset that `$fromMillis` needs to format a time in `zone`."""
    if not isinstance(picture, str):
        reject_argument("format_time", 2, "a picture string such as [Y0001]-[M01]-[D01]", picture)
    local = _to_local_time("format_time", value, zone)
    offset = _offset(local)
    ms = (local - datetime(1970, 1, 1, tzinfo=UTC)) // timedelta(milliseconds=1)
    is_unsupported_offset = offset % timedelta(minutes=1) or (
        offset < timedelta(0) and offset % timedelta(hours=1)
    )
    if is_unsupported_offset:
        # JSONata does not support offsets with seconds, and is off by an hour for ones like -0330.
        if "[Z" in picture or "[z" in picture:
            raise function_error(
                f"$format_time: [Z] is not supported for the offset of {zone}; use "
                "$utc_offset instead"
            )
        return {"ms": ms + offset // timedelta(milliseconds=1), "offset": "+0000"}
    return {"ms": ms, "offset": _offset_text(offset, "")}


def _to_local_time(name: str, value: Any, zone: Any) -> datetime:
    time_zone = _parse_zone(name, zone, place=3 if name == "format_time" else 2)
    try:
        return _parse_instant(name, value, None).astimezone(time_zone)
    except OverflowError:
        reject_argument(name, 1, "an instant in the years 1 to 9999", value)


def _parse_instant(name: str, value: Any, zone: ZoneInfo | None) -> datetime:
    """Parse a time to UTC, truncated to milliseconds. `zone` applies if it has no offset."""
    match = _ISO_TIME.fullmatch(value) if isinstance(value, str) else None
    if match is None:
        reject_argument(name, 1, "an ISO 8601 time such as 2026-03-29T10:30:00+02:00", value)
    day, hour, minute, second, fraction, offset = match.groups()
    try:
        at = time(int(hour or 0), int(minute or 0), int(second or 0))
        local = datetime.combine(datetime.fromisoformat(day), at)
        local += timedelta(milliseconds=int((fraction or "0")[:3].ljust(3, "0")))
        if offset:
            return datetime.fromisoformat(f"{local.isoformat()}{offset}").astimezone(UTC)
        if zone is None:
            advice = (
                "pass a time zone as the second argument"
                if name == "instant"
                else "convert it with $instant and a time zone first"
            )
            raise function_error(f"${name}: {value} has no UTC offset; {advice}")
        instant = local.replace(tzinfo=zone).astimezone(UTC)
        if instant.astimezone(zone).replace(tzinfo=None) != local:
            raise function_error(
                f"${name}: {value} does not exist in {zone.key}, because clocks were set "
                "forward at that time"
            )
    except (ValueError, OverflowError):
        reject_argument(name, 1, "a valid date and time", value)
    return instant


def _parse_zone(name: str, value: Any, *, place: int = 2) -> ZoneInfo:
    if isinstance(value, str) and _ZONE.fullmatch(value):
        with suppress(ZoneInfoNotFoundError, ValueError, OSError):
            return ZoneInfo(value)
    return reject_argument(name, place, "an IANA time zone such as Europe/Berlin", value)


def _offset(local: datetime) -> timedelta:
    return local.utcoffset() or timedelta(0)


def _offset_text(offset: timedelta, separator: str) -> str:
    minutes, seconds = divmod(abs(offset) // timedelta(seconds=1), 60)
    sign = "-" if offset < timedelta(0) else "+"
    text = f"{sign}{minutes // 60:02}{separator}{minutes % 60:02}"
    return f"{text}{separator}{seconds:02}" if seconds else text
