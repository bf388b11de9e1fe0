"""Remember the latest entry that each peer reported as durable, to detect a rolled-back disk.

A follower reports an entry by accepting it, and a leader by announcing it as committed. When the
peer reconnects, it is sent the entry's term and index, so that it can check that it still has the
entry.

Invariant: an entry is recorded only if an intact disk with that data directory ID must have it.
"""

from dataclasses import dataclass, field

from molecule.raft.core.peer_links import Links
from molecule.wire.v1.raft_pb2 import HeldEntry


@dataclass(slots=True)
class DurableEntryTracker:
    """The latest durable entry of each peer. It survives reconnects and terms, but not restarts."""

    # Known limit: this is kept only in memory. A voter restored from an older disk copy is detected
    # only by peers that exchanged entries with it and have not restarted since.

    links: Links
    _newest: dict[str, tuple[str, int, int]] = field(default_factory=dict)
    """For each peer, its data directory ID and the term and index of the entry."""

    def record(self, peer: str, *, term: int, index: int) -> None:
        """Record that the currently connected `peer` has this entry on disk."""
        birth = self.links.birth(peer)
        if birth is None:
            return
        previous, reported = self._newest.get(peer), (birth, term, index)
        if previous is None or previous[0] != birth or previous < reported:
            self._newest[peer] = reported

    def latest(self, peer: str) -> HeldEntry:
        """Return the latest entry that `peer` reported as durable, with term 0 if none."""
        birth, term, index = self._newest.get(peer, ("", 0, 0))
        return HeldEntry(birth=birth, term=term, index=index)
