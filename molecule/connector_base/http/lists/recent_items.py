"""Remember the latest items of a list in a form that is small enough for a checkpoint."""

import base64
import hashlib
from collections.abc import Sequence
from typing import Any, Final

import orjson

ITEMS_MAX: Final = 4_096
_DIGEST_BYTES: Final = 6
_WIDTH: Final = 8
"""The length of a digest in base64."""


def digests(items: Sequence[Any]) -> list[str]:
    """Return a digest of each item, which is long enough to compare it with thousands of others."""
    hashes = (hashlib.blake2b(_encoded(one), digest_size=_DIGEST_BYTES).digest() for one in items)
    return _split(base64.b64encode(b"".join(hashes)).decode())


def remember(recent: str, new: Sequence[str], limit: int = ITEMS_MAX) -> str:
    """Append digests to the packed ones, and forget the oldest."""
    return (recent + "".join(new))[-limit * _WIDTH :]


def positions(recent: str, page: Sequence[str]) -> list[int]:
    """Return the indexes of a page's digests that are among the packed ones."""
    own = _as_numbers("".join(page))
    known = set(own).intersection(_as_numbers(recent))
    return [at for at, one in enumerate(own) if one in known]


def indexes(recent: str, page: Sequence[str]) -> dict[int, int]:
    """Map the index of each of a page's known digests to its index among the packed ones."""
    found = positions(recent, page)
    known = {one: at for at, one in enumerate(_as_numbers(recent))} if found else {}
    own = _as_numbers("".join(page))
    return {at: known[own[at]] for at in found}


def length(recent: str) -> int:
    """Return the number of packed digests."""
    return len(recent) // _WIDTH


def have_identifier(items: Sequence[Any]) -> bool:
    """Return whether one field tells all items apart, so that equal items are the same record."""
    if not all(isinstance(one, dict) for one in items):
        return False
    return any(len({_encoded(one.get(name)) for one in items}) == len(items) for name in items[0])


def _as_numbers(packed: str) -> memoryview:
    """Read the eight characters of each digest as one number, which spares a string for each."""
    return memoryview(packed.encode()).cast("Q")


def _split(packed: str) -> list[str]:
    return [packed[at : at + _WIDTH] for at in range(0, len(packed), _WIDTH)]


def _plain(value: Any) -> float | str:
    return float(value) if isinstance(value, float) else str(value)


def _encoded(value: Any) -> bytes:
    try:
        return orjson.dumps(value, default=_plain, option=orjson.OPT_SORT_KEYS)
    except orjson.JSONEncodeError:  # An integer has more than 64 bits.
        return ascii(value).encode()
