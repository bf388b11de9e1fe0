"""Leader election: the election timer, pre-vote, and the filtering of votes.

The core counts and persists votes. This module decides when the core campaigns (only after winning
a pre-vote), which vote requests reach it, and which responses count. See
`pysyncobj_adapter.py`, findings 1, 5 and 6.
"""

from dataclasses import dataclass, field
from typing import Final

from molecule.raft.core.replica_context import ReplicaContext
from molecule.wire.v1.raft_pb2 import (
    PreVoteAnswer,
    PreVoteRequest,
    RaftFrame,
    TermTooLow,
    TransferLeadership,
    VoteAnswer,
    VoteRequest,
)

_SYNC_TIME_DECAY: Final = 0.9
_MISSED_ELECTIONS: Final = 3
"""The number of maximum election timeouts without leader contact after which a majority would have
elected a new leader.
"""


@dataclass(slots=True)
class Ballot:
    """The votes granted in one election or pre-vote, counting each voter once.

    A voter that lost the tail of its log may have acknowledged entries that it no longer has. Its
    vote, or its own candidacy, is safe only in a unanimous election, because then every node that
    still holds such an entry has compared its log with the candidate's.
    """

    me: str
    voters: tuple[str, ...]
    term: int
    needs_unanimity: bool
    _unconditional: set[str] = field(default_factory=set)
    _conditional: set[str] = field(default_factory=set)
    _counted: set[str] = field(default_factory=set)

    def accepts(self, peer: str, term: int) -> bool:
        """Return whether a response from `peer` in `term` belongs to this ballot."""
        return term == self.term and peer in self.voters

    def grant(self, peer: str, *, only_if_unanimous: bool) -> list[str]:
        """Record a vote, and return the peers whose votes count now but did not before.

        A vote with `only_if_unanimous` counts only once every voter has granted its vote.
        """
        (self._conditional if only_if_unanimous else self._unconditional).add(peer)
        countable = self._countable() - self._counted
        self._counted |= countable
        return sorted(countable)

    @property
    def is_won(self) -> bool:
        """Whether the countable votes, including the candidate's own, win the election."""
        if self.needs_unanimity and len(self._counted) + 1 < len(self.voters):
            return False
        return (len(self._counted) + 1) * 2 > len(self.voters)

    def _countable(self) -> set[str]:
        granted = self._unconditional | self._conditional
        if len(granted | {self.me}) == len(self.voters):
            return granted
        return set() if self.needs_unanimity else self._unconditional


@dataclass(slots=True)
class Elections:
    """The election timer, pre-vote and voting logic of one node."""

    context: ReplicaContext
    deadline: float
    _leader_contact_at: float = float("-inf")
    _last_leader: str | None = None
    _pre_vote: Ballot | None = None
    _vote: Ballot | None = None
    _is_transfer: bool = False
    _slowest_sync: float = 0.0
    """A decaying maximum of recent sync times. An election waits for two syncs: the candidate's and
    each voter's.
    """
    _yielded_to: set[str] = field(default_factory=set)
    """Peers that were given time to campaign since this node last heard from a leader."""

    # --- the timer ----------------------------------------------------------------------------

    def restart_timer(self, now: float) -> None:
        """Restart the election timer with a random timeout, which makes split votes rare."""
        timing = self.context.timing
        spread = timing.election_max - timing.election_min
        self.deadline = now + timing.election_min + spread * self._random_factor()

    def _random_factor(self) -> float:
        """Return a number from 0 to 1, or from 1 to 2 on a voter that campaigns last."""
        return self.context.rng.random() + self.context.timing.campaigns_last

    def record_sync_time(self, seconds: float) -> None:
        """Record how long a journal sync took."""
        bounded = min(seconds, self.context.timing.election_max)
        self._slowest_sync = max(bounded, self._slowest_sync * _SYNC_TIME_DECAY)

    def _wait_for_votes(self, now: float) -> None:
        """Restart the timer with extra time for the disk syncs that votes must wait for."""
        self.restart_timer(now)
        self.deadline += 2 * self._slowest_sync

    def wake_at(self) -> float:
        """Return when the election timer expires, or infinity if this node is not a voter."""
        if not self.context.is_voter:
            return float("inf")
        if self.context.guards.pre_vote:
            return self.deadline
        return self.context.core.election_deadline

    def record_leader_contact(self, now: float, leader: str) -> None:
        """Record contact from the leader of the current term and restart the timer."""
        self._leader_contact_at, self._last_leader = now, leader
        self._pre_vote = self._vote = None
        self._yielded_to.clear()
        self.restart_timer(now)

    def link_broke(self, now: float, peer: str) -> None:
        """Shorten the election timer if the link to the leader broke. A pre-vote still follows."""
        if peer == self._last_leader and not self.context.core.is_leader:
            soon = now + self.context.timing.election_min / 3 * self._random_factor()
            self.deadline = min(self.deadline, soon)

    def suspects_no_leader(self, now: float) -> bool:
        """Return whether this node has no evidence of a live leader."""
        if self.context.core.is_leader:
            return False
        leader = self._last_leader
        if leader is not None and not self.context.links.is_up(leader):
            return True
        return now - self._leader_contact_at >= self.context.timing.election_min

    def has_recent_leader_contact(self, now: float) -> bool:
        """Return whether a leader was heard from so recently that a successor is unlikely."""
        return now - self._leader_contact_at < _MISSED_ELECTIONS * self.context.timing.election_max

    def tick(self, now: float, *, disk_hangs: bool) -> None:
        """Start a pre-vote if the election timer has expired."""
        context = self.context
        if not context.guards.pre_vote or context.core.is_leader or not context.is_voter:
            return
        if context.core.is_candidate and not disk_hangs and not self._own_vote_is_durable():
            # No vote request has been sent yet. A new campaign would only restart the wait for the
            # disk.
            self._wait_for_votes(now)
        if now < self.deadline:
            return
        self.restart_timer(now)
        if disk_hangs or not self._may_lead():
            return
        if len(context.voters) == 1:
            self._campaign(now, announced=False)
            return
        journal = context.journal
        # Votes that are still in flight count until the next campaign starts.
        self._pre_vote = self._new_ballot(context.core.term + 1)
        for peer in context.other_voters:
            request = PreVoteRequest(
                term=context.core.term + 1,
                last_index=journal.last_index,
                last_term=journal.last_term,
            )
            context.send(peer, RaftFrame(pre_vote_request=request))

    def _own_vote_is_durable(self) -> bool:
        journal = self.context.journal
        return journal.durable_position >= journal.term_position

    def _may_lead(self) -> bool:
        # A leader that has no space for its first entry could not commit anything.
        return self.context.is_voter and self.context.journal.has_space(
            self.context.limits.reserve_bytes, 1
        )

    def _new_ballot(self, term: int) -> Ballot:
        return Ballot(self.context.me, self.context.voters, term, self._log_needs_repair())

    def _log_needs_repair(self) -> bool:
        return self.context.journal.needs_repair and self.context.guards.durable_journal

    def _campaign(self, now: float, *, announced: bool) -> None:
        core = self.context.core
        self._pre_vote = None
        self._is_transfer = announced
        self._vote = self._new_ballot(core.term + 1)
        self._wait_for_votes(now)
        core.campaign(now, self.context.links.peers_up())

    # --- pre-votes ----------------------------------------------------------------------------

    def handle_pre_vote_request(self, now: float, peer: str, request: PreVoteRequest) -> None:
        """Grant a pre-vote to `peer` if this node would vote for it."""
        core, journal = self.context.core, self.context.journal
        if request.term <= core.term:
            self.context.send(peer, RaftFrame(term_too_low=TermTooLow()))
            return
        is_up_to_date = (request.last_term, request.last_index) >= (
            journal.last_term,
            journal.last_index,
        )
        if is_up_to_date and self.suspects_no_leader(now):
            answer = PreVoteAnswer(term=request.term, only_if_unanimous=self._log_needs_repair())
            self.context.send(peer, RaftFrame(pre_vote_answer=answer))
            self._yield_to(now, peer)

    def _yield_to(self, now: float, peer: str) -> None:
        """Give `peer` time to campaign before this node starts its own campaign.

        Each peer gets this only once, so that a peer the others cannot reach does not delay this
        node indefinitely.
        """
        if peer not in self._yielded_to:
            self._yielded_to.add(peer)
            self._wait_for_votes(now)

    def handle_pre_vote_response(self, now: float, peer: str, answer: PreVoteAnswer) -> None:
        """Count a pre-vote from `peer`, and campaign if the pre-vote is won."""
        # Known limit: an answer that arrives after this node has become leader lets it campaign
        # once without a pre-vote if it later loses leadership. That is disruptive but safe.
        ballot = self._pre_vote
        if ballot is None or not ballot.accepts(peer, answer.term):
            return
        if answer.term != self.context.core.term + 1:
            return
        ballot.grant(peer, only_if_unanimous=answer.only_if_unanimous)
        if ballot.is_won:
            self._campaign(now, announced=False)

    # --- votes --------------------------------------------------------------------------------

    def send_vote_request(self, peer: str, term: int, last_index: int, last_term: int) -> None:
        """Send the core's RequestVote message to `peer`."""
        if not self.context.guards.pre_vote and (self._vote is None or self._vote.term != term):
            self._vote = self._new_ballot(term)
        request = VoteRequest(
            term=term, last_index=last_index, last_term=last_term, announced=self._is_transfer
        )
        self.context.send(peer, RaftFrame(vote_request=request))

    def handle_vote_request(self, now: float, peer: str, request: VoteRequest) -> None:
        """Handle a RequestVote from `peer`.

        A learner also responds, because it may have been promoted without knowing it yet.
        """
        core, guards = self.context.core, self.context.guards
        if guards.pre_vote:
            if request.term < core.term:
                self.context.send(peer, RaftFrame(term_too_low=TermTooLow()))
                return
            if not request.announced and not self.suspects_no_leader(now):
                return
        message = {
            "type": "request_vote",
            "term": request.term,
            "last_log_index": request.last_index,
            "last_log_term": request.last_term,
        }
        core.receive(now, peer, message)

    def send_vote(self, now: float, peer: str, term: int) -> None:
        """Send the vote that the core granted to `peer`."""
        self._pre_vote = self._vote = None
        self._wait_for_votes(now)
        answer = VoteAnswer(term=term, only_if_unanimous=self._log_needs_repair())
        self.context.send(peer, RaftFrame(vote_answer=answer))

    def handle_vote_response(
        self, now: float, peer: str, answer: VoteAnswer, reachable: list[str]
    ) -> None:
        """Handle a vote that `peer` granted to this node."""
        core = self.context.core
        if not self.context.guards.check_sender:
            message = {"type": "response_vote", "term": answer.term}
            core.receive(now, peer, message, reachable)
            return
        ballot = self._vote
        if ballot is None or not ballot.accepts(peer, answer.term) or answer.term != core.term:
            return
        for granted in ballot.grant(peer, only_if_unanimous=answer.only_if_unanimous):
            if not core.is_candidate:
                return
            message = {"type": "response_vote", "term": answer.term}
            core.receive(now, granted, message, reachable)

    # --- terms --------------------------------------------------------------------------------

    def handle_term_too_low(self, now: float, peer: str, term: int) -> None:
        """Adopt the later term of `peer`, so that the next election uses a term above it."""
        if self.context.guards.pre_vote and term > self.context.core.term:
            self.context.core.adopt_term(now, term, peer)
            self._pre_vote = self._vote = None

    def handle_transfer_request(self, now: float, peer: str) -> None:
        """Campaign immediately because the leader is transferring leadership to this node."""
        core = self.context.core
        if peer == core.leader_id and not core.is_leader and self._may_lead():
            self._campaign(now, announced=True)

    def send_transfer_request(self, peer: str) -> None:
        """Ask `peer`, which has every entry, to take over as leader (TimeoutNow)."""
        self.context.send(peer, RaftFrame(transfer_leadership=TransferLeadership()))
