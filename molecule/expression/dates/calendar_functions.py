"""Calendar functions: `$parse_date`, `$format_date`, `$add_days`, `$add_months`, `$days_between`.

They take a date, a local time or a time with an offset, in ISO 8601. An empty date passes through:
None or a blank string gives None.
"""

import calendar
import re
from collections.abc import Callable
from datetime import UTC, date, datetime, timedelta
from typing import Any, Final
from zoneinfo import ZoneInfo

from molecule.expression.custom_function import function_error, reject_argument
from molecule.expression.dates import date_pictures, time_functions

_WHOLE_NUMBER: Final = re.compile(r"([+-]?[0-9]{1,9})(?:\.0*)?")
_DATE_LENGTH: Final = len("2026-01-31")
_FIRST_YEARS: Final = range(1, 9901)
_PICTURES_SHOWN: Final = 3


def parse_date(text: Any, pictures: Any, options: Any = None) -> str | None:
    """Read a text with the first picture that fits it, and return it in ISO 8601."""
    zone, first_year = _read_options(options)
    listed = pictures if isinstance(pictures, list) and pictures else [pictures]
    for picture in listed:
        if not isinstance(picture, str):
            expected = "a picture such as [D01].[M01].[Y0001], or a list of pictures"
            reject_argument("parse_date", 2, expected, pictures)
        if problem := _picture_problem(picture, has_century=first_year is not None):
            raise function_error(f"$parse_date: {problem}")
    if time_functions.is_empty(text):
        return None
    if not isinstance(text, str):
        reject_argument("parse_date", 1, "a string", text)
    reasons = []
    for picture in listed:
        try:
            iso = date_pictures.parse(text.strip(), picture, first_year=first_year).iso
        except ValueError as error:
            reasons.append(f"the picture {picture[:60]}: {error}")
            continue
        if zone is None:
            return iso
        return time_functions.instant_text(time_functions.parse_instant("parse_date", iso, zone))
    shown = "; nor ".join(reasons[:_PICTURES_SHOWN])
    raise function_error(f"$parse_date: {text[:60]} does not fit {shown}")


def format_date(value: Any, picture: Any, zone: Any = None) -> str | None:
    """Write a date or time with a picture, in a zone or as it is written."""
    local = local_time("format_date", value, zone)
    return None if local is None else time_functions.write("format_date", local, picture)


def add_days(value: Any, days: Any, zone: Any = None) -> str | None:
    """Return the same time of day, so many days later."""
    return _moved("add_days", value, days, zone, lambda day, count: day + timedelta(days=count))


def add_months(value: Any, months: Any, zone: Any = None) -> str | None:
    """Return the same day and time, so many months later, or the last day of a shorter month."""
    return _moved("add_months", value, months, zone, _months_later)


def days_between(start: Any, end: Any, zone: Any = None) -> int | None:
    """Return the number of calendar days from one date to another."""
    first = local_time("days_between", start, zone)
    last = local_time("days_between", end, zone, place=2)
    return None if first is None or last is None else (last.date() - first.date()).days


def check_parse_date(literals: tuple[str | None, ...]) -> str:
    """Return the error in a picture that is written in a call of `$parse_date`, if any."""
    picture = literals[1] if len(literals) > 1 else None
    return "" if picture is None else _picture_problem(picture, has_century=len(literals) > 2)


def check_to_millis(literals: tuple[str | None, ...]) -> str:
    """Return the error in a picture that is written in a call of `$toMillis`, if any."""
    picture = literals[1] if len(literals) > 1 else None
    # A picture without components is left to the call, which lets an empty date pass.
    if picture is None or "[" not in picture:
        return ""
    return _picture_problem(picture, has_century=False, may_be_partial=True)


def local_time(name: str, value: Any, zone: Any, *, place: int = 1) -> datetime | None:
    """Return a time in a zone, or as it is written if `zone` is None. An empty one gives None."""
    time_zone = None if zone is None else time_functions.parse_zone(name, zone, place=3)
    if time_functions.is_empty(value):
        return None
    try:
        if isinstance(value, str) and time_functions.ISO_TIME.fullmatch(value):
            written = datetime.fromisoformat(value)
            if time_zone is None:
                return written
            return time_functions.parse_instant(name, value, time_zone).astimezone(time_zone)
    except ValueError, OverflowError:
        reject_argument(name, place, "a valid date and time", value)
    expected = "an ISO 8601 date or time such as 2026-03-29 (read other forms with $parse_date)"
    return reject_argument(name, place, expected, value)


def _moved(
    name: str, value: Any, amount: Any, zone: Any, move: Callable[[date, int], date]
) -> str | None:
    if (local := local_time(name, value, zone)) is None:
        return None
    whole = _WHOLE_NUMBER.fullmatch(str(amount))
    if whole is None:
        reject_argument(name, 2, "a whole number", amount)
    try:
        day = move(local.date(), int(whole[1]))
        if zone is None or len(value) == _DATE_LENGTH:
            return f"{day.isoformat()}{value[_DATE_LENGTH:]}"
        if day != local.date():
            # With fold 0, a skipped time moves on by the gap, and a repeated one is the first.
            local = datetime.combine(day, local.timetz()).replace(fold=0)
        return time_functions.instant_text(local.astimezone(UTC))
    except ValueError, OverflowError:
        raise function_error(f"${name}: the result is outside the years 1 to 9999") from None


def _months_later(day: date, months: int) -> date:
    year, month = divmod(day.year * 12 + day.month - 1 + months, 12)
    return date(year, month + 1, min(day.day, calendar.monthrange(year, month + 1)[1]))


def _read_options(options: Any) -> tuple[ZoneInfo | None, int | None]:
    if options is None:
        return None, None
    if not isinstance(options, dict) or not options.keys() <= {"zone", "first_year"}:
        expected = 'an object such as {"zone": "Europe/Berlin", "first_year": 1950}'
        reject_argument("parse_date", 3, expected, options)
    zone, year = options.get("zone"), options.get("first_year")
    if year is not None and (isinstance(year, bool) or year not in _FIRST_YEARS):
        reject_argument("parse_date", 3, "an object whose first_year is a year", options)
    return (
        None if zone is None else time_functions.parse_zone("parse_date", zone, place=3),
        None if year is None else int(year),
    )


def _picture_problem(picture: str, *, has_century: bool, may_be_partial: bool = False) -> str:
    try:
        date_pictures.check(picture, has_century=has_century, may_be_partial=may_be_partial)
    except date_pictures.UnsupportedPicture as error:
        return f"unsupported picture {picture[:60]}: {error}"
    return ""
