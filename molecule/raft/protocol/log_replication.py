"""Log replication (AppendEntries), with at most one append in flight per follower.

The core matches logs and advances indexes. This module decides which appends and responses reach
it. See `pysyncobj_adapter.py`, findings 3 and 4.

Invariant: a follower never truncates entries that match the leader's, and commits only entries that
it knows to match.
"""

from dataclasses import dataclass, field
from typing import Final

from molecule.model.errors import invariant
from molecule.raft.core.pysyncobj_adapter import Message
from molecule.raft.core.replica_context import ReplicaContext
from molecule.raft.model import configuration
from molecule.raft.persistence.memory_log import COMMAND, CONFIGURATION, NO_OPERATION, Entry, Log
from molecule.raft.protocol.durable_entries import DurableEntryTracker
from molecule.wire.v1.raft_pb2 import Append, AppendAnswer, RaftFrame

_SLOW_START_BYTES = 32 * 1024
"""The size of the first append after a link was lost while it carried a larger one."""
_STANDBY_BATCH_SECONDS: Final = 0.2
"""How long the leader collects entries for a standby replica that was up to date."""


@dataclass(frozen=True, slots=True)
class InFlightAppend:
    """An append that was sent to a follower and has not been answered yet."""

    connection: int
    term: int
    id: int
    sent_at: float
    last_index: int
    size_bytes: int

    @property
    def key(self) -> tuple[int, int, int]:
        """The connection, term and message ID that the response must match."""
        return self.connection, self.term, self.id


@dataclass(frozen=True, slots=True)
class TrimmedAppend:
    """The new part of an append: the entries after `previous_index` that the log does not have."""

    previous_index: int
    previous_term: int
    entries: list[Entry]
    previous_matches: bool
    """Whether the local log has the leader's entry at `previous_index`."""


def trim_append(log: Log, append: Append) -> TrimmedAppend:
    """Remove from `append` the leading entries that `log` already contains."""
    previous, term = append.previous_index, append.previous_term
    entries = [
        (command, previous + offset, entry_term)
        for offset, (command, entry_term) in enumerate(
            zip(append.entries, append.entry_terms, strict=True), start=1
        )
    ]
    head = log.head
    if previous < head.index:
        # Entries up to the head are committed, so they must equal the leader's.
        entries = entries[head.index - previous :]
        if previous + len(append.entries) < head.index:
            return TrimmedAppend(previous + len(append.entries), term, [], previous_matches=True)
        previous, term = head.index, head.term
    if log.term_at(previous) != term:
        return TrimmedAppend(previous, term, entries, previous_matches=False)
    equal = 0
    for _, index, entry_term in entries:
        if log.term_at(index) != entry_term:
            break
        previous, term, equal = index, entry_term, equal + 1
    return TrimmedAppend(previous, term, entries[equal:], previous_matches=True)


def _leading_entries(entries: list[Entry], bytes_max: int) -> list[Entry]:
    """Return the entries up to and including the one that reaches `bytes_max`."""
    for count, (command, _, _) in enumerate(entries, start=1):
        bytes_max -= len(command)
        if bytes_max <= 0:
            return entries[:count]
    return entries


def is_well_formed(append: Append) -> bool:
    """Return whether every entry has a known type and a term, as the core requires."""
    if len(append.entries) != len(append.entry_terms):
        return False
    return all(
        entry[:1] == COMMAND
        or entry == NO_OPERATION
        or (entry[:1] == CONFIGURATION and configuration.is_well_formed(entry[1:]))
        for entry in append.entries
    )


@dataclass(slots=True)
class LogReplication:
    """The leader and follower sides of log replication.

    Leader state is reset in each term. A follower's in-flight append is dropped when its link
    changes.
    """

    context: ReplicaContext
    durable_entries: DurableEntryTracker
    _in_flight: dict[str, InFlightAppend] = field(default_factory=dict)
    _next_id: int = 1
    _unconfirmed: set[str] = field(default_factory=set)
    """Peers that have not yet accepted an append from this leader on the current link."""
    _paused_until: dict[str, float] = field(default_factory=dict)
    _sent_commit: dict[str, int] = field(default_factory=dict)
    _matched: tuple[int, str, int] = (0, "", 0)
    """The term, the leader, and the last index known to match that leader's log."""
    _current_append_id: int = 0
    _batch_until: dict[str, float] = field(default_factory=dict)
    """When the next append to each standby replica is due."""
    _bytes_max: dict[str, int] = field(default_factory=dict)
    """The reduced append size of each peer whose link may be slow. A link that takes too long over
    one message counts as silent and is replaced, so the same append would never arrive.
    """
    flush_index: int = 0
    """Entries up to this index go to standby replicas without waiting for their next batch."""

    # --- leader -------------------------------------------------------------------------------

    def become_leader(self) -> None:
        """Reset all follower progress after winning an election."""
        self._in_flight.clear()
        self._paused_until.clear()
        self._sent_commit.clear()
        self._batch_until.clear()
        self._bytes_max.clear()
        self.flush_index = 0
        self._unconfirmed = set(self.context.others)

    def link_changed(self, peer: str) -> None:
        """Discard the replication state that belongs to the previous link to `peer`."""
        lost = self._in_flight.pop(peer, None)
        if (
            lost
            and lost.size_bytes > _SLOW_START_BYTES
            and self.context.guards.one_append_in_flight
        ):
            self._bytes_max[peer] = _SLOW_START_BYTES
        self._paused_until.pop(peer, None)
        self._sent_commit.pop(peer, None)
        self._unconfirmed.add(peer)
        counts = peer in self.context.others and self.context.core.is_leader
        if self.context.guards.check_sender and counts:
            self.context.core.reset_match_index(peer)

    def probe(self, now: float, peer: str) -> None:
        """Restart replication to `peer` from the end of the log. Leader only."""
        if peer not in self.context.others:
            return
        self._report_progress_to_core(
            now, peer, self.context.journal.last_index + 1, accepted=False, reset_next_index=True
        )
        self._unconfirmed.add(peer)

    def add_peers(self, peers: set[str]) -> None:
        """Start replicating to `peers`, whose log positions are not known yet."""
        self._unconfirmed |= peers

    def can_send_to(self, peer: str) -> bool:
        """Return whether `peer` is a connected member with no append in flight."""
        if not self.context.is_member(peer):
            return False
        in_flight = self._in_flight.get(peer)
        if in_flight is None or not self.context.guards.one_append_in_flight:
            return True
        return in_flight.term != self.context.core.term

    def ready_peers(self) -> list[str]:
        """Return the peers to which the core may send an append."""
        return [peer for peer in self.context.others if self.can_send_to(peer)]

    def peers_needing_append(self, now: float) -> list[str]:
        """Return the peers that should be sent an append now.

        Such a peer has no append in flight, does not need a snapshot, and is not known to be up to
        date.
        """
        core, head = self.context.core, self.context.journal.head.index
        return [
            peer
            for peer in self.context.others
            if not (peer in self._batch_until and self._awaits_batch(now, peer))
            and head < (next_index := core.next_index(peer))
            and (next_index <= self._last_sendable_index(peer) or peer in self._unconfirmed)
            and self._paused_until.get(peer, now) <= now
            and self.can_send_to(peer)
        ]

    def _awaits_batch(self, now: float, peer: str) -> bool:
        if now >= self._batch_until[peer]:
            del self._batch_until[peer]
            return False
        return not self.flush_index or self.context.core.next_index(peer) > self.flush_index

    def _last_sendable_index(self, peer: str) -> int:
        """Return the last index that may be sent to `peer`. Learners get only committed entries.

        A learner also answers vote requests. If it held an entry that every other node had lost, it
        would reject the only candidate that can still win, and would never campaign itself.
        """
        if peer in self.context.other_voters or not self.context.guards.one_append_in_flight:
            return self.context.journal.last_index
        return self.context.core.commit_index

    def peers_needing_snapshot(self) -> list[str]:
        """Return the peers that need entries already compacted out of the journal."""
        core, head = self.context.core, self.context.journal.head.index
        return [
            peer
            for peer in self.context.others
            if core.next_index(peer) <= head and self.context.is_member(peer)
        ]

    def unresponsive_peers(self, now: float, seconds: float) -> list[str]:
        """Return the peers that have neither accepted nor rejected an append for `seconds`."""
        term = self.context.core.term
        return [
            peer
            for peer, in_flight in self._in_flight.items()
            if in_flight.term == term and now - in_flight.sent_at >= seconds
        ]

    def wake_at(self, now: float) -> float:
        """Return the time at which the next back-off or batch ends, or infinity."""
        ends = (*self._paused_until.values(), *self._batch_until.values())
        return min((end for end in ends if end > now), default=float("inf"))

    def send(self, now: float, peer: str, message: Message) -> None:
        """Send the core's AppendEntries message to `peer` and record it as in flight."""
        if message["prevLogIdx"] is None:
            return
        context = self.context
        last = self._last_sendable_index(peer)
        entries = [entry for entry in message["entries"] if entry[1] <= last]
        if peer in self._bytes_max:
            entries = _leading_entries(entries, self._bytes_max[peer])
        append = Append(
            id=self._next_id,
            previous_index=message["prevLogIdx"],
            previous_term=message["prevLogTerm"],
            commit_index=message["commit_index"],
            commit_is_complete=context.commit_is_complete(),
            entry_terms=[entry[2] for entry in entries],
            entries=[entry[0] for entry in entries],
        )
        self._in_flight[peer] = InFlightAppend(
            context.links.connection(peer),
            context.core.term,
            self._next_id,
            now,
            last_index=append.previous_index + len(entries),
            size_bytes=sum(len(entry[0]) for entry in entries),
        )
        self._next_id += 1
        if peer in context.standby_learners and entries and entries[-1][1] == last:
            self._batch_until[peer] = now + _STANDBY_BATCH_SECONDS
        self._sent_commit[peer] = min(append.commit_index, append.previous_index + len(entries))
        context.send(peer, RaftFrame(append=append))

    def unsent_commit_index(self, peer: str) -> int | None:
        """Return the highest committed index that was sent to `peer`, unless it was announced.

        The result is also None if `peer` is not a member. New commit indexes are sent immediately
        (`pysyncobj_adapter.py`, finding 13), without waiting for the response to an append in
        flight. That is safe because the follower caps the index at the last entry it knows to
        match.
        """
        core, sent_index = self.context.core, self._sent_commit.get(peer, 0)
        if core.commit_index <= sent_index:
            return None
        in_flight = self._in_flight.get(peer)
        sent_through = 0 if in_flight is None else in_flight.last_index
        index = min(core.commit_index, max(core.match_index(peer), sent_through))
        return index if index > sent_index and self.context.is_member(peer) else None

    def record_sent_commit(self, peer: str, index: int) -> None:
        """Record that commit index `index` was sent to `peer`."""
        self._sent_commit[peer] = max(index, self._sent_commit.get(peer, 0))

    def handle_response(
        self, now: float, peer: str, term: int, answer: AppendAnswer
    ) -> InFlightAppend | None:
        """Handle a follower's response and return the append it answers, or None if it is stale."""
        core, guards = self.context.core, self.context.guards
        in_flight = self._in_flight.get(peer)
        if not core.is_leader or peer not in self.context.others:
            return None
        if guards.check_sender:
            if term != core.term:
                return None
            expected_key = (self.context.links.connection(peer), core.term, answer.id)
            if guards.one_append_in_flight and (in_flight is None or in_flight.key != expected_key):
                return None
        self._in_flight.pop(peer, None)
        if answer.no_room:
            self._paused_until[peer] = now + self.context.timing.keepalive
            self._report_progress_to_core(
                now, peer, answer.next_index, accepted=False, reset_next_index=True
            )
            return in_flight
        self._paused_until.pop(peer, None)
        reset_next_index = guards.one_append_in_flight or answer.moves_next
        if answer.accepted:
            self._unconfirmed.discard(peer)
            if in_flight is not None and in_flight.size_bytes and peer in self._bytes_max:
                self._grow_appends(now, peer, in_flight)
            self._record_durable_entry(peer, answer.next_index - 1)
        self._report_progress_to_core(
            now,
            peer,
            answer.next_index,
            accepted=answer.accepted,
            reset_next_index=reset_next_index,
        )
        return in_flight

    def _grow_appends(self, now: float, peer: str, accepted: InFlightAppend) -> None:
        if accepted.size_bytes < self._bytes_max[peer]:
            del self._bytes_max[peer]  # The peer has caught up, or appends are at full size.
        elif now - accepted.sent_at < self.context.timing.election_max:
            self._bytes_max[peer] *= 2

    def _record_durable_entry(self, peer: str, index: int) -> None:
        journal = self.context.journal
        term = journal.log.term_at(index) if index > journal.head.index else None
        if term is not None:
            self.durable_entries.record(peer, term=term, index=index)

    def _report_progress_to_core(
        self, now: float, peer: str, next_index: int, *, accepted: bool, reset_next_index: bool
    ) -> None:
        bounded = max(1, min(next_index, self.context.journal.last_index + 1))
        message = {
            "type": "next_node_idx",
            "next_node_idx": bounded,
            "reset": reset_next_index,
            "success": accepted,
        }
        self.context.core.receive(now, peer, message)

    # --- follower -----------------------------------------------------------------------------

    def receive(self, now: float, leader: str, term: int, append: Append) -> bool:
        """Handle an append from a leader of the current or a later term.

        Return False if the append is malformed and was not passed to the core.
        """
        context = self.context
        if not is_well_formed(append):
            return False
        size = sum(map(len, append.entries))
        if not context.journal.has_space(size, len(append.entries) + 1):
            # The core must not see entries that do not fit on disk. The append still counts as a
            # heartbeat.
            self._pass_heartbeat_to_core(now, leader, term, commit_index=0)
            next_index = context.journal.last_index + 1
            self._reject(leader, AppendAnswer(id=append.id, no_room=True, next_index=next_index))
            return True
        self._current_append_id = append.id
        if not context.guards.one_append_in_flight:
            self._append_unfiltered(now, leader, term, append)
            return True
        trimmed = trim_append(context.journal.log, append)
        commit_index = append.commit_index
        if context.guards.clamp_commit:
            commit_index = min(commit_index, append.previous_index + len(append.entries))
        if trimmed.previous_matches and not trimmed.entries:
            self._matched = max(self._matched, (term, leader, trimmed.previous_index))
            self._pass_heartbeat_to_core(
                now, leader, term, commit_index=min(commit_index, trimmed.previous_index)
            )
            self._accept(leader, trimmed.previous_index + 1)
        else:
            self._check_keeps_committed(trimmed)
            self._append(now, leader, term, trimmed, commit_index)
        return True

    def _check_keeps_committed(self, trimmed: TrimmedAppend) -> None:
        if trimmed.previous_matches and trimmed.previous_index < self.context.journal.last_index:
            invariant(
                trimmed.previous_index >= self.context.core.commit_index,
                "the leader's entries conflict with committed entries",
                previous=trimmed.previous_index,
                commit=self.context.core.commit_index,
            )

    def _append(
        self, now: float, leader: str, term: int, trimmed: TrimmedAppend, commit_index: int
    ) -> None:
        message = {
            "type": "append_entries",
            "term": term,
            "commit_index": commit_index,
            "entries": trimmed.entries,
            "prevLogIdx": trimmed.previous_index,
            "prevLogTerm": trimmed.previous_term,
        }
        if trimmed.previous_matches:
            self._matched = (term, leader, trimmed.previous_index + len(trimmed.entries))
        self.context.core.receive(now, leader, message)

    def _append_unfiltered(self, now: float, leader: str, term: int, append: Append) -> None:
        """Pass the append to the core unchanged, as the unmodified library does."""
        entries = [
            (command, append.previous_index + offset, entry_term)
            for offset, (command, entry_term) in enumerate(
                zip(append.entries, append.entry_terms, strict=True), start=1
            )
        ]
        commit_index = append.commit_index
        if self.context.guards.clamp_commit:
            commit_index = min(commit_index, append.previous_index + len(entries))
        message = {
            "type": "append_entries",
            "term": term,
            "commit_index": commit_index,
            "entries": entries,
            "prevLogIdx": append.previous_index,
            "prevLogTerm": append.previous_term,
        }
        self._matched = (term, leader, append.previous_index + len(entries))
        self.context.core.receive(now, leader, message)

    def handle_heartbeat(
        self, now: float, leader: str, term: int, *, commit_index: int, clamp: bool
    ) -> None:
        """Handle a heartbeat. With `clamp`, cap its commit index at the last matching entry."""
        if clamp:
            commit_index = min(commit_index, self.matched_index(leader, term))
        self._pass_heartbeat_to_core(now, leader, term, commit_index=commit_index)

    def matched_index(self, leader: str, term: int) -> int:
        """Return the last index known to match the log of `leader` in `term`, or 0."""
        matched_term, matched_leader, index = self._matched
        return index if (matched_term, matched_leader) == (term, leader) else 0

    def _pass_heartbeat_to_core(
        self, now: float, leader: str, term: int, *, commit_index: int
    ) -> None:
        # Without a previous index, the core reads only the term, the leader and the commit index.
        message = {"type": "append_entries", "term": term, "commit_index": commit_index}
        self.context.core.receive(now, leader, message)

    def send_core_response(self, leader: str, message: Message) -> None:
        """Send the core's response to the append that it has just processed."""
        next_index = message["next_node_idx"]
        if message["success"]:
            self._accept(leader, next_index, reset_next_index=message["reset"])
            return
        log = self.context.journal.log
        if self.context.guards.one_append_in_flight and next_index <= log.last_index:
            # Skip a whole conflicting term instead of one entry per round trip. Stop above the
            # commit index: committed entries cannot conflict, and the leader may have compacted
            # them, in which case it would keep offering a snapshot that this node does not need.
            first = max(log.head.index, self.context.core.commit_index) + 1
            next_index = max(log.first_of_term(next_index), first)
        self._reject(
            leader,
            AppendAnswer(
                id=self._current_append_id, next_index=next_index, moves_next=message["reset"]
            ),
        )

    def _accept(self, leader: str, next_index: int, *, reset_next_index: bool = True) -> None:
        answer = AppendAnswer(
            id=self._current_append_id,
            accepted=True,
            next_index=next_index,
            moves_next=reset_next_index,
        )
        self.context.send(
            leader, RaftFrame(append_answer=answer), depends_on=self.context.journal.position
        )

    def _reject(self, leader: str, answer: AppendAnswer) -> None:
        self.context.send(leader, RaftFrame(append_answer=answer))
