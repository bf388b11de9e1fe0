"""Track the current cluster configuration in a replica, and validate changes on the leader.

`membership_changes.py` defines the changes, and the core counts majorities. The replica calls
`refresh_configuration` after anything that may have changed the log.
"""

from dataclasses import dataclass

import structlog

from molecule.model.errors import ChangeInProgress, LeadershipMoving, LearnerBehind, UnknownMember
from molecule.raft.appends import Appends
from molecule.raft.catching_up import CatchingUp, LearnerProgress
from molecule.raft.changes import Change, Promote, Remove, planned, refuse_without_majority
from molecule.raft.configuration import Configuration
from molecule.raft.formation import Formation
from molecule.raft.keepalive import KeepAlives
from molecule.raft.leading import Leading
from molecule.raft.parts import Parts
from molecule.wire.v1 import raft_pb2

_log = structlog.get_logger()


@dataclass(slots=True)
class Membership:
    """The membership logic of one replica."""

    parts: Parts
    appends: Appends
    keep_alives: KeepAlives
    leading: Leading
    formation: Formation | None
    catching_up: CatchingUp
    _told: tuple[Configuration, Configuration] | None = None

    # --- any node -----------------------------------------------------------------------------

    def follow(self, now: float) -> Configuration | None:
        """Adopt the latest configuration in the log. Return it if it changed, otherwise None."""
        before = self.parts.others
        if not self.parts.follow_configuration(now):
            return None
        parts = self.parts
        self.keep_alives.rounds.follow(now, parts.others, parts.other_voters)
        self.appends.expect(set(parts.others) - set(before))
        return parts.configuration

    def introduce_when_changed(self) -> None:
        """Send a handshake to all peers if the latest or the committed configuration changed."""
        news = (self.parts.configuration, self.parts.committed_configuration)
        if self._told is not None and self._told[0] is news[0] and self._told[1] is news[1]:
            return
        self._told = news
        self.introduce_to_all()

    def introduce_to_all(self) -> None:
        """Send a handshake to every connected peer."""
        for peer in self.parts.links.peers_up():
            self.introduce_to(peer)

    def introduce_to(self, peer: str) -> None:
        """Send this node's data directory ID and its view of the membership to `peer`."""
        if self.formation is not None:
            parts = self.parts
            frame = self.formation.frame(parts.configuration, parts.committed_configuration)
            frame.formation.held.CopyFrom(self.appends.holdings.of(peer))
            parts.links.introduce(peer, frame)

    def hear(self, now: float, peer: str, told: raft_pb2.Formation) -> None:
        """Handle the handshake of `peer`."""
        if self.formation is None:
            return
        was_member, in_force = self.parts.is_member(peer), self.parts.configuration
        is_new = self.parts.links.birth(peer) is None
        self.parts.links.introduced(peer, told.birth, is_part=told.formed)
        self.formation.hear(peer, told, in_force)
        if is_new and not self.formation.is_as_known(peer, told, in_force):
            _log.warning("member_has_another_folder", peer=peer)
        self._doubt_older_disk(peer, told.held)
        if self.parts.core.is_leader and not was_member:
            self.appends.probe(now, peer)

    def _doubt_older_disk(self, peer: str, held: raft_pb2.HeldEntry) -> None:
        """Mark the log as needing repair if it lacks an entry that this node reported as durable.

        This happens when a disk is restored from an older copy. As with a lost log tail, this
        node's vote then counts only in a unanimous election.
        """
        journal = self.parts.journal
        told, here = (held.term, held.index), (journal.last_term, journal.last_index)
        if held.birth != self.parts.birth or told <= here or journal.is_doubtful:
            return
        journal.doubt()
        _log.warning("disk_is_older", peer=peer, acknowledged=held.index, here=here[1])

    # --- leader -------------------------------------------------------------------------------

    def plan(self, now: float, change: Change) -> Configuration | None:
        """Return the configuration to propose for `change`, or None if it is already in effect.

        Raises the errors of `apply_change`, ChangeInProgress, LearnerBehind, QuorumAtRisk, or
        LeadershipMoving. After LeadershipMoving, retry on the new leader.
        """
        parts = self.parts
        configuration = planned(parts.configuration, change, parts.bounds)
        if not parts.guards.one_change_at_a_time:
            return None if configuration is parts.configuration else configuration
        is_settled = parts.committed_configuration is parts.configuration
        if not is_settled or not parts.commit_is_complete():
            raise ChangeInProgress(
                "the previous membership change is not committed yet, or the leader was "
                "only just elected; retry shortly"
            )
        if configuration is parts.configuration:
            return None
        if isinstance(change, Promote):
            self._refuse_behind(now, change.node)
        if isinstance(change, Remove) and change.node == parts.me:
            self.leading.hand_over(now)
            raise LeadershipMoving(
                f"{parts.me} is the leader and cannot remove itself. It is transferring "
                "leadership; retry shortly"
            )
        refuse_without_majority(configuration, self.alive(now))
        return configuration

    def alive(self, now: float) -> tuple[str, ...]:
        """Return this node and the members that responded recently. Leader only."""
        alive = [self.parts.me]
        alive += [peer for peer in self.parts.others if self._is_alive(now, peer)]
        return tuple(sorted(alive))

    def learners(self, now: float) -> tuple[LearnerProgress, ...]:
        """Return the replication progress of each learner. Leader only."""
        core, journal = self.parts.core, self.parts.journal
        return tuple(
            LearnerProgress(
                node=learner,
                match_index=core.match_index(learner),
                last_index=journal.last_index,
                answers_in_time=self._answers_in_time(now, learner),
                needs_snapshot=core.next_index(learner) <= journal.head.index,
            )
            for learner in self.parts.configuration.learner_ids
        )

    def refuse_no_voter(self, node: str) -> None:
        """Raise UnknownMember unless `node` is a voter and can therefore become leader."""
        if node not in self.parts.voters:
            voters = ", ".join(self.parts.voters)
            raise UnknownMember(f"{node} is not a voter; the voters are {voters}", node=node)

    def begin(self) -> None:
        """Reset learner progress after winning an election."""
        self.catching_up.begin()

    def round(self, now: float) -> None:
        """Update the progress of the learners. Leader only."""
        configuration = self.parts.configuration
        if configuration.learners:
            learners, core = configuration.learner_ids, self.parts.core
            # Learners receive only committed entries, but a new leader does not know the commit
            # index yet.
            is_known = self.parts.commit_is_complete()
            goal = core.commit_index if is_known else self.parts.journal.last_index
            self.catching_up.round(now, learners, core.match_index, goal)

    def _refuse_behind(self, now: float, learner: str) -> None:
        if not self._answers_in_time(now, learner):
            raise LearnerBehind(
                f"{learner} does not have the whole log yet, or does not respond within "
                "an election timeout. It is still catching up; retry shortly",
                node=learner,
            )

    def _answers_in_time(self, now: float, learner: str) -> bool:
        return self._is_alive(now, learner) and self.catching_up.keeps_pace(now, learner)

    def _is_alive(self, now: float, peer: str) -> bool:
        if not self.parts.is_member(peer):
            return False
        heard = self.keep_alives.rounds.alive_since(peer)
        return now - heard < self.parts.timing.step_down
