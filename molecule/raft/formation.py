"""Form a new cluster from empty voters, and detect a voter whose disk was wiped later.

Each data directory gets a random ID (`birth`) when it is first used. The founding voters exchange
their IDs. A voter that knows all of them durably promises to form a cluster with exactly those IDs.
The cluster is formed once every voter has made the same promise. Forming needs all voters;
everything afterwards needs only a majority. No node votes before the cluster is formed, so nothing
can be lost before then.

If a voter's ID differs from the promised one, its data directory was wiped. It has lost votes and
entries that the others rely on, and must not take part.

A joining node never forms a cluster. It takes part once a member reports that the configuration
contains it with its data directory ID. A node that learns that it was removed with its current ID
stops permanently.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from molecule.raft.configuration import Configuration
from molecule.wire.v1 import raft_pb2
from molecule.wire.v1.raft_pb2 import RaftFrame

_NOBODY: Final = Configuration()


@dataclass(frozen=True, slots=True)
class FormationRecord:
    """The persisted formation state of a node.

    `births` holds the data directory IDs that it promised to form a cluster with. `is_formed` is
    true once all founders agreed, or the node was admitted.
    """

    births: Mapping[str, str]
    is_formed: bool
    generation: int = 0
    """The generation of the cluster since it was restored, or 0 if it was never restored."""


@dataclass(slots=True)
class Formation:
    """One node's side of the formation protocol. It keeps answering peers after formation."""

    cluster: str
    me: str
    voters: tuple[str, ...]
    birth: str
    promised: dict[str, str] = field(default_factory=dict)
    is_formed: bool = False
    generation: int = 0
    refusal: str | None = None
    """Why this node must not continue, or None."""
    is_out: bool = False
    """Whether the refusal is permanent and applies even if this node is already a member."""
    waits_because: str | None = None
    """Why this joining node is not admitted yet, according to the last member it heard from."""
    _contradicted_by: set[str] = field(default_factory=set)
    """Peers that know this node by a different data directory ID."""
    _heard: dict[str, str] = field(default_factory=dict)
    _agreed: set[str] = field(default_factory=set)
    _saving: FormationRecord | None = None
    _is_unsaved: bool = False

    def __post_init__(self) -> None:
        self._agreed.add(self.me)
        self._conclude()

    def record(self) -> FormationRecord:
        """Return the formation state that must be persisted."""
        return self._saving or FormationRecord(dict(self.promised), self.is_formed, self.generation)

    def take_unsaved(self) -> bool:
        """Return True once for each change of `record()`. Save the record, then call `saved`."""
        unsaved, self._is_unsaved = self._is_unsaved, False
        return unsaved

    def saved(self) -> None:
        """Report that the record is durable, so that it may be sent to peers."""
        if self._saving is not None:
            self.promised, self.is_formed = dict(self._saving.births), self._saving.is_formed
            self.generation = self._saving.generation
            self._saving = None
            self._conclude()

    @property
    def is_newcomer(self) -> bool:
        """Whether this node joins a cluster that other nodes formed."""
        return self.me not in self.voters

    @property
    def binding_refusal(self) -> str | None:
        """Why this node must stop now, or None."""
        return self.refusal if self.is_out or not self.is_formed else None

    def frame(self, in_force: Configuration, committed: Configuration) -> RaftFrame:
        """Return the formation frame to send on each new link and after each change."""
        # Once the log has a configuration, it defines the members. Until then, the founders' data
        # directory IDs do.
        members = in_force.members if in_force.index else ()
        return RaftFrame(
            formation=raft_pb2.Formation(
                cluster=self.cluster,
                birth=self.birth,
                births=self.promised,
                formed=self.is_formed,
                generation=self.generation,
                members={member.node: member.birth for member in members},
                removed=[
                    raft_pb2.RemovedMember(node=gone.node, birth=gone.birth)
                    for gone in committed.removed
                ],
            )
        )

    def hear(self, peer: str, told: raft_pb2.Formation, in_force: Configuration = _NOBODY) -> None:
        """Handle a peer's formation message. Set `refusal` if this node must not continue."""
        self._contradicted_by.discard(peer)
        if told.cluster != self.cluster:
            self.refusal = (
                f"{peer} belongs to cluster {told.cluster!r}, but this node belongs to "
                f"{self.cluster!r}. Correct the peer addresses or the cluster name"
            )
        elif self.is_formed and told.generation < self.generation:
            # The peer predates a restore, so what it knows about other nodes is outdated.
            return
        elif self.is_formed and told.generation > self.generation:
            self.is_out = True
            self.refusal = (
                f"{peer} reports that the cluster was restored without {self.me}, so this "
                "data directory predates the restore. Keep it for inspection, give this "
                "node an empty data directory and join it again"
            )
        elif any((gone.node, gone.birth) == (self.me, self.birth) for gone in told.removed):
            self.is_out = True
            self.refusal = (
                f"{peer} reports that {self.me} was removed from the cluster. To rejoin "
                "it as a new member, give it an empty data directory"
            )
        elif not self.is_newcomer and self._is_known_otherwise(told):
            # This also applies to a node that formed a new single-voter cluster on an empty
            # directory.
            self._contradicted_by.add(peer)
            if self.is_as_known(peer, told, in_force) or self._most_contradict(in_force):
                self.is_out = True
                self.refusal = self._emptied(peer)
        elif not self.is_formed:
            if self.is_newcomer:
                self._hear_as_newcomer(peer, told)
            else:
                self._hear_as_founder(peer, told)

    def is_as_known(self, peer: str, told: raft_pb2.Formation, in_force: Configuration) -> bool:
        """Return whether `peer` has its expected data directory ID, or none is expected.

        A peer with a different ID may be using the directory of another cluster. In that case the
        peer is wrong, and its message alone must not stop a voter that all other nodes know.
        """
        known = in_force.member(peer)
        birth = self.promised.get(peer) if known is None else known.birth
        return not birth or birth == told.birth

    def _most_contradict(self, in_force: Configuration) -> bool:
        return len(self._contradicted_by) * 2 > len(in_force.voters or self.voters)

    def _is_known_otherwise(self, told: raft_pb2.Formation) -> bool:
        known = told.members or told.births
        return known.get(self.me, self.birth) != self.birth

    def _emptied(self, peer: str) -> str:
        return (
            f"this voter's data directory was emptied: {peer} knows {self.me} by a "
            "different data directory ID. A voter without its journal could lose "
            "acknowledged writes. Restore the old data directory, or remove this node "
            "from the cluster and join it again"
        )

    def _hear_as_newcomer(self, peer: str, told: raft_pb2.Formation) -> None:
        birth = told.members.get(self.me)
        if birth == self.birth:
            self.waits_because = None
            if self._saving is None:
                self._save({}, is_formed=True, generation=told.generation)
        elif birth is None:
            self.waits_because = f"{peer} does not list this node as a member yet"
        else:
            # Keep waiting, because this peer may not know yet that the old member was replaced.
            self.waits_because = (
                f"{peer} knows {self.me} by a different data directory ID; remove that member first"
            )

    def _hear_as_founder(self, peer: str, told: raft_pb2.Formation) -> None:
        known = told.members or told.births
        is_left_out = bool(known) and self.me not in known
        if told.formed and (is_left_out or not (told.births or self.promised)):
            self.refusal = (
                f"{self.me} is configured as a founding voter, but the existing cluster "
                f"of {peer} does not know it. To join an existing cluster, set `join: "
                "true` and list its members in `peers`"
            )
            return
        if is_left_out:
            self.refusal = (
                f"{peer} is forming a cluster of {', '.join(sorted(known))}, without "
                f"{self.me}. Set the same `peers` on all founding nodes. No work has been "
                "accepted yet, so empty their data directories and start them again"
            )
            return
        if told.formed:
            self._save(dict(told.births) or self.promised, is_formed=True)
            return
        expected = self.promised.get(peer)
        if expected is not None and expected != told.birth:
            self.refusal = (
                f"the data directory of {peer} was emptied while the cluster was forming. "
                "No work has been accepted yet, so empty the data directories of all "
                "voters and start them again"
            )
            return
        if peer not in self.voters:
            # The peer is a joining node that started early. It waits until the cluster exists.
            return
        self._heard[peer] = told.birth
        if self.promised and dict(told.births) == self.promised:
            self._agreed.add(peer)
        self._conclude()

    def _conclude(self) -> None:
        if self.is_formed or self._saving is not None:
            return
        if not self.promised:
            births = {**self._heard, self.me: self.birth}
            if set(births) == set(self.voters):
                self._save(births, is_formed=False)
        elif self._agreed == set(self.voters):
            self._save(self.promised, is_formed=True)

    def _save(self, births: Mapping[str, str], *, is_formed: bool, generation: int = 0) -> None:
        self._saving = FormationRecord(dict(births), is_formed, generation)
        self._is_unsaved = True
