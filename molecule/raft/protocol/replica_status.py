"""Read-only views of a replica's status, for the driver, the simulator and metrics."""

from dataclasses import dataclass

from molecule.raft.core.replica_context import ReplicaContext
from molecule.raft.model.configuration import Configuration
from molecule.raft.persistence.journal import Journal
from molecule.raft.protocol import takeover
from molecule.raft.protocol.elections import Elections
from molecule.raft.protocol.keepalive import KeepAlives
from molecule.raft.protocol.learner_progress import LearnerProgress
from molecule.raft.protocol.membership import Membership


@dataclass(frozen=True, slots=True)
class TakeoverStatus:
    """The facts about a replica that a takeover by the standby depends on."""

    birth: str
    generation: int
    next_generation: int
    superseded_by: int
    has_promised: bool
    leader: str
    """The leader, or an empty string unless it is in contact with this replica."""
    linked: tuple[str, ...]
    """The connected peers that are part of a cluster."""
    needs_repair: bool


class ReplicaStatus:
    """The read-only methods and properties of a replica."""

    _context: ReplicaContext
    _membership: Membership
    _elections: Elections
    _keep_alives: KeepAlives
    _frozen: bool

    @property
    def term(self) -> int:
        """The current Raft term. Use it only in logs and metrics."""
        return self._context.core.term

    @property
    def is_leader(self) -> bool:
        """Whether this node won the election of the current term.

        To lead the cluster, it must also commit a leadership claim.
        """
        return self._context.core.is_leader

    @property
    def leader_id(self) -> str | None:
        """The leader of the current term, or None if it is not known."""
        return self._context.core.leader_id

    def has_live_leader(self, now: float) -> bool:
        """Return whether the known leader appears to be alive.

        Without a majority no new term starts, so `leader_id` can keep naming a dead leader.
        """
        return self.is_leader or (
            self.leader_id is not None and self._elections.has_recent_leader_contact(now)
        )

    @property
    def commit_index(self) -> int:
        """The highest index known to be committed."""
        return self._context.core.commit_index

    @property
    def configuration(self) -> Configuration:
        """The latest configuration in the log, committed or not."""
        return self._context.configuration

    @property
    def is_change_committed(self) -> bool:
        """Whether the latest configuration is known to be committed."""
        return self._context.committed_configuration is self._context.configuration

    def learners(self, now: float) -> tuple[LearnerProgress, ...]:
        """Return the progress of each learner, or nothing if this node is not the leader."""
        return self._membership.learners(now) if self.is_leader else ()

    def voters_alive(self, now: float) -> tuple[str, ...]:
        """Return the voters that responded recently, including this node. Leader only."""
        alive = self._membership.alive(now) if self.is_leader else ()
        return tuple(node for node in alive if node in self._context.voters)

    def lags(self) -> dict[str, int]:
        """Return how many entries each other member lacks; empty unless this node leads."""
        if not self.is_leader:
            return {}
        last, core = self._context.journal.last_index, self._context.core
        return {peer: last - core.match_index(peer) for peer in self._context.others}

    def stored_indexes(self) -> dict[str, int]:
        """Return the last entry that each voter has on disk; empty unless this node leads."""
        context = self._context
        return {
            node: context.journal.durable_index
            if node == context.me
            else context.core.match_index(node)
            for node in (context.voters if self.is_leader else ())
        }

    def sync_age(self, now: float) -> float:
        """Return how long the current journal sync has been running, or 0 if there is none."""
        return self._keep_alives.sync_age(now)

    @property
    def standby_index(self) -> int:
        """The highest committed index that a majority of the standby replicas has on disk.

        It is 0 unless this node leads and has a standby. It can fall while a link is down.
        """
        context, core = self._context, self._context.core
        if not self.is_leader:
            return 0
        stored = sorted(
            context.journal.durable_index if node == context.me else core.match_index(node)
            for node in context.configuration.standby_ids
        )
        return min(stored[(len(stored) - 1) // 2], core.commit_index) if stored else 0

    @property
    def superseded_by(self) -> int:
        """The later generation that continues without this replica, or 0."""
        formation = self._membership.formation
        return formation.superseded_by if formation else 0

    def takeover_status(self, now: float) -> TakeoverStatus:
        """Return the facts about this replica that a takeover depends on."""
        context, formation = self._context, self._membership.formation
        return TakeoverStatus(
            birth=context.birth or "",
            generation=formation.generation if formation else 0,
            next_generation=takeover.next_generation(context, formation) if formation else 0,
            superseded_by=self.superseded_by,
            has_promised=bool(formation and formation.takeover_term),
            leader="" if self._elections.suspects_no_leader(now) else self.leader_id or "",
            linked=tuple(filter(context.links.birth_if_formed, context.links.peers_up())),
            needs_repair=context.journal.needs_repair,
        )

    def link_states(self) -> dict[str, bool]:
        """Return, for each other member, whether a link to it is open."""
        return {peer: self._context.links.is_up(peer) for peer in self._context.others}

    @property
    def is_frozen(self) -> bool:
        """Whether the replica has stopped for the installation of a snapshot."""
        return self._frozen

    @property
    def journal(self) -> Journal:
        """The journal that this replica writes to."""
        return self._context.journal
