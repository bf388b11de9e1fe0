"""Keep-alives (heartbeats), leader step-down (CheckQuorum) and read barriers (ReadIndex).

Keep-alives do not wait for the disk, but they stop when a sync takes longer than the election
timeout, so a node with a hung disk counts as dead. The leader sends them in numbered rounds. A
round that a majority answered proves leadership at the time the round started. See
docs/consensus.md, findings 7 and 8.
"""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field

from molecule.raft.outbox import BarrierAnswer
from molecule.raft.parts import Parts
from molecule.wire.v1.raft_pb2 import KeepAlive, KeepAliveAnswer, RaftFrame


@dataclass(slots=True)
class Rounds:
    """Tracks a leader's keep-alive rounds and the latest round that each follower answered.

    Learners also answer, but only voters count towards a majority.
    """

    others: tuple[str, ...]
    voters: tuple[str, ...] | None = None
    """The peers that are voters. None means that all peers are."""
    number: int = 0
    _begun_at: dict[int, float] = field(default_factory=dict)
    _answered: dict[str, int] = field(default_factory=dict)
    _alive_from: dict[str, float] = field(default_factory=dict)

    def lead(self, now: float) -> None:
        """Reset the rounds for a new leader. The election is its first proof of leadership."""
        self._begun_at.clear()
        self._answered = dict.fromkeys(self.others, self.number)
        self._alive_from = dict.fromkeys(self.others, now)

    def begin(self, now: float) -> int:
        """Start a round and return its number."""
        self.number += 1
        self._begun_at[self.number] = now
        return self.number

    def answered(self, peer: str, number: int, *, is_alive: bool = True) -> None:
        """Record that `peer` answered round `number`."""
        begun_at = self._begun_at.get(number)
        if begun_at is not None and number > self._answered.get(peer, 0):
            self._answered[peer] = number
            if is_alive:
                self.alive(peer, begun_at)
            lowest = min(self._answered.values())
            for old in [old for old in self._begun_at if old <= lowest]:
                del self._begun_at[old]

    def alive(self, peer: str, since: float) -> None:
        """Record that `peer` answered a message that was sent at the time `since`."""
        self._alive_from[peer] = max(since, self._alive_from.get(peer, since))

    def forget_before(self, moment: float) -> None:
        """Stop waiting for rounds that started before `moment`."""
        for old in [old for old, begun in self._begun_at.items() if begun < moment]:
            del self._begun_at[old]

    def majority_number(self) -> int:
        """Return the latest round that a majority, including the leader, answered."""
        return int(_of_majority([self._answered.get(v, 0) for v in self._counted], self.number))

    def majority_from(self, now: float) -> float:
        """Return the latest time at which a majority is known to have followed this leader."""
        never = float("-inf")
        return _of_majority([self._alive_from.get(v, never) for v in self._counted], now)

    def alive_since(self, peer: str) -> float:
        """Return the latest time at which `peer` is known to have followed this leader."""
        return self._alive_from.get(peer, float("-inf"))

    def follow(self, now: float, others: tuple[str, ...], voters: tuple[str, ...]) -> None:
        """Adopt a new configuration, treating each new peer as if it had just responded."""
        for known in (self._answered, self._alive_from):
            for gone in [peer for peer in known if peer not in others]:
                del known[gone]
        for new in others:
            self._answered.setdefault(new, 0)
            self._alive_from.setdefault(new, now)
        self.others, self.voters = others, voters

    @property
    def _counted(self) -> tuple[str, ...]:
        return self.others if self.voters is None else self.voters


def _of_majority(others: Iterable[float], own: float) -> float:
    """Return the highest value that a majority of all nodes has reached."""
    ordered = sorted([*others, own], reverse=True)
    return ordered[len(ordered) // 2]


@dataclass(slots=True)
class KeepAlives:
    """Sends and answers keep-alives, and tracks the read barriers that wait for them."""

    parts: Parts
    rounds: Rounds
    next_at: float = 0.0
    _sync_begun_at: float | None = None
    _waiting: list[int] = field(default_factory=list)
    """Read barriers that have not been assigned to a round yet."""
    _hurries: bool = False
    """Whether a waiting barrier needs a round before the next scheduled one."""
    _asked: list[int] = field(default_factory=list)
    _asked_round: int = 0
    _asked_index: int = 0

    def lead(self, now: float) -> None:
        """Reset the keep-alive state after winning an election."""
        self.rounds.lead(now)
        self.next_at = now

    # --- the disk -----------------------------------------------------------------------------

    def sync_begun(self, now: float) -> None:
        """Record that a journal write has started."""
        if self._sync_begun_at is None:
            self._sync_begun_at = now

    def sync_ended(self, now: float) -> float:
        """Record that the journal write is durable, and return its duration in seconds."""
        begun, self._sync_begun_at = self._sync_begun_at, None
        return 0.0 if begun is None else now - begun

    def disk_hangs(self, now: float) -> bool:
        """Return whether the current sync has taken longer than the maximum election timeout."""
        begun = self._sync_begun_at
        return begun is not None and now - begun > self.parts.timing.election_max

    # --- leader -------------------------------------------------------------------------------

    def round(self, now: float, behind: list[str]) -> None:
        """Start a keep-alive round if one is due or a read barrier needs one. Leader only."""
        is_due = now >= self.next_at
        wants_barrier = (is_due or self._hurries) and self._begin_barriers()
        if not is_due and not wants_barrier:
            return
        self.next_at = now + self.parts.timing.keepalive
        if self.disk_hangs(now):
            return
        self.rounds.forget_before(now - 2 * self.parts.timing.step_down)
        number = self.rounds.begin(now)
        if wants_barrier:
            self._asked_round = number
        for peer in self.parts.others:
            self.tell(now, peer, number, snapshot_path=peer in behind)

    def tell(self, now: float, peer: str, number: int, *, snapshot_path: bool = False) -> None:
        """Send a keep-alive to `peer`. Round number 0 means that no response is wanted."""
        core = self.parts.core
        index = core.commit_index
        keep_alive = KeepAlive(
            round=number,
            commit_index=index if snapshot_path else min(index, core.match_index(peer)),
            leader_commit_index=index,
            commit_is_complete=self.parts.commit_is_complete(),
            snapshot_path=snapshot_path,
            followed_ms_ago=math.ceil(max(0.0, now - self.rounds.majority_from(now)) * 1000),
        )
        self.parts.say(peer, RaftFrame(keep_alive=keep_alive))

    def answered(self, now: float, peer: str, number: int) -> None:
        """Handle a follower's response to a keep-alive of the current term."""
        self.rounds.answered(peer, number, is_alive=self.parts.guards.keepalives)
        if self.parts.guards.keepalives:
            self.parts.core.heard(now, peer)

    def wake_at(self, now: float) -> float:
        """Return when the next round is due or this leader must step down, whichever is first."""
        if not self.parts.guards.majority_rounds:
            return self.next_at
        if self._hurries and not self._asked and self.parts.commit_is_complete():
            # These barriers arrived during the round that has just been answered.
            return now
        return min(self.next_at, self.rounds.majority_from(now) + self.parts.timing.step_down)

    def must_step_down(self, now: float) -> bool:
        """Return whether no majority has responded within the step-down timeout."""
        if not self.parts.guards.majority_rounds:
            return False
        return now - self.rounds.majority_from(now) >= self.parts.timing.step_down

    # --- follower -----------------------------------------------------------------------------

    def answer(self, now: float, leader: str, number: int) -> None:
        """Respond to a keep-alive from the current leader, unless the local disk hangs."""
        if number and not self.disk_hangs(now):
            answer = KeepAliveAnswer(round=number)
            self.parts.say(leader, RaftFrame(keep_alive_answer=answer))

    # --- read barriers ------------------------------------------------------------------------

    def barrier(self, ticket: int, *, at_once: bool = True) -> None:
        """Queue a read barrier until a majority answers a round that starts after this call.

        If `at_once` is false, wait for the next scheduled round instead of starting one. Leader
        only.
        """
        self._waiting.append(ticket)
        self._hurries = self._hurries or at_once

    @property
    def wants_answers(self) -> bool:
        """Whether a follower's response could complete a read barrier or let the next one start."""
        return bool(self._asked) or self._hurries

    def _begin_barriers(self) -> bool:
        """Assign all waiting barriers to the next round, unless a barrier round is in progress."""
        if not self._waiting or self._asked or not self.parts.commit_is_complete():
            return False
        self._asked, self._waiting, self._hurries = self._waiting, [], False
        self._asked_index = self.parts.core.commit_index
        self._asked_round = self.rounds.number + 1
        return True

    def answered_barriers(self) -> list[BarrierAnswer]:
        """Remove and return the barriers whose round a majority has answered."""
        if not self.parts.guards.majority_rounds:
            # The unmodified library does not confirm leadership before a read.
            answered, self._waiting = self._waiting, []
            return [BarrierAnswer(ticket, self.parts.core.commit_index) for ticket in answered]
        if not self._asked or self.rounds.majority_number() < self._asked_round:
            return []
        answered, self._asked = self._asked, []
        return [BarrierAnswer(ticket, self._asked_index) for ticket in answered]

    def lose_barriers(self) -> list[BarrierAnswer]:
        """Fail all pending barriers, because a deposed leader cannot serve linearizable reads."""
        lost = [*self._asked, *self._waiting]
        self._asked, self._waiting, self._hurries = [], [], False
        return [BarrierAnswer(ticket, None) for ticket in lost]
