"""Read a date strictly with a picture such as `[D01].[M01].[Y0001]`.

Invariant: a picture has few components and each matches a bounded length, which bounds
backtracking.
"""

import calendar
import re
from collections.abc import Callable
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from functools import lru_cache, partial
from typing import Final, NamedTuple

from molecule.expression.dates.picture_syntax import NAMES, Component, UnsupportedPicture, split
from molecule.expression.pictures import words

__all__ = ["NoMatch", "PictureTime", "UnsupportedPicture", "check", "parse"]

_RANGES: Final = {
    "M": ("month", 1, 12),
    "D": ("day", 1, 31),
    "d": ("day of the year", 1, 366),
    "F": ("weekday", 1, 7),
    "H": ("hour", 0, 23),
    "h": ("hour", 1, 12),
    "P": ("half of the day", 1, 2),
    "m": ("minute", 0, 59),
    "s": ("second", 0, 59),
}
_UNITS: Final = "YMDHmsf"
_CENTURY_HINT: Final = 'give `$parse_date` an option such as {"first_year": 1950}'

type _Convert = Callable[[str], int]


class NoMatch(ValueError):
    """The text does not have the shape of the picture."""


class PictureTime(NamedTuple):
    """A local time, and its offset from UTC in minutes if the text has one."""

    local: datetime
    offset: int | None
    has_time: bool

    @property
    def iso(self) -> str:
        """The date, or the time with its offset if it has one, in ISO 8601."""
        if not self.has_time:
            return self.local.date().isoformat()
        text = iso_text(self.local).removesuffix(".000")
        if not self.offset:
            return text if self.offset is None else f"{text}Z"
        hours, minutes = divmod(abs(self.offset), 60)
        return f"{text}{'-' if self.offset < 0 else '+'}{hours:02}:{minutes:02}"


@dataclass(frozen=True, slots=True)
class _Reader:
    pattern: re.Pattern[str]
    lazy_pattern: re.Pattern[str] | None
    """Gives adjacent numbers their fewest digits, to find texts that can be split in two ways."""
    fields: tuple[tuple[str, _Convert], ...]
    units: str
    """The letters of `_UNITS` that the picture determines."""
    has_short_year: bool
    has_time: bool


def check(picture: str, *, has_century: bool, may_be_partial: bool = False) -> None:
    """Raise `UnsupportedPicture` if `parse` could not read any text with this picture."""
    _checked_reader(picture, has_century=has_century, may_be_partial=may_be_partial)


def parse(
    text: str, picture: str, *, first_year: int | None = None, now: datetime | None = None
) -> PictureTime:
    """Return the time that `text` names. Raises `ValueError` with the reason if there is none.

    A year with two digits is one of the hundred years that start with `first_year`. With `now`,
    the picture may be partial: larger units come from `now`, and smaller ones are at their start.
    """
    reader = _checked_reader(
        picture, has_century=first_year is not None, may_be_partial=now is not None
    )
    match = reader.pattern.fullmatch(text)
    if match is None:
        raise NoMatch("its separators or digits differ")
    parts = match.groups()
    lazy = reader.lazy_pattern and reader.lazy_pattern.fullmatch(text)
    if lazy and lazy.groups() != parts:
        raise ValueError("its digits can be split in more than one way")
    values: dict[str, int] = {}
    for (letter, convert), part in zip(reader.fields, parts, strict=True):
        if values.setdefault(letter, value := convert(part)) != value:
            raise ValueError(f"its two values for [{letter}] differ")
    if now is not None and reader.units[0] != "Y":
        values |= zip(_UNITS[: _UNITS.index(reader.units[0])], now.timetuple(), strict=False)
    if values["Y"] < 0:
        if first_year is None:
            raise ValueError(f"the year must have four digits; for two, {_CENTURY_HINT}")
        values["Y"] = first_year + (~values["Y"] - first_year) % 100
    return PictureTime(_local_time(values), values.get("Z"), reader.has_time)


def _local_time(values: dict[str, int]) -> datetime:
    get = values.get
    year, month, day, hour = values["Y"], get("M", 1), get("D", 1), get("H", 0)
    if "d" in values:
        if not 1 <= values["d"] <= 365 + calendar.isleap(year):
            raise ValueError(f"{year} has no day {values['d']}")
        counted = date(year, 1, 1) + timedelta(days=values["d"] - 1)
        month, day = counted.month, counted.day
        if (get("M", month), get("D", day)) != (month, day):
            raise ValueError(f"day {values['d']} of the year is {counted}")
    if "h" in values:
        _check_ranges(values)
        hour = values["h"] % 12 + 12 * (values["P"] - 1)
    try:
        local = datetime(year, month, day, hour, get("m", 0), get("s", 0), get("f", 0))  # noqa: DTZ001
    except ValueError:
        _check_ranges(values)
        raise ValueError(f"month {month} of {year} has no day {day}") from None
    if "P" in values and (values["P"] != hour // 12 + 1 or get("H", hour) != hour):
        raise ValueError("the hour contradicts am or pm")
    if "F" in values and values["F"] != local.isoweekday():
        raise ValueError(f"{local.date()} is a {NAMES['F'][local.weekday()].title()}")
    return local


def _check_ranges(values: dict[str, int]) -> None:
    for letter, (name, least, most) in _RANGES.items():
        if letter != "D" and not least <= values.get(letter, least) <= most:
            raise ValueError(f"there is no {name} {values[letter]:02}")


@lru_cache(maxsize=256)
def _checked_reader(picture: str, *, has_century: bool, may_be_partial: bool) -> _Reader:
    reader = _compile(split(picture))
    if not may_be_partial and not reader.units.startswith("YMD"):
        raise UnsupportedPicture("it needs [Y], [M] and [D]")
    if may_be_partial and not (reader.units and reader.units in _UNITS):
        raise UnsupportedPicture("it needs a run of [Y], [M], [D], [H], [m] and [s] without a gap")
    if reader.has_short_year and not has_century:
        raise UnsupportedPicture(f"[Y01] does not tell the century; {_CENTURY_HINT}")
    return reader


def _compile(parts: tuple[Component | str, ...]) -> _Reader:
    pattern = lazy_pattern = ""
    fields: list[tuple[str, _Convert]] = []
    letters = ""
    has_short_year = False
    for index, part in enumerate(parts):
        if isinstance(part, str):
            literal = f"(?{'a' if part.isascii() else ''}:{re.escape(part)})"
            pattern, lazy_pattern = pattern + literal, lazy_pattern + literal
            continue
        letter = "Z" if part.letter == "z" else part.letter
        may_repeat = letter in "MD" or (letter == "Y" and not part.number.spelling)
        if letters.count(letter) > may_repeat:
            raise UnsupportedPicture(f"[{letter}] occurs too often")
        letters += letter
        if letter in "WwXx":
            raise UnsupportedPicture(f"[{letter}] belongs to a week date, which cannot be read")
        has_short_year |= letter == "Y" and part.width_max == 2
        after_digit = index > 0 and _has_digit_at(parts[index - 1], -1)
        before_digit = index + 1 < len(parts) and _has_digit_at(parts[index + 1], 0)
        form, convert = _field(part, after_digit=after_digit, before_digit=before_digit)
        fields.append((letter, convert))
        is_open = before_digit and letter in _RANGES and re.search(r"\{1,\d\}$", form)
        pattern += f"({form})"
        lazy_pattern += f"({form}?)" if is_open else f"({form})"
    units = letters.replace("d", "MD").replace("h", "H")
    if ("h" in letters and "P" not in letters) or ("P" in letters and "H" not in units):
        raise UnsupportedPicture("[h] needs [P], and [P] needs an hour; [H] counts 24 hours")
    if "F" in letters and "D" not in units:
        raise UnsupportedPicture("[F] needs [D]")
    return _Reader(
        re.compile(pattern, re.IGNORECASE),
        None if lazy_pattern == pattern else re.compile(lazy_pattern, re.IGNORECASE),
        tuple(fields),
        "".join(unit for unit in _UNITS if unit in units),
        has_short_year,
        has_time=any(letter in units for letter in "HmsfZ"),
    )


def _has_digit_at(part: Component | str, index: int) -> bool:
    """Return whether the text of a part starts (0) or ends (-1) with a digit."""
    if isinstance(part, str):
        return part[index].isdecimal()
    if part.name_case or (part.number.spelling and part.letter != "f"):
        return False
    return part.letter not in "Zz" if index == 0 else not part.number.is_ordinal


def _field(part: Component, *, after_digit: bool, before_digit: bool) -> tuple[str, _Convert]:
    """Return the regular expression of a component, and the function that reads its match."""
    letter, number = part.letter, part.number
    digit = "[0-9]" if number.zero == "0" else r"\d"
    if letter in "Zz":
        return _offset_form(part, digit, before_digit=before_digit), _offset
    if letter in _RANGES and (part.name_case or number.spelling):
        return _spelled_field(part)
    if letter == "Y" and number.spelling:
        return "[a-z][a-z ,-]{0,60}", partial(_spelled_year, part)
    convert: _Convert = {"Y": _year, "f": _microseconds}.get(letter, int)
    if number.separators or number.is_ordinal:
        convert = partial(_from_digits, convert)
    if number.separators:
        digit = f"(?:{digit}[{re.escape(''.join(number.separators.values()))}]?)"
    if not (after_digit or (before_digit and not number.is_ordinal)):
        count = f"1,{max(number.digits_min, 9)}"
    elif letter == "Y":
        count = str(2 if part.width_max == 2 else max(number.digits_min, 4))
    elif number.digits_min > 1 and (before_digit or letter != "f"):
        # Only the widths tell adjacent numbers apart.
        count = str(number.digits_min)
    else:
        count = f"1,{9 if letter == 'f' else len(str(_RANGES[letter][2]))}"
    return f"{digit}{{{count}}}{'(?:st|nd|rd|th)' if number.is_ordinal else ''}", convert


def _spelled_field(part: Component) -> tuple[str, _Convert]:
    name, least, most = _RANGES[part.letter]
    meanings: dict[str, set[int]] = {}
    for value in range(least, most + 1):
        if part.name_case:
            full = NAMES[part.letter][value - 1]
            spellings = {full, full[:3], full[: part.width_max]}
        elif part.number.spelling.lower() in {"w", "ww"}:
            spellings = {words.to_words(value, is_ordinal=ordinal) for ordinal in (False, True)}
            spellings |= {spelling.replace("-", " ") for spelling in spellings}
        else:
            spellings = {part.spell(value).lower()}
        for spelling in spellings:
            meanings.setdefault(spelling, set()).add(value)
    known = {text: min(values) for text, values in meanings.items() if len(values) == 1}

    def convert(text: str) -> int:
        if (value := known.get(text.lower())) is None:
            raise NoMatch(f"{text} is not the English name of a {name}")
        return value

    forms = sorted(known, key=len, reverse=True)
    if part.name_case and part.letter != "P":
        forms.append("[a-z]{1,20}+")  # The error then names the unknown word.
    return f"(?a:{'|'.join(forms)})", convert


def _offset_form(part: Component, digit: str, *, before_digit: bool) -> str:
    separators = re.escape("".join(part.number.separators.values()))
    forms = [f"{digit}{{1,2}}[:{separators}]{digit}{{2}}"]
    is_packed = part.number.digits_min > 2 and not separators
    if is_packed or not before_digit:
        forms.append(f"{digit}{{3,4}}")
    if not is_packed:
        forms.append(f"{digit}{{1,2}}")
    signed = f"[+-](?:{'|'.join(forms)})"
    return f"Z|UTC|GMT(?:{signed})?" if part.letter == "z" else f"Z|UTC|GMT|{signed}"


def iso_text(moment: datetime) -> str:
    """Return a time in ISO 8601 with milliseconds, or with microseconds if it has any."""
    return moment.isoformat(
        timespec="microseconds" if moment.microsecond % 1000 else "milliseconds"
    )


def _offset(text: str) -> int:
    signed = text.upper().removeprefix("GMT")
    digits = "".join(filter(str.isdecimal, signed)) or "0"
    hours, minutes = divmod(int(digits), 100) if len(digits) > 2 else (int(digits), 0)
    if hours > 23 or minutes > 59:
        raise ValueError(f"there is no offset {text}")
    return (hours * 60 + minutes) * (-1 if signed.startswith("-") else 1)


def _from_digits(convert: _Convert, text: str) -> int:
    return convert("".join(filter(str.isdecimal, text)))


def _year(digits: str) -> int:
    """Return the year, or its negative complement (`~`) if the century is missing."""
    if len(digits) == 2:
        return ~int(digits)
    if len(digits) < 4 or int(digits) > date.max.year:
        raise ValueError("the year must have four digits")
    return int(digits)


def _spelled_year(part: Component, text: str) -> int:
    if (year := part.number.parse(text)) is None:
        raise NoMatch(f"{text} is not a year")
    return _year(f"{year:02}")


def _microseconds(digits: str) -> int:
    return int(digits[:6].ljust(6, "0"))
