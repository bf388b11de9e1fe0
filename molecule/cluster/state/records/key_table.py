"""The parts of key tables and key claims that are in memory.

`key_table_changes.py` and `key_claims.py` change them.

Invariant: the indexes of a table match its rows.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from molecule.model.document import DocumentRef
from molecule.model.naming.ids import ExecutionId


class TableName(NamedTuple):
    """The name of a key table, scoped to an environment."""

    environment: str
    table: str


@dataclass(frozen=True, slots=True)
class KeyRow:
    """A table row: its value as JSON, and its secondary unique keys."""

    value: str
    unique: tuple[tuple[str, str], ...] = ()
    changed_at_ms: int = 0
    tags: str = ""
    """The types in `value`. They are interned, and do not count against size limits."""

    def size_bytes(self, key: str) -> int:
        """Return the size counted against the table limits when stored under `key`."""
        texts = (key, self.value, *(part for pair in self.unique for part in pair))
        return sum(len(text.encode()) for text in texts)


@dataclass(slots=True)
class KeyTable:
    """The rows of one table, by key. Only the state machine changes it."""

    rows: dict[str, KeyRow] = field(default_factory=dict)
    unique_index: dict[tuple[str, str], str] = field(default_factory=dict)
    """Secondary index: (unique key name, value) -> row key."""
    stored_rows: int = 0
    """The number of further rows, which are in the keyed store; see `stored_rows.py`."""
    stored_bytes: int = 0
    stored_unique: dict[str, int] = field(default_factory=dict)
    """The number of stored rows that have each unique key."""


@dataclass(frozen=True, slots=True)
class Claim:
    """A key claimed by an effect of an execution, so that no other does the same work."""

    effect: bytes
    """Fingerprint of the effect key; the same in every attempt and redrive."""
    execution: ExecutionId
    until_ms: int = 0
    """Cluster time at which the claim expires; 0 while its execution is unfinished."""
    others: tuple[ExecutionId, ...] = ()
    """Other unfinished retries of the same execution that share the claim."""


@dataclass(frozen=True, slots=True)
class KeySet:
    """A claim set or a read record; see `rules/data/key_sets.py`."""

    execution: ExecutionId
    parts: tuple[DocumentRef, ...]
    serial: int = 0
    """The order of claim sets. If two hold a key, the older one has claimed it."""
    window_ms: int = 0
    until_ms: int = 0
    """The expiry time, or 0 for a claim set whose execution has not finished."""
    released: tuple[bytes, ...] = ()
    """The fingerprints of the effects whose entries no longer count."""
    environment: str = ""
    """The environment whose workers may read a claim set. Empty if it is unknown."""
