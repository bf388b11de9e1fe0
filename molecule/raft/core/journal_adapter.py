# ruff: noqa: N802  # PySyncObj dictates the method names
"""Adapt Molecule's journal to the interface that PySyncObj expects.

Slices are limited to the size of one append, so that no call from the core touches the whole log.
The core never compacts the log.
"""

from typing import overload

from molecule.model.errors import BrokenInvariant
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence.journal import Journal
from molecule.raft.persistence.memory_log import Entry


class JournalAdapter:
    """Exposes a `Journal` through the methods that PySyncObj calls."""

    def __init__(self, journal: Journal, limits: RaftLimits) -> None:
        self._journal = journal
        self._log = journal.log
        self._limits = limits

    def __len__(self) -> int:
        return len(self._log.entries)

    @overload
    def __getitem__(self, place: int) -> Entry: ...
    @overload
    def __getitem__(self, place: slice) -> list[Entry]: ...
    def __getitem__(self, place: int | slice) -> Entry | list[Entry]:
        entries = self._log.entries
        if isinstance(place, int):
            return entries[place]
        start, stop, _ = place.indices(len(entries))
        if stop - start <= 1:
            return entries[start:stop]
        chosen = entries[start : min(stop, start + self._limits.append_entries_max)]
        size = 0
        for count, entry in enumerate(chosen, start=1):
            size += len(entry[0])
            # Return at least two entries, because the core slices from an entry to the end to see
            # whether anything follows it.
            if count > 1 and size >= self._limits.append_bytes_max:
                return chosen[:count]
        return chosen

    def add(self, command: bytes, index: int, term: int) -> None:
        """Append an entry."""
        self._journal.add((command, index, term))

    def deleteEntriesFrom(self, place: int) -> None:
        """Truncate the log from the given list offset onwards."""
        self._journal.truncate_from(self._log.entries[0][1] + place)

    def deleteEntriesTo(self, _place: int) -> None:
        """Raise BrokenInvariant, because the core must never compact the journal."""
        raise BrokenInvariant("PySyncObj tried to compact the journal")

    def clear(self) -> None:
        """Raise BrokenInvariant, because the core must never clear the journal."""
        raise BrokenInvariant("PySyncObj tried to clear the journal")

    def setCurrentTerm(self, term: int, voted_for: str | None) -> None:
        """Record the current term and the vote cast in it."""
        self._journal.set_term(term, voted_for)

    def getCurrentTerm(self) -> int:
        """Return the persisted term."""
        return self._journal.term

    def getVotedForNodeId(self) -> str | None:
        """Return the node that this node voted for in the persisted term."""
        return self._journal.voted_for

    def setRaftCommitIndex(self, index: int) -> None:
        """Do nothing. After a restart, the leader supplies the commit index."""

    def getRaftCommitIndex(self) -> int:
        """Return the index just before the first retained entry, which is certainly committed."""
        return self._journal.head.index

    def onOneSecondTimer(self) -> None:
        """Do nothing, because the journal is not flushed on a timer."""

    def _destroy(self) -> None:
        """Do nothing, because there is nothing to close."""
