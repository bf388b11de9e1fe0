"""Deliver committed entries from the log in order, each index exactly once."""

from dataclasses import dataclass

from molecule.raft.model.outbox import Committed
from molecule.raft.persistence.memory_log import COMMAND, Entry, Log


@dataclass(slots=True)
class CommitCursor:
    """The position of the last delivered entry. `index` starts at the head of the log."""

    index: int

    def take(self, log: Log, until: int) -> list[Committed]:
        """Return the entries up to index `until` that have not been delivered yet."""
        if until <= self.index:
            return []
        first = log.head.index
        new = log.entries[self.index + 1 - first : until + 1 - first]
        self.index = until
        return to_committed(new)


def to_committed(entries: list[Entry]) -> list[Committed]:
    """Convert log entries for the state machine. Entries other than commands get empty data."""
    return [
        Committed(index, term, command[1:] if command[:1] == COMMAND else b"")
        for command, index, term in entries
    ]
