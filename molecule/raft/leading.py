"""The leader's work in each tick: choosing recipients, announcing commits and transfers.

Log matching and advancing the commit index are left to the core. The replica starts the role when
it wins an election, and ends it when it loses leadership.
"""

from dataclasses import dataclass
from typing import Final

from molecule.raft.appends import Appends
from molecule.raft.elections import Elections
from molecule.raft.keepalive import KeepAlives
from molecule.raft.outbox import Outbox
from molecule.raft.parts import Parts
from molecule.raft.snapshots import SnapshotNeeds

_UNANSWERED: Final = 10
"""A working follower answers every append within this many maximum election timeouts."""


@dataclass(slots=True)
class Leading:
    """The part of a replica's tick that runs only on the leader."""

    parts: Parts
    appends: Appends
    elections: Elections
    keep_alives: KeepAlives
    snapshots: SnapshotNeeds
    log_grew: bool = False
    _hand_over_until: float | None = None
    _hand_over_to: str | None = None
    _is_asked: bool = False

    def begin(self, now: float) -> None:
        """Start leading after winning an election."""
        self.appends.lead()
        self.keep_alives.lead(now)
        self.log_grew = True

    def end(self) -> None:
        """Clean up after losing leadership."""
        self._hand_over_until = None
        self.parts.journal.needed_above = None

    def must_step_down(self, now: float) -> bool:
        """Return whether a majority has stopped answering either keep-alives or appends.

        A leader whose appends go unanswered cannot commit anything. A follower with a full disk
        rejects appends, which counts as an answer, because another leader would do no better. A
        follower with a hung disk answers nothing at all.
        """
        if self.keep_alives.must_step_down(now):
            return True
        parts = self.parts
        if not (parts.guards.majority_rounds and parts.guards.one_append_in_flight):
            return False
        silent = self.appends.unanswered_for(now, _UNANSWERED * parts.timing.election_max)
        heard = [voter for voter in parts.voters if voter not in silent]
        return len(heard) * 2 <= len(parts.voters)

    @property
    def is_handing_over(self) -> bool:
        """Whether a leadership transfer is in progress. New proposals are rejected meanwhile."""
        return self._hand_over_until is not None

    def hand_over(self, now: float, to: str | None = None) -> None:
        """Start a leadership transfer to `to`, or to the first voter that has the whole log.

        The transfer is abandoned after one election timeout.
        """
        if self.parts.other_voters and self._hand_over_until is None:
            self._hand_over_until = now + self.parts.timing.election_max
            self._hand_over_to = to
            self._is_asked = False

    def receivers(self, now: float) -> tuple[bool | None, list[str]]:
        """Return whether the core should send appends now, and to which peers.

        None instead of a boolean leaves the decision to the core's own timer.
        """
        guards, grew = self.parts.guards, self.log_grew
        self.log_grew = False
        if not guards.one_append_in_flight:
            behind = self.appends.behind_journal()
            return grew or None, [p for p in self.parts.links.peers_up() if p not in behind]
        receivers = self.appends.lacking(now)
        if not guards.keepalives and now >= self.keep_alives.next_at:
            # Without keep-alives, appends are the only heartbeat, as in the unmodified library.
            receivers = self.appends.free_peers()
        return bool(receivers), receivers

    def has_to_count(self) -> bool:
        """Return whether a core tick could advance the commit index or detect a lost quorum."""
        is_behind = self.parts.core.commit_index < self.parts.journal.last_index
        return is_behind or not self.parts.guards.majority_rounds

    def round(self, now: float, out: Outbox) -> None:
        """Announce commits, request snapshots and send keep-alives after the core has ticked."""
        if self.parts.guards.keepalives:
            self._tell_commit(now)
        behind = self.appends.behind_journal()
        journal = self.parts.journal
        if journal.is_doubtful and self.parts.commit_is_complete():
            # All voters compared their logs with this one in the election, and no other leader will
            # mark it as repaired.
            journal.trust()
        if behind:
            out.snapshots_wanted += self.snapshots.wanted(now, behind, head=journal.head.index)
        journal.needed_above = self.snapshots.needed_above(now, self._has_nearly_all)
        self.keep_alives.round(now, behind)
        self._ask_to_take_over(now)

    def wake_at(self, now: float) -> float:
        """Return the next time at which the leader has work to do without any input."""
        wake_at = min(self.keep_alives.wake_at(now), self.appends.wake_at(now))
        return wake_at if self._hand_over_until is None else min(wake_at, self._hand_over_until)

    def _has_nearly_all(self, peer: str) -> bool:
        """Return whether normal log retention covers all entries that `peer` still needs."""
        last, kept = self.parts.journal.last_index, self.parts.bounds.entries_kept
        return peer not in self.parts.others or self.parts.core.match_index(peer) + kept >= last

    def _tell_commit(self, now: float) -> None:
        """Send the commit index to peers that can use it and did not get it in an append.

        See docs/consensus.md, finding 13.
        """
        for peer in self.parts.others:
            index = self.appends.commit_to_tell(peer)
            if index is not None:
                self.keep_alives.tell(now, peer, 0)
                self.appends.told_commit(peer, index)

    def _ask_to_take_over(self, now: float) -> None:
        if self._hand_over_until is None:
            return
        if now >= self._hand_over_until:
            self._hand_over_until = None
            return
        core, last = self.parts.core, self.parts.journal.last_index
        for peer in self.parts.other_voters:
            if self._hand_over_to not in (None, peer) or not self.parts.is_member(peer):
                continue
            has_all = core.match_index(peer) == core.commit_index == last
            if has_all and not self._is_asked:
                self._is_asked = True
                self.elections.hand_over(peer)
