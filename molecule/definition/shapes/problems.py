"""Describe a mistake in the use of a shape, and suggest the field that was meant."""

import difflib
import re
from collections.abc import Collection
from dataclasses import dataclass
from typing import Final, NamedTuple

from molecule.definition.process.model import SourceLocation

Keys = tuple[str | int, ...]
"""A path in the YAML of a step."""

PROBLEMS_MAX: Final = 100
LIST_HINT: Final = "select one item with [0], combine the items, or handle each item separately"
_LISTED_MAX: Final = 12
_DISTINCTIVE_LENGTH: Final = 5
_SEPARATORS: Final = re.compile(r"[-_ ]")


class Excerpt(NamedTuple):
    """A piece of an expression, and its offset there."""

    source: str
    offset: int
    text: str


@dataclass(frozen=True, slots=True)
class Problem:
    """A mistake in the step or trigger at `place`. Keys that its YAML lacks are ignored."""

    place: SourceLocation
    keys: Keys
    what: str
    hint: str
    excerpt: Excerpt | None = None
    is_in_key: bool = False
    is_certain: bool = False
    """Whether it holds for every document, and so refuses a deployment."""


def nearest(name: str, names: Collection[str]) -> str:
    """Return the most similar of the names, or "" if none is similar."""
    normalized = {_normalize(one): one for one in names}
    matches = difflib.get_close_matches(_normalize(name), normalized, n=1)
    return normalized[matches[0]] if matches else ""


def field_hint(name: str, names: Collection[str]) -> str:
    """Return a hint with the nearest name, or with all names if there are few."""
    if meant := nearest(name, names):
        return f"did you mean {meant}?"
    return f"available: {', '.join(names)}" if 0 < len(names) <= _LISTED_MAX else ""


def is_typo(name: str, names: Collection[str]) -> bool:
    """Return whether a name is too close to one of `names` to be that of another field."""
    written = _normalize(name)
    return any(_is_slip(written, _normalize(one)) for one in names)


def _is_slip(written: str, declared: str) -> bool:
    """Accept swapped neighbours and one inner letter too few or too many, but not `line2`."""
    short, long = sorted((written, declared), key=len)
    if len(short) == len(long):
        return short == long or any(
            short[at : at + 2].isalpha()
            and f"{short[:at]}{short[at + 1]}{short[at]}{short[at + 2 :]}" == long
            for at in range(len(short) - 1)
        )
    return len(long) == len(short) + 1 >= _DISTINCTIVE_LENGTH and any(
        long[at].isalpha() and long[:at] + long[at + 1 :] == short for at in range(1, len(short))
    )


def _normalize(name: str) -> str:
    return _SEPARATORS.sub("", name).lower()
