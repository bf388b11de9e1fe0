"""Summarize document ids as a range of strings, so that a search can skip most journal parts.

Invariant: the range of an id overlaps the ranges of its ancestors and its descendants.
"""

from collections.abc import Iterator
from itertools import takewhile
from typing import Final

from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import Kind, entries
from molecule.data.record_journal.journeys import UNREAD
from molecule.model.runtime.journal_rows import AFTER_ALL_IDS

_DIGITS_MAX: Final = 9


def of_id(name: str) -> tuple[str, str]:
    """Return the range of one id."""
    # A record that cannot be parsed shifts the row numbers of its whole file.
    segments = takewhile(UNREAD.__ne__, name.split(".") if name else ())
    first = "".join(map(_sortable, segments))
    return first, first + AFTER_ALL_IDS


def of_part(content: bytes) -> tuple[str, str]:
    """Return the range of all ids in a part."""
    ranges = list(map(of_id, set(_outer_ids(content))))
    return min(first for first, _ in ranges), max(last for _, last in ranges)


def _sortable(segment: str) -> str:
    """Encode a position so that it sorts by value. Any other segment may be data, and is hidden."""
    if not segment.isdecimal() or len(segment.lstrip("0")) > _DIGITS_MAX:
        return "x"
    digits = str(int(segment))
    return chr(ord("A") + len(digits)) + digits


def _outer_ids(content: bytes) -> Iterator[str]:
    for entry in entries(content):
        yield from IdList(entry.parent, entry.span) if entry.span else entry.ids
        if entry.heading.kind == Kind.COMBINED and (into := entry.into) is not None:
            yield from IdList(into.parent, into.span() or into.entries)
