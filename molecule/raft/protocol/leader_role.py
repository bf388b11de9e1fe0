"""The leader's work in each tick: choosing recipients, announcing commits and transfers.

Log matching and advancing the commit index are left to the core. The replica starts the role when
it wins an election, and ends it when it loses leadership.
"""

from dataclasses import dataclass
from typing import Final

from molecule.raft.core.replica_context import ReplicaContext
from molecule.raft.model.outbox import Outbox
from molecule.raft.protocol.elections import Elections
from molecule.raft.protocol.keepalive import KeepAlives
from molecule.raft.protocol.log_replication import LogReplication
from molecule.raft.protocol.snapshot_policy import SnapshotTracker

_APPEND_TIMEOUT_FACTOR: Final = 10
"""A working follower answers every append within this many maximum election timeouts."""


@dataclass(slots=True)
class LeaderRole:
    """The part of a replica's tick that runs only on the leader."""

    context: ReplicaContext
    replication: LogReplication
    elections: Elections
    keep_alives: KeepAlives
    snapshots: SnapshotTracker
    log_grew: bool = False
    _transfer_deadline: float | None = None
    _transfer_target: str | None = None
    _transfer_requested: bool = False

    def start(self, now: float) -> None:
        """Start leading after winning an election."""
        self.replication.become_leader()
        self.keep_alives.become_leader(now)
        self.log_grew = True

    def stop(self) -> None:
        """Clean up after losing leadership."""
        self._transfer_deadline = None
        self.context.journal.needed_above = None

    def must_step_down(self, now: float) -> bool:
        """Return whether a majority has stopped answering either keep-alives or appends.

        A leader whose appends go unanswered cannot commit anything. A follower with a full disk
        rejects appends, which counts as an answer, because another leader would do no better. A
        follower with a hung disk answers nothing at all.
        """
        if self.keep_alives.must_step_down(now):
            return True
        context = self.context
        if not (context.guards.majority_rounds and context.guards.one_append_in_flight):
            return False
        silent = self.replication.unresponsive_peers(
            now, _APPEND_TIMEOUT_FACTOR * context.timing.election_max
        )
        responsive = [voter for voter in context.voters if voter not in silent]
        return len(responsive) * 2 <= len(context.voters)

    @property
    def is_transferring(self) -> bool:
        """Whether a leadership transfer is in progress. New proposals are rejected meanwhile."""
        return self._transfer_deadline is not None

    def start_transfer(self, now: float, to: str | None = None) -> None:
        """Start a leadership transfer to `to`, or to the first voter that has the whole log.

        The transfer is abandoned after one election timeout.
        """
        if self.context.other_voters and self._transfer_deadline is None:
            self._transfer_deadline = now + self.context.timing.election_max
            self._transfer_target = to
            self._transfer_requested = False

    def append_recipients(self, now: float) -> tuple[bool | None, list[str]]:
        """Return whether the core should send appends now, and to which peers.

        None instead of a boolean leaves the decision to the core's own timer.
        """
        guards, grew = self.context.guards, self.log_grew
        self.log_grew = False
        if not guards.one_append_in_flight:
            behind = self.replication.peers_needing_snapshot()
            return grew or None, [p for p in self.context.links.peers_up() if p not in behind]
        receivers = self.replication.peers_needing_append(now)
        if not guards.keepalives and now >= self.keep_alives.next_at:
            # Without keep-alives, appends are the only heartbeat, as in the unmodified library.
            receivers = self.replication.ready_peers()
        return bool(receivers), receivers

    def needs_core_tick(self) -> bool:
        """Return whether a core tick could advance the commit index or detect a lost quorum."""
        is_behind = self.context.core.commit_index < self.context.journal.last_index
        return is_behind or not self.context.guards.majority_rounds

    def tick(self, now: float, out: Outbox) -> None:
        """Announce commits, request snapshots and send keep-alives after the core has ticked."""
        if self.context.guards.keepalives:
            self._announce_commit(now)
        behind = self.replication.peers_needing_snapshot()
        journal = self.context.journal
        if journal.needs_repair and self.context.commit_is_complete():
            # All voters compared their logs with this one in the election, and no other leader will
            # mark it as repaired.
            journal.mark_repaired()
        if behind:
            out.snapshots_wanted += self.snapshots.start_transfers(
                now, behind, head=journal.head.index
            )
        journal.needed_above = self.snapshots.needed_above(now, self._is_nearly_caught_up)
        self.keep_alives.tick(now, behind)
        self._advance_transfer(now)

    def wake_at(self, now: float) -> float:
        """Return the next time at which the leader has work to do without any input."""
        wake_at = min(self.keep_alives.wake_at(now), self.replication.wake_at(now))
        return wake_at if self._transfer_deadline is None else min(wake_at, self._transfer_deadline)

    def _is_nearly_caught_up(self, peer: str) -> bool:
        """Return whether normal log retention covers all entries that `peer` still needs."""
        last, kept = self.context.journal.last_index, self.context.limits.entries_kept
        return peer not in self.context.others or self.context.core.match_index(peer) + kept >= last

    def _announce_commit(self, now: float) -> None:
        """Send each peer the commit index, up to the entries sent to it, unless it was announced.

        See `pysyncobj_adapter.py`, finding 13.
        """
        for peer in self.context.others:
            if peer in self.context.standby_learners:
                continue  # Each append to it carries a commit index that covers its entries.
            index = self.replication.unsent_commit_index(peer)
            if index is not None:
                self.keep_alives.send(now, peer, 0, sent_through=index)
                self.replication.record_sent_commit(peer, index)

    def _advance_transfer(self, now: float) -> None:
        if self._transfer_deadline is None:
            return
        if now >= self._transfer_deadline:
            self._transfer_deadline = None
            return
        core, last = self.context.core, self.context.journal.last_index
        for peer in self.context.other_voters:
            if self._transfer_target not in (None, peer) or not self.context.is_member(peer):
                continue
            is_caught_up = core.match_index(peer) == core.commit_index == last
            if is_caught_up and not self._transfer_requested:
                self._transfer_requested = True
                self.elections.send_transfer_request(peer)
