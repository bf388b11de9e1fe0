"""What the other voters were heard to have on their disks, to be told when one comes back.

A follower says so by accepting entries, a leader by calling one committed. What must stay true: no
entry is kept here that an honest disk of that data folder may lack.
"""

from dataclasses import dataclass, field

from molecule.raft.links import Links
from molecule.wire.v1.raft_pb2 import HeldEntry


@dataclass(slots=True)
class Holdings:
    """Of one replica; outlives links and leaderships, and not its process."""

    links: Links
    _newest: dict[str, tuple[str, int, int]] = field(default_factory=dict)
    """By peer: the birth of its data folder, and term and index of an entry."""

    def note(self, peer: str, *, term: int, index: int) -> None:
        """The peer on the open link says that this entry is on its disk."""
        birth = self.links.birth(peer)
        if birth is None:
            return
        known, told = self._newest.get(peer), (birth, term, index)
        if known is None or known[0] != birth or known < told:
            self._newest[peer] = told

    def of(self, peer: str) -> HeldEntry:
        """The newest entry that this peer told here to be on its disk; without a term: none."""
        birth, term, index = self._newest.get(peer, ("", 0, 0))
        return HeldEntry(birth=birth, term=term, index=index)
