"""Decide which followers need a snapshot, and which received snapshots to install.

The snapshot data itself is transferred outside the replica. See
`pysyncobj_adapter.py`, finding 10.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

from molecule.model.errors import DamagedData
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import Guards
from molecule.raft.persistence.journal import INITIAL_HEAD, Journal

_LOAD_TIMEOUT_SECONDS: Final = 600.0
"""How long a follower may take to load a snapshot and ask for the entries that follow it."""


@dataclass(slots=True)
class SnapshotTracker:
    """The leader's record of followers that need a snapshot, with one transfer each at a time."""

    pause_seconds: float
    _in_progress: set[str] = field(default_factory=set)
    _retry_at: dict[str, float] = field(default_factory=dict)
    _needs: dict[str, int] = field(default_factory=dict)
    """For each peer that is sent a snapshot, an index that the snapshot includes. The journal must
    keep all later entries for that peer.
    """
    _ended_at: dict[str, float] = field(default_factory=dict)

    def start_transfers(self, now: float, behind: Iterable[str], *, head: int) -> list[str]:
        """Return the peers in `behind` to start sending a snapshot to now.

        The snapshot must include the entry at index `head`.
        """
        wanted = [
            peer
            for peer in behind
            if peer not in self._in_progress and self._retry_at.get(peer, now) <= now
        ]
        self._in_progress.update(wanted)
        self._needs.update(dict.fromkeys(wanted, head))
        return wanted

    def needed_above(self, now: float, is_caught_up: Callable[[str], bool]) -> int | None:
        """Return the index after which the journal must retain all entries, or None.

        Without those entries, a follower would need a new snapshot each time it had installed one.
        """
        if not self._needs:
            return None
        for peer in self._needs.keys() - self._in_progress:
            is_late = now - self._ended_at.get(peer, now) > _LOAD_TIMEOUT_SECONDS
            if is_late or is_caught_up(peer):
                del self._needs[peer]
        return min(self._needs.values(), default=None)

    def transfer_ended(self, now: float, peer: str) -> None:
        """Record that a transfer succeeded or failed, and delay the next one to `peer` briefly."""
        self._in_progress.discard(peer)
        self._ended_at[peer] = now
        self._retry_at[peer] = now + self.pause_seconds


def is_worth_installing(mark: SnapshotMark, *, commit_index: int, own_snapshots: bool) -> bool:
    """Return whether a snapshot is ahead of the local commit index.

    Installing any other snapshot would only lose entries.
    """
    return mark.index > commit_index or not own_snapshots


def align_journal_with_snapshot(
    journal: Journal, snapshot: SnapshotMark | None, guards: Guards
) -> None:
    """Start the journal's log at `snapshot`. Raises DamagedData if the two do not match."""
    if snapshot is None:
        if journal.head != INITIAL_HEAD:
            raise DamagedData(
                f"the journal starts at entry {journal.head.index + 1}, but there is no "
                "snapshot of the earlier entries, so the state was lost. Restore it, or "
                "remove this node from the cluster and join it again",
                journal_first=journal.head.index + 1,
            )
        return
    if not guards.own_snapshots and journal.head != snapshot:
        journal.forget_all_above(snapshot)
        return
    if not journal.start_at_snapshot(snapshot):
        raise DamagedData(
            f"the journal (entries {journal.head.index} to {journal.last_index}) does not "
            f"match the snapshot at entry {snapshot.index} in term {snapshot.term}: one "
            "of them was replaced or is corrupt. Restore both from the same point in "
            "time, or remove this node from the cluster and join it again",
            journal_last=journal.last_index,
            snapshot=snapshot.index,
        )
