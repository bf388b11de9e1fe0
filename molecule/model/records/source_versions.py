"""Parse and compare the versions that a source gives its records: numbers or times.

A parsed version is a string, so that workers and the state machine compare the same thing.
"""

import re
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Final

FIELD: Final = "source_version"
CLAIMED_MAX: Final = 250
"""The number of records whose versions one command may look up."""
KEPT_MS: Final = 400 * 86_400_000
FIELD_GROUP: Final = ";"
"""Precedes each group of fields in a stored version; see `field_versions`."""

_NUMBER: Final = re.compile(r"-?[0-9]{1,40}(?:\.[0-9]{1,40})?")
_TIME: Final = re.compile(
    r"([0-9]{4}-[0-9]{2}-[0-9]{2}(?:[T ][0-9]{2}:[0-9]{2}(?::[0-9]{2})?)?)(?:[.,]([0-9]{1,12}))?"
    r" ?(Z|UTC|[-+][0-9]{2}(?::?[0-9]{2})?)?"
)
_START: Final = datetime(1, 1, 1, tzinfo=UTC)
_SECOND: Final = timedelta(seconds=1)
_KINDS: Final = {"n": "a number", "t": "a time"}
_DELETED: Final = "!"


def parse(value: object) -> str:
    """Return the version that a value denotes, or "" if it is neither a number nor a time.

    A time without an offset counts as UTC.
    """
    if isinstance(value, bool) or not isinstance(value, str | int | float):
        return ""
    text = format(Decimal(repr(value)), "f") if isinstance(value, float) else str(value).strip()
    if _NUMBER.fullmatch(text):
        return f"n{text}"
    if (match := _TIME.fullmatch(text)) is None:
        return ""
    local, fraction, offset = match.groups("")
    try:
        instant = datetime.fromisoformat(local).replace(tzinfo=UTC)
        ahead = datetime.fromisoformat(f"2000-01-01T00:00{offset.replace('UTC', 'Z')}").utcoffset()
    except ValueError:
        return ""
    seconds = (instant - _START - (ahead or timedelta())) // _SECOND
    return f"t{seconds}.{fraction or 0}"


def why_invalid(value: object) -> str:
    """Return the explanation for a value that `parse` rejects."""
    if value is None or value == "":
        return "the source version has no value; every record needs one"
    return (
        f"the source version {str(value)[:60]!r} is neither a number nor an ISO 8601 time, such as "
        "2027-01-04T09:30:00Z; convert it, for example with $toMillis"
    )


def of_deletion(version: str) -> str:
    """Return the version of a deletion, which follows the write that has the same version."""
    return version + _DELETED


def are_comparable(first: str, second: str) -> bool:
    """Return whether both versions are numbers, or both are times."""
    return first[:1] == second[:1]


def kind_of(version: str) -> str:
    """Return "a number" or "a time"."""
    return _KINDS[version[:1]]


def may_replace(stored: str, given: str) -> bool:
    """Return whether `given` is comparable with `stored` and not older, or nothing is stored."""
    return not stored or (are_comparable(stored, given) and _rank(stored) <= _rank(given))


def is_time_after(version: str, at_ms: int) -> bool:
    """Return whether a version is a time, and later than a Unix time."""
    at = datetime.fromtimestamp(at_ms / 1_000, UTC).isoformat()
    return version[:1] == "t" and not may_replace(version, parse(at))


def are_equal(first: str, second: str) -> bool:
    """Return whether two versions are known and the same."""
    return bool(first) and are_comparable(first, second) and _rank(first) == _rank(second)


def newest_in(stored: str) -> str:
    """Return a stored version without the versions of its fields."""
    return stored.partition(FIELD_GROUP)[0]


def _rank(stored: str) -> tuple[Decimal, bool]:
    version = newest_in(stored)
    return Decimal(version[1:].removesuffix(_DELETED)), version.endswith(_DELETED)
