"""The spellings of dates and times that a database reads without guessing.

PostgreSQL accepts much more, but reads `GMT+2` as two hours west and `IST` as Israel's time.
"""

import re
from enum import Enum, auto
from functools import cache
from typing import Final

from molecule.data.rows.columns import Column


class Temporal(Enum):
    """The kind of a column or parameter that holds dates or times."""

    DATE = auto()
    TIME = auto()
    TIMESTAMP = auto()
    INSTANT = auto()
    """A timestamp whose column applies the name of a zone. All others would ignore it."""


_FLAGS: Final = re.ASCII | re.IGNORECASE
_MONTH: Final = r"(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*"
_WEEKDAY: Final = r"(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? )?"
_ISO_DAY: Final = r"\d{4,7}[-/.]\d\d?[-/.]\d\d?|\d{8}|\d{4}-?W\d\d-?\d"
_BEFORE_YEAR: Final = (
    rf"{_WEEKDAY}(?:\d\d?[-/. ] ?(?:\d\d?|{_MONTH})|{_MONTH}[-/. ] ?\d\d?)[-/., ] ?"
)
_CLOCK: Final = r"\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?"
_BASIC_CLOCK: Final = r"\d{6}(?:[.,]\d+)?"
_UTC: Final = r" ?(?:Z|UTC|GMT)"
_OFFSET: Final = rf"(?:{_UTC}| ?[+-]\d\d?(?::?\d\d){{0,2}})"
_ZONE_NAME: Final = r" [a-z]+(?:/[a-z_-]+)+"
_ISO: Final = re.compile(
    r"\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d(?::\d\d)?)?)?", re.ASCII
)
_ISO_TIME: Final = re.compile(r"\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d(?::\d\d)?)?", re.ASCII)
_DATE_LIKE: Final = re.compile(
    rf"\s*(?:\d{{1,4}}[-/. ] ?(?:\d\d?|{_MONTH})[-/. ] ?\d"
    rf"|{_WEEKDAY}{_MONTH} \d|\d{{6}}(?:\d{{6}})?$)",
    _FLAGS,
)
_ALL_NINES: Final = bytes.maketrans(b"012345678", b"999999999")


def is_iso(text: str) -> bool:
    """Return whether a date or timestamp has the most common form, which needs no other check."""
    return _ISO.fullmatch(text) is not None


def are_iso(column: Column, kind: Temporal) -> bool:
    """Return whether a column of strings has only nulls and the most common forms."""
    form = _ISO_TIME if kind is Temporal.TIME else _ISO
    distinct = set(outline(column)[1:-1].split(b",")) - {b"null"}
    return all(form.fullmatch(one.decode().removeprefix('"').removesuffix('"')) for one in distinct)


def outline(column: Column) -> bytes:
    """Return a column's JSON with 9 for every digit. If all values are then equal, it has one."""
    content = column.json.translate(_ALL_NINES)[1:-1] + b","
    first = content[: content.index(b",") + 1]
    is_uniform = content == first * (len(content) // len(first))
    return b"[%b]" % (first if is_uniform else content)[:-1]


def is_allowed(text: str, kind: Temporal, *, has_any_year: bool) -> bool:
    """Return whether a string has an allowed form. `has_any_year` adds years of two digits."""
    return _allowed(kind, has_any_year=has_any_year).fullmatch(text.strip()) is not None


def resembles_date(text: str) -> bool:
    """Return whether a database other than PostgreSQL might take a string for a date."""
    return _DATE_LIKE.match(text) is not None


@cache
def _allowed(kind: Temporal, *, has_any_year: bool) -> re.Pattern[str]:
    day = rf"{_ISO_DAY}|{_BEFORE_YEAR}\d{{4}}"
    if has_any_year:
        day += rf"|{_BEFORE_YEAR}\d\d?|\d{{6}}"
    name = f"|{_ZONE_NAME}" if kind is Temporal.INSTANT else ""
    time = rf"(?:{_CLOCK}|{_BASIC_CLOCK})(?:{_OFFSET}{name})?|{_CLOCK} ?[AP]M(?:{_UTC}{name})?"
    forms = [
        rf"(?:{day})(?:(?:T|,? +)(?:{time})|T\d\d(?:\d\d)?{_OFFSET}?)?(?: BC)?",
        r"\d{14}|[+-]?infinity",
    ]
    if kind is Temporal.DATE:
        forms.append(r"\d{4}-\d\d-\d\d(?:Z|[+-]\d\d:\d\d)")  # XML Schema's date
    if kind is Temporal.TIME:
        forms.append(rf"T?(?:{time})|-?\d?{_CLOCK}")  # MySQL's TIME is also a duration.
    return re.compile("|".join(forms), _FLAGS)
