"""Parse and format dates with a strict pattern such as `DD.MM.YYYY`.

`strptime` is not used, because it accepts missing digits and its month names follow the locale.
"""

import re
from collections.abc import Mapping
from datetime import datetime
from typing import Final

_MONTHS: Final = (
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
)  # fmt: skip
_CENTURY: Final = 100
_WRITTEN_FIRST_YEAR: Final = 2000
"""Without `first_year`, a two-digit year is written only for the hundred years from this one."""
FIRST_YEARS: Final = range(1, 9901)
_HALF_DAY: Final = 12
_TOKENS: Final[Mapping[str, tuple[str, str]]] = {
    "YYYY": ("year", "[0-9]{4}"),
    "YY": ("year", "[0-9]{2}"),
    "MMM": ("month", "|".join(_MONTHS)),
    "MM": ("month", "[0-9]{2}"),
    "M": ("month", "[0-9]{1,2}"),
    "DD": ("day", "[0-9]{2}"),
    "D": ("day", "[0-9]{1,2}"),
    "HH": ("hour", "[0-9]{2}"),
    "H": ("hour", "[0-9]{1,2}"),
    "hh": ("hour", "0[1-9]|1[0-2]"),
    "h": ("hour", "0?[1-9]|1[0-2]"),
    "mm": ("minute", "[0-9]{2}"),
    "ss": ("second", "[0-9]{2}"),
    "SSS": ("microsecond", "[0-9]{3}"),
    "A": ("half", "am|pm"),
}
"""The part of a date that each token stands for, and the text that it matches."""
_PIECE: Final = re.compile(r"([A-Za-z])\1*|[^A-Za-z]+")
_DATE_PARTS: Final = frozenset({"year", "month", "day"})


class UnknownCentury(ValueError):
    """A date has a two-digit year, and its format has no `first_year`."""


class DateFormat:
    """A date pattern. The constructor raises `ValueError` if the pattern is invalid."""

    def __init__(self, pattern: str, *, has_time: bool, first_year: int | None = None) -> None:
        self._first_year = first_year
        self.pattern = pattern
        self._pieces = [match[0] for match in _PIECE.finditer(pattern)]
        for piece in self._pieces:
            if piece.isascii() and piece.isalpha() and piece not in {*_TOKENS, "T"}:
                raise ValueError(f"{piece} is not a date token; use {', '.join(_TOKENS)}")
        self._tokens = [piece for piece in self._pieces if piece in _TOKENS]
        parts = [_TOKENS[token][0] for token in self._tokens]
        is_complete = set(parts) >= _DATE_PARTS if has_time else set(parts) == _DATE_PARTS
        if not is_complete or len(set(parts)) < len(parts):
            example = "DD.MM.YYYY HH:mm:ss" if has_time else "DD.MM.YYYY"
            raise ValueError(f"must have the year, month and day once each, as in {example}")
        if ("A" in self._tokens) != bool({"h", "hh"} & set(self._tokens)):
            raise ValueError("use HH for a 24-hour clock, or hh together with A (AM or PM)")
        self._regex = re.compile(
            "".join(
                f"({_TOKENS[piece][1]})" if piece in _TOKENS else re.escape(piece)
                for piece in self._pieces
            ),
            re.IGNORECASE | re.ASCII,
        )

    def parse(self, text: str) -> datetime:
        """Return the local time in `text`. Raises `ValueError` if it is malformed or impossible."""
        return self._parse(text, self._first_year)

    def _parse(self, text: str, first_year: int | None) -> datetime:
        match = self._regex.fullmatch(text)
        if match is None:
            raise ValueError(text)
        parts = {
            _TOKENS[token][0]: _part(token, digits)
            for token, digits in zip(self._tokens, match.groups(), strict=True)
        }
        if "YY" in self._tokens:
            if first_year is None:
                raise UnknownCentury(text)
            parts["year"] = first_year + (parts["year"] - first_year) % _CENTURY
        if "half" in parts:
            parts["hour"] = parts["hour"] % _HALF_DAY + parts.pop("half")
        return datetime(tzinfo=None, **parts)  # noqa: DTZ001 - the pattern has no time zone

    def format(self, moment: datetime) -> str:
        """Return `moment` in this pattern. Raises `ValueError` if part of it would be lost."""
        text = "".join(
            _token_text(piece, moment) if piece in _TOKENS else piece for piece in self._pieces
        )
        if self._parse(text, self._first_year or _WRITTEN_FIRST_YEAR) != moment:
            raise ValueError(text)
        return text


def _part(token: str, text: str) -> int:
    match token:
        case "MMM":
            return _MONTHS.index(text.lower()) + 1
        case "A":
            return _HALF_DAY if text.lower() == "pm" else 0
        case "SSS":
            return int(text) * 1000
        case _:
            return int(text)


def _token_text(token: str, moment: datetime) -> str:
    match token:
        case "MMM":
            return _MONTHS[moment.month - 1].title()
        case "A":
            return "PM" if moment.hour >= _HALF_DAY else "AM"
        case "YY":
            number = moment.year % _CENTURY
        case "SSS":
            number = moment.microsecond // 1000
        case "h" | "hh":
            number = moment.hour % _HALF_DAY or _HALF_DAY
        case _:
            number = getattr(moment, _TOKENS[token][0])
    return str(number).zfill(len(token))
