"""The writes that a sync has made, with the values that they replaced."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

KEEP_MS: Final = 30 * 86_400_000
BYTES_MAX: Final = 256 * 1024 * 1024
UNDONE: Final = "\0undone"
"""Replaces the agreed value of a field that an undo has restored, so that it counts as changed."""
KEEP: Final = "keep"
"""The kind of an entry that is no write, but has a child just before its parent's deletion."""
NOT_KEPT: Final = "(not kept)"
"""Among a deleted record's values, the list of the fields that were too large or unreadable."""
UNMAPPED: Final = "(unmapped) "
"""Before the name of a removed line, it names the line's fields that the mapping does not use."""

_Values = Mapping[str, Any]


class Former(NamedTuple):
    """The values that a write replaces. Its intent holds them until its outcome is known."""

    values: _Values
    """Whole, and in the form in which the side can be given them again."""
    sent: _Values
    """The new values, of which long ones are shortened."""
    execution: str
    at_ms: int
    is_undo: bool = False
    replaces: Any = None
    """For a create that restores a deleted record, the ID of that record."""
    reverses: str = ""


class Entry(NamedTuple):
    """One write to one record. This is stored, so a new field must come last and have a default."""

    kind: str
    """A `WriteKind`, or `KEEP`."""
    side: int
    source_id: Any
    target_id: Any
    at_ms: int
    execution: str
    identity: str
    """The start of `RecordRules.identity`, within which the IDs are valid."""
    keys: _Values
    """The match values, by which an erasure finds the entry after its link is gone."""
    before: _Values
    """The written fields, or the whole record of a deletion. Unreadable fields are absent."""
    after: _Values
    is_undo: bool = False
    """Whether an undo has made the write, or the write copies a value that an undo restored."""
    is_certain: bool = True
    """False if the response was lost, and the record then showed neither of the two values."""
    replaces: Any = None
    """The ID of the deleted record that this create has restored."""
    reverses: str = ""
    """The execution that an undo has selected for this write."""
    copies: Mapping[str, str] | None = None
    """For each written line that is paired by its own ID, the token of the other side's line."""

    @property
    def ids(self) -> tuple[Any, Any]:
        """The IDs by side."""
        return self.source_id, self.target_id

    @property
    def is_erased(self) -> bool:
        """Whether an erasure has removed the IDs and values."""
        return self.source_id is None and self.target_id is None

    def erased(self) -> Entry:
        """Return the entry without anything about its record."""
        return self._replace(
            source_id=None, target_id=None, keys={}, before={}, after={}, replaces=None, copies=None
        )


class Retention(NamedTuple):
    """The bounds of one record type's history."""

    keep_ms: int = KEEP_MS
    bytes_max: int = BYTES_MAX


class Span(NamedTuple):
    """The period that a history covers. Zero stands for none."""

    first_ms: int = 0
    """The time of the oldest entry."""
    removed_ms: int = 0
    """The time of the newest entry that was removed."""
    is_cut: bool = False
    """Whether entries are missing that only the size limit has removed."""


@dataclass(frozen=True, slots=True)
class Selection:
    """The entries that have all the given properties. `side` is the one that `id` belongs to."""

    execution: str = ""
    since_ms: int = 0
    until_ms: int = 2**62
    id: str = ""
    side: int | None = None

    def includes(self, entry: Entry) -> bool:
        """Return whether an entry is selected."""
        if self.execution not in ("", entry.execution):
            return False
        if not self.since_ms <= entry.at_ms <= self.until_ms:
            return False
        ids = entry.ids if self.side is None else (entry.ids[self.side],)
        return not self.id or any(one is not None and str(one) == self.id for one in ids)
