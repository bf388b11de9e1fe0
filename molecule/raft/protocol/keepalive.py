"""Keep-alives (heartbeats), leader step-down (CheckQuorum) and read barriers (ReadIndex).

Keep-alives do not wait for the disk, but they stop when a sync takes longer than the election
timeout, so a node with a hung disk counts as dead. The leader sends them in numbered rounds. A
round that a majority answered proves leadership at the time the round started. Every follower
receives every round, but in an idle cluster the followers take turns to answer. See
`pysyncobj_adapter.py`, findings 7 and 8.
"""

import math
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import Final

from molecule.raft.core.replica_context import ReplicaContext
from molecule.raft.model.outbox import BarrierResult
from molecule.wire.v1.raft_pb2 import KeepAlive, KeepAliveAnswer, RaftFrame

_ROUNDS_PER_STEP_DOWN_MIN: Final = 4
"""Followers take turns only if the step-down timeout spans this many rounds, because a follower
that fails on its turn costs the leader one round.
"""


@dataclass(slots=True)
class KeepAliveRounds:
    """Tracks a leader's keep-alive rounds and the latest round that each follower answered.

    Learners also answer, but only voters count towards a majority.
    """

    others: tuple[str, ...]
    voters: tuple[str, ...] | None = None
    """The peers that are voters. None means that all peers are."""
    number: int = 0
    _started_at: dict[int, float] = field(default_factory=dict)
    _asked: dict[str, int] = field(default_factory=dict)
    _answered: dict[str, int] = field(default_factory=dict)
    _last_contact: dict[str, float] = field(default_factory=dict)

    def become_leader(self, now: float) -> None:
        """Reset the keep-alive rounds for a new leader, counting its election as peer contact."""
        self._started_at.clear()
        self._asked.clear()
        self._answered = dict.fromkeys(self.others, self.number)
        self._last_contact = dict.fromkeys(self.others, now)

    def start_round(self, now: float) -> int:
        """Start a round of keep-alives to all peers, and return its number."""
        self.number += 1
        self._started_at[self.number] = now
        return self.number

    def choose_responders(self, *, take_turns: bool, skipped: Collection[str] = ()) -> list[str]:
        """Return the peers that must answer the current round.

        With `take_turns`, just enough voters for a majority are asked, starting with those that
        answered least recently. While any peer owes a response, all are asked.
        """
        responders = [peer for peer in self.others if peer not in skipped]
        if take_turns and all(self._answered.get(p, 0) >= n for p, n in self._asked.items()):
            voters = sorted(self._counted, key=lambda voter: self._answered.get(voter, 0))
            excused = voters[(len(voters) + 1) // 2 :]
            responders = [peer for peer in responders if peer not in excused]
        self._asked.update(dict.fromkeys(responders, self.number))
        return responders

    def record_response(self, peer: str, number: int, *, is_alive: bool = True) -> None:
        """Record that `peer` answered the keep-alive round `number`."""
        started_at = self._started_at.get(number)
        if started_at is not None and number > self._answered.get(peer, 0):
            self._answered[peer] = number
            if is_alive:
                self.record_contact(peer, started_at)
            lowest = min(self._answered.values())
            for old in [old for old in self._started_at if old <= lowest]:
                del self._started_at[old]

    def record_contact(self, peer: str, since: float) -> None:
        """Record that `peer` answered a message that was sent at the time `since`."""
        self._last_contact[peer] = max(since, self._last_contact.get(peer, since))

    def forget_before(self, moment: float) -> None:
        """Stop waiting for responses to keep-alive rounds that started before `moment`."""
        for old in [old for old, started in self._started_at.items() if started < moment]:
            del self._started_at[old]

    def majority_round(self) -> int:
        """Return the latest keep-alive round that a majority, including the leader, answered."""
        return int(_majority_value([self._answered.get(v, 0) for v in self._counted], self.number))

    def majority_contact_time(self, now: float) -> float:
        """Return the latest time at which a majority is known to have followed this leader."""
        never = float("-inf")
        return _majority_value([self._last_contact.get(v, never) for v in self._counted], now)

    def last_contact_time(self, peer: str) -> float:
        """Return the latest time at which `peer` is known to have followed this leader."""
        return self._last_contact.get(peer, float("-inf"))

    def reconfigure(self, now: float, others: tuple[str, ...], voters: tuple[str, ...]) -> None:
        """Adopt a new configuration, treating each new peer as if it had just responded."""
        for by_peer in (self._asked, self._answered, self._last_contact):
            for gone in [peer for peer in by_peer if peer not in others]:
                del by_peer[gone]
        for new in others:
            self._answered.setdefault(new, 0)
            self._last_contact.setdefault(new, now)
        self.others, self.voters = others, voters

    @property
    def _counted(self) -> tuple[str, ...]:
        return self.others if self.voters is None else self.voters


def _majority_value(others: Iterable[float], own: float) -> float:
    """Return the highest value that a majority of all nodes has reached."""
    ordered = sorted([*others, own], reverse=True)
    return ordered[len(ordered) // 2]


@dataclass(slots=True)
class KeepAlives:
    """Sends and answers keep-alives, and tracks the read barriers that wait for them."""

    context: ReplicaContext
    rounds: KeepAliveRounds
    next_at: float = 0.0
    _sync_started_at: float | None = None
    _waiting: list[int] = field(default_factory=list)
    """Read barriers that have not been assigned to a keep-alive round yet."""
    _is_urgent: bool = False
    """Whether a waiting read barrier needs a keep-alive round before the next scheduled one."""
    _in_flight: list[int] = field(default_factory=list)
    _barrier_round: int = 0
    _read_index: int = 0
    _commit_index_at_round: int = 0
    _standby_next_at: float = 0.0

    def become_leader(self, now: float) -> None:
        """Reset the keep-alive state after winning an election."""
        self.rounds.become_leader(now)
        self.next_at = now

    # --- the disk -----------------------------------------------------------------------------

    def sync_started(self, now: float) -> None:
        """Record that a journal write has started."""
        if self._sync_started_at is None:
            self._sync_started_at = now

    def sync_ended(self, now: float) -> float:
        """Record that the journal write is durable, and return its duration in seconds."""
        started, self._sync_started_at = self._sync_started_at, None
        return 0.0 if started is None else now - started

    def sync_age(self, now: float) -> float:
        """Return how long the current sync has been running, or 0 if there is none."""
        return 0.0 if self._sync_started_at is None else now - self._sync_started_at

    def disk_hangs(self, now: float) -> bool:
        """Return whether the current sync has taken longer than the maximum election timeout."""
        started = self._sync_started_at
        return started is not None and now - started > self.context.timing.election_max

    # --- leader -------------------------------------------------------------------------------

    def tick(self, now: float, behind: list[str]) -> None:
        """Start a keep-alive round if one is due or a read barrier needs one. Leader only."""
        is_due, is_urgent = now >= self.next_at, self._is_urgent
        wants_barrier = (is_due or is_urgent) and self._start_barriers()
        if not is_due and not wants_barrier:
            return
        timing, commit_index = self.context.timing, self.context.core.commit_index
        self.next_at = now + timing.keepalive
        if self.disk_hangs(now):
            return
        self.rounds.forget_before(now - 2 * timing.step_down)
        number = self.rounds.start_round(now)
        if wants_barrier:
            self._barrier_round = number
        is_idle = not is_urgent and commit_index == self._commit_index_at_round
        self._commit_index_at_round = commit_index
        has_slack = timing.step_down >= _ROUNDS_PER_STEP_DOWN_MIN * timing.keepalive
        # Read barriers add many rounds, which standby replicas cannot help to confirm.
        skipped = self.context.standby_learners
        if now >= self._standby_next_at:
            skipped, self._standby_next_at = frozenset(), self.next_at
        # A standby replica's response only shows that it is alive, which a recent one still does.
        recently = now - timing.election_max / 2
        excused = [
            peer
            for peer in self.context.standby_learners
            if peer in skipped or self.rounds.last_contact_time(peer) > recently
        ]
        responders = self.rounds.choose_responders(
            take_turns=is_idle and has_slack, skipped=excused
        )
        for peer in self.context.others:
            if peer in skipped:
                continue
            self.send(now, peer, number if peer in responders else 0, snapshot_path=peer in behind)

    def send(
        self,
        now: float,
        peer: str,
        number: int,
        *,
        snapshot_path: bool = False,
        sent_through: int = 0,
    ) -> None:
        """Send a keep-alive to `peer`. Round number 0 means that no response is wanted.

        Its commit index is capped at what `peer` acknowledged, or at `sent_through` if that is
        higher.
        """
        core = self.context.core
        index = core.commit_index
        cap = max(core.match_index(peer), sent_through)
        keep_alive = KeepAlive(
            round=number,
            commit_index=index if snapshot_path else min(index, cap),
            leader_commit_index=index,
            commit_is_complete=self.context.commit_is_complete(),
            snapshot_path=snapshot_path,
            followed_ms_ago=math.ceil(
                max(0.0, now - self.rounds.majority_contact_time(now)) * 1000
            ),
        )
        self.context.send(peer, RaftFrame(keep_alive=keep_alive))

    def handle_response(self, now: float, peer: str, number: int) -> None:
        """Handle a follower's response to a keep-alive of the current term."""
        self.rounds.record_response(peer, number, is_alive=self.context.guards.keepalives)
        if self.context.guards.keepalives:
            self.context.core.record_contact(now, peer)

    def wake_at(self, now: float) -> float:
        """Return when the next round is due or this leader must step down, whichever is first."""
        if not self.context.guards.majority_rounds:
            return self.next_at
        if self._is_urgent and not self._in_flight and self.context.commit_is_complete():
            # These barriers arrived during the round that has just been answered.
            return now
        return min(
            self.next_at, self.rounds.majority_contact_time(now) + self.context.timing.step_down
        )

    def must_step_down(self, now: float) -> bool:
        """Return whether no majority has responded within the step-down timeout."""
        if not self.context.guards.majority_rounds:
            return False
        return now - self.rounds.majority_contact_time(now) >= self.context.timing.step_down

    # --- follower -----------------------------------------------------------------------------

    def respond(self, now: float, leader: str, number: int) -> None:
        """Respond to a keep-alive from the current leader, unless the local disk hangs."""
        if number and not self.disk_hangs(now):
            answer = KeepAliveAnswer(round=number)
            self.context.send(leader, RaftFrame(keep_alive_answer=answer))

    # --- read barriers ------------------------------------------------------------------------

    def barrier(self, ticket: int, *, at_once: bool = True) -> None:
        """Queue a read barrier until a majority answers a round that starts after this call.

        If `at_once` is false, wait for the next scheduled round instead of starting one. Leader
        only.
        """
        self._waiting.append(ticket)
        self._is_urgent = self._is_urgent or at_once

    @property
    def awaits_responses(self) -> bool:
        """Whether a follower's response could complete a read barrier or let the next one start."""
        return bool(self._in_flight) or self._is_urgent

    def _start_barriers(self) -> bool:
        """Assign all waiting read barriers to the next keep-alive round, and return True.

        Return False if none is waiting, earlier barriers are still in progress, or this leader has
        not committed an entry of its term yet.
        """
        if not self._waiting or self._in_flight or not self.context.commit_is_complete():
            return False
        self._in_flight, self._waiting, self._is_urgent = self._waiting, [], False
        self._read_index = self.context.core.commit_index
        self._barrier_round = self.rounds.number + 1
        return True

    def take_confirmed_barriers(self) -> list[BarrierResult]:
        """Remove and return the read barriers whose keep-alive round a majority has answered."""
        if not self.context.guards.majority_rounds:
            # The unmodified library does not confirm leadership before a read.
            answered, self._waiting = self._waiting, []
            return [BarrierResult(ticket, self.context.core.commit_index) for ticket in answered]
        if not self._in_flight or self.rounds.majority_round() < self._barrier_round:
            return []
        answered, self._in_flight = self._in_flight, []
        return [BarrierResult(ticket, self._read_index) for ticket in answered]

    def fail_barriers(self) -> list[BarrierResult]:
        """Fail all pending barriers, because a deposed leader cannot serve linearizable reads."""
        lost = [*self._in_flight, *self._waiting]
        self._in_flight, self._waiting, self._is_urgent = [], [], False
        return [BarrierResult(ticket, None) for ticket in lost]
