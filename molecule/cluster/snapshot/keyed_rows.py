"""Encode and decode the snapshot rows of the keyed store.

A voter loads only the counts and the salt. Its state store keeps the entries in a table of their
own, from which they are read on demand.
"""

from collections.abc import Iterator
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import DirtyMarks, Row
from molecule.cluster.state.hashing import fingerprint
from molecule.model.runtime.keyed_entries import TABLE, Entry

_COUNTS: Final = "keyed_counts"
_SALT: Final = "keyed_salt"


def mark_changed(state: ClusterState, dirty: DirtyMarks) -> None:
    """Mark the rows that the current log entry has changed."""
    for key, space in state.keyed.take_changed(state.index).items():
        dirty.mark(TABLE, key.hex())
        dirty.mark(_COUNTS, space)


def choose_salt(state: ClusterState, dirty: DirtyMarks) -> None:
    """Choose the salt of digests once, before the first key is stored."""
    if not state.keyed.salt and not state.keyed.total and state.nodes:
        # The state machine has no randomness of its own, but each node registers a random id.
        state.keyed.salt = fingerprint(" ".join(sorted(one.life for one in state.nodes.values())))
        dirty.mark(_SALT, "")


def all_rows(state: ClusterState) -> Iterator[Row]:
    """Yield all rows, including the entries that are only on disk."""
    if state.keyed.salt:
        yield _SALT, "", state.keyed.salt
    for space in state.keyed.counts:
        yield _COUNTS, space, _encode_count(state, space)
    for key, entry in state.keyed.between():
        yield TABLE, key.hex(), entry.encode()


def _encode_entry(state: ClusterState, key: str) -> bytes | None:
    entry = state.keyed.read(bytes.fromhex(key))
    return None if entry is None else entry.encode()


def _restore_entry(state: ClusterState, key: str, row: bytes) -> None:
    state.keyed.load(bytes.fromhex(key), Entry.decode(row))


def _encode_count(state: ClusterState, space: str) -> bytes | None:
    count = state.keyed.count(space)
    return b"%d" % count if count else None


def _restore_count(state: ClusterState, space: str, row: bytes) -> None:
    state.keyed.counts[space] = int(row)
    state.keyed.total += int(row)


def _encode_salt(state: ClusterState, _key: str) -> bytes | None:
    return state.keyed.salt


def _restore_salt(state: ClusterState, _key: str, row: bytes) -> None:
    state.keyed.salt = row


ENCODERS: Final = {TABLE: _encode_entry, _COUNTS: _encode_count, _SALT: _encode_salt}
READERS: Final = {TABLE: _restore_entry, _COUNTS: _restore_count, _SALT: _restore_salt}
