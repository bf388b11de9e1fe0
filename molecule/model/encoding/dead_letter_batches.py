"""Encode many dead letters as one stored document, and derive their ids.

A batch has one row and one record in the replicated state, under an id such as `70.1000000`. Its
members have the ids that follow, from `70.1000001`, so a member's id also identifies its batch.
"""

import zlib
from collections.abc import Iterable
from typing import Final, NamedTuple

import orjson

from molecule.model.naming.ids import LetterId

MEMBERS_MAX: Final = 999
FIRST_NUMBER: Final = 1_000_000
"""No log entry has room for this many single dead letters, so their numbers are all lower."""
MIXED_CODES: Final = "*"
"""The error code of a batch whose members have different codes."""
_STRIDE: Final = MEMBERS_MAX + 1


class Member(NamedTuple):
    """A dead letter in a batch. `offset` counts from 1, and `content` is its encoded document."""

    offset: int
    document: str
    origin: str
    error_code: str
    error: str
    content: str


def encode(members: Iterable[Member]) -> bytes:
    """Return the stored form of a batch."""
    return zlib.compress(orjson.dumps(list(map(tuple, members))), 1)


def decode(content: bytes) -> dict[int, Member]:
    """Return the members of a stored batch by offset."""
    return {fields[0]: Member(*fields) for fields in orjson.loads(zlib.decompress(content))}


def may_hold(content: bytes, documents: Iterable[str]) -> bool:
    """Return whether a stored batch mentions one of these ids, much faster than `decode`."""
    members = zlib.decompress(content)
    return any(orjson.dumps(name) in members for name in documents)


def batch_number(position: int) -> int:
    """Return the number of a batch, given how many rows its log entry has written before it."""
    return FIRST_NUMBER + position * _STRIDE


def offset_of(number: int) -> int:
    """Return a dead letter's offset in its batch, or 0 if the number is not that of a member."""
    return number % _STRIDE if number >= FIRST_NUMBER else 0


def locate(dead_letter: str) -> tuple[LetterId, int]:
    """Return the id of the row that stores a dead letter, and the offset in that row."""
    index, number = map(int, dead_letter.split("."))
    offset = offset_of(number)
    return LetterId(f"{index}.{number - offset}"), offset
