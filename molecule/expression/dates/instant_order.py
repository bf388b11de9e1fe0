"""Order dates and timestamps by the times that they stand for, whatever their spellings.

A date without a time counts as the start of its day.
"""

from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, Final, NamedTuple

from molecule.expression.dates.time_functions import ISO_TIME

_DATE_LENGTH: Final = len("2026-01-31")
_LENGTH_MAX: Final = 35


class _Time(NamedTuple):
    moment: datetime
    nanoseconds: str
    """The digits that a `datetime` does not hold."""


def is_timestamp_text(value: Any) -> bool:
    """Return whether a value is an ISO 8601 date with a time."""
    return _read(value) is not None and len(value) > _DATE_LENGTH


def sign(left: Any = None, right: Any = None) -> int | None:
    """Compare two dates or timestamps, or return None if either value is neither.

    If only one has an offset, the instant of the other is unknown, so the clock times are compared.
    """
    if (first := _read(left)) is None or (second := _read(right)) is None:
        return None
    if (first.moment.tzinfo is None) != (second.moment.tzinfo is None):
        first, second = (_Time(at.replace(tzinfo=None), rest) for at, rest in (first, second))
    return (first > second) - (first < second)


def rank(value: Any = None) -> str | None:
    """Return a string that sorts as a date or timestamp does, or None for any other value."""
    if (time := _read(value)) is None:
        return None
    try:
        moment = time.moment.astimezone(UTC) if time.moment.tzinfo else time.moment
    except OverflowError:
        moment = datetime.min if time.moment.year == 1 else datetime.max  # noqa: DTZ901
    return moment.replace(tzinfo=None).isoformat(timespec="microseconds") + time.nanoseconds


def sort_key(value: Any) -> Any:
    """Return the `rank` of a date or timestamp, and any other value unchanged."""
    return rank(value) or value


def _read(value: Any) -> _Time | None:
    # The hyphen keeps most other strings away from the pattern and out of the cache.
    if isinstance(value, str) and _DATE_LENGTH <= len(value) <= _LENGTH_MAX and value[4] == "-":
        return _parse(value)
    return None


@lru_cache(maxsize=256)
def _parse(text: str) -> _Time | None:
    match = ISO_TIME.fullmatch(text)
    if match is None:
        return None
    try:
        return _Time(datetime.fromisoformat(text), (match[5] or "")[6:].ljust(3, "0"))
    except ValueError:
        return None
