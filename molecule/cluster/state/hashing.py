"""Hashes for comparing replicas: a rolling hash of the log and a full hash of the rows.

Invariant: equal logs give equal hashes on every replica, regardless of Python's version or hash
seed.
"""

import hashlib
from collections.abc import Iterable
from typing import Final

from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.entry_changes import Row

_SIZE: Final = 16

START: Final = bytes(_SIZE)
"""The rolling hash before the first entry."""


def next_rolling_hash(previous: bytes, entry: bytes, outcomes: Iterable[Outcome]) -> bytes:
    """Return the next rolling hash from the previous one, an entry and its outcomes."""
    digest = hashlib.blake2b(previous, digest_size=_SIZE)
    digest.update(len(entry).to_bytes(8, "big"))
    digest.update(entry)
    for outcome in outcomes:
        head = outcome.value if isinstance(outcome, Applied) else outcome.reason
        # Facts contain only strings, integers and booleans, so their repr is the same everywhere.
        digest.update(repr((head, sorted(outcome.facts.items()))).encode())
    return digest.digest()


def fingerprint(text: str) -> bytes:
    """Return a short digest of a string, for comparison only and not for display."""
    return hashlib.blake2b(text.encode(), digest_size=_SIZE).digest()


def hash_rows(rows: Iterable[Row]) -> bytes:
    """Return the hash of a whole state, computed over its rows sorted by table and key."""
    digest = hashlib.blake2b(digest_size=_SIZE)
    for table, key, value in sorted(rows, key=lambda row: row[:2]):
        for part in (table.encode(), key.encode(), value or b""):
            digest.update(len(part).to_bytes(8, "big"))
            digest.update(part)
    return digest.digest()
