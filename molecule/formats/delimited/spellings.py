"""List the values that a number or a date in a cell can stand for, whatever its notation."""

import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import date
from functools import lru_cache
from typing import Final, NamedTuple

_LENGTH_MAX: Final = 100
_TYPOGRAPHIC: Final = str.maketrans(
    "".join(map(chr, range(0xFF0C, 0xFF1A))) + "\u2212\u00a0\u202f\u2019", ",-./0123456789-  '"
)
"""Full-width characters, the minus sign, no-break spaces and the typographic apostrophe."""
_CURRENCY: Final = re.compile(r"^([-+( ]*)([$€£¥])\s?|\s?([$€£¥])(?=[) ]*$)")
_NUMBERS: Final = {
    mark: (
        re.compile(
            rf"(?:[1-9]\d{{0,2}}([{other} '])\d{{3}}(?:\1\d{{3}})*{lakhs})(?:[{mark}]\d+)?"
            rf"|(?:\d+(?:[{mark}]\d+)?|[{mark}]\d+)(?:[eE][+-]?\d{{1,3}})?",
            re.ASCII,
        ),
        str.maketrans(mark, ".", f"{other} '"),
    )
    for mark, other, lakhs in ((".", ",", r"|[1-9]\d?(?:,\d\d)+,\d{3}"), (",", ".", ""))
}
"""The form of an unsigned number with each decimal mark, and its translation to plain digits."""

_MONTH_NAMES: Final = (
    "january", "february", "march", "april", "may", "june", "july", "august", "september",
    "october", "november", "december",
)  # fmt: skip
_MONTHS: Final = {
    spelling: number
    for number, name in enumerate(_MONTH_NAMES, start=1)
    for spelling in (name, name[:3])
} | {"sept": 9}
_YEAR: Final = r"(?P<year>\d{4}|\d\d)"
_TIME: Final = (
    r"(?:(?:T|,? +)(?P<hour>\d\d?):(?P<minute>\d\d)(?::(?P<second>\d\d)(?P<fraction>\.\d+)?)?"
    r"(?: ?(?P<half>[AP]M))?(?: ?(?P<zone>Z|UTC|[+-]\d\d:?\d\d))?)?"
)
_DATES: Final = tuple(
    re.compile(form + _TIME, re.ASCII | re.IGNORECASE)
    for form in (
        rf"(?P<day>\d\d?)(?P<mark>[-/.]) ?(?P<month>\d\d?)(?P=mark) ?{_YEAR}",
        r"(?P<year>\d{4})([-/.])(?P<month>\d\d?)\2(?P<day>\d\d?)",
        r"(?P<year>(?:19|20)\d\d)(?P<month>\d\d)(?P<day>\d\d)",
        rf"(?P<day>\d\d?)\.?[- /]?(?P<name>[a-z]{{3,9}})\.?,?[- /]?{_YEAR}",
        rf"(?P<name>[a-z]{{3,9}})\.?[- ](?P<day>\d\d?),?[- ]{_YEAR}",
    )
)
"""Only the first form, which has a `mark`, leaves the order of day and month open."""
_HALF_DAY: Final = 12
_SHORT_YEAR_DIGITS: Final = 2


class DateReadings(NamedTuple):
    """The ISO 8601 text of a date for each `date_format` order, `DM` or `MD`, that it fits."""

    by_order: Mapping[str, str]
    separator: str = ""
    """The character between the numbers, if they could have either order."""
    lacks_century: bool = False


def without_currency(text: str) -> tuple[str, str]:
    """Return an amount without the currency sign before or after it, and that sign."""
    if (match := _CURRENCY.search(text)) is None:
        return text, ""
    return text[: match.start()] + (match[1] or "") + text[match.end() :], match[2] or match[3]


def number_readings(text: str, thousands: str = "") -> dict[str, str]:
    """Return the plain digits of a number for each decimal mark that it fits.

    If `thousands` is set, no other character may separate groups of digits.
    """
    digits, sign = text.strip().translate(_TYPOGRAPHIC), ""
    if digits.startswith("(") and digits.endswith(")"):
        digits, sign = digits[1:-1].strip(), "-"
    elif digits.endswith("-"):
        digits, sign = digits[:-1].rstrip(), "-"
    elif digits.startswith(("+", "-")):
        digits, sign = digits[1:], digits[0]
    if len(digits) > _LENGTH_MAX:
        return {}
    return {
        mark: sign + digits.translate(to_plain)
        for mark, (form, to_plain) in _NUMBERS.items()
        if (match := form.fullmatch(digits)) and (not thousands or match[1] in (None, thousands))
    }


@lru_cache(maxsize=4_096)
def date_readings(text: str) -> DateReadings:
    """Return the readings of a date with an optional time. Month names are English."""
    if (match := _date_match(text)) is None or (time := _iso_time(match)) is None:
        return DateReadings({})
    parts = match.groupdict("")
    month = _MONTHS.get(parts["name"].lower(), 0) if "name" in parts else int(parts["month"])
    day, separator = int(parts["day"]), parts.get("mark", "")
    lacks_century = len(parts["year"]) == _SHORT_YEAR_DIGITS
    year, by_order = int(parts["year"]) + 2000 * lacks_century, {}
    for order, numbers in (
        ("DM", (month, day)),
        ("MD", (day, month) if separator else (month, day)),
    ):
        with suppress(ValueError):
            by_order[order] = date(year, *numbers).isoformat() + time
    return DateReadings(by_order, separator, lacks_century and bool(by_order))


def date_pattern(text: str, order: str) -> str:
    """Return the `date_format` that reads a date which has `date_readings` in this order."""
    match, pattern = _date_match(text), text.strip()
    if match is None:
        return ""
    parts = match.groupdict("")
    day, month = tuple(order if "mark" in parts else "DM")
    tokens = {
        "day": day, "month": month, "name": "MMM", "year": "Y" * len(parts["year"]),
        "hour": "h" if parts["half"] else "H", "minute": "mm", "second": "ss", "fraction": ".SSS",
        "half": "A",
    }  # fmt: skip
    for name in sorted(filter(parts.get, tokens), key=match.start, reverse=True):
        pattern = pattern[: match.start(name)] + tokens[name] + pattern[match.end(name) :]
    return pattern


def _date_match(text: str) -> re.Match[str] | None:
    plain = text.strip().translate(_TYPOGRAPHIC)
    return next(filter(None, (form.fullmatch(plain) for form in _DATES)), None)


def _iso_time(match: re.Match[str]) -> str | None:
    """Return the time with its leading `T`, "" if there is none, or None if it is impossible."""
    parts = match.groupdict("")
    if not parts["hour"]:
        return ""
    hour = int(parts["hour"])
    if parts["half"]:
        if not 0 < hour <= _HALF_DAY:
            return None
        hour = hour % _HALF_DAY + _HALF_DAY * (parts["half"].upper() == "PM")
    zone = "Z" if parts["zone"].isalpha() else parts["zone"]
    return f"T{hour:02}:{parts['minute']}:{parts['second'] or '00'}{parts['fraction']}{zone}"
