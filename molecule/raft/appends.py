"""Log replication (AppendEntries), with at most one append in flight per follower.

The core matches logs and advances indexes. This module decides which appends and responses reach
it. See docs/consensus.md, findings 3 and 4.

Invariant: a follower never truncates entries that match the leader's, and commits only entries that
it knows to match.
"""

from dataclasses import dataclass, field

from molecule.model.errors import invariant
from molecule.raft import configuration
from molecule.raft.holdings import Holdings
from molecule.raft.library import Message
from molecule.raft.log import COMMAND, CONFIGURATION, NO_OPERATION, Entry, Log
from molecule.raft.parts import Parts
from molecule.wire.v1.raft_pb2 import Append, AppendAnswer, RaftFrame


@dataclass(frozen=True, slots=True)
class Slot:
    """An append that was sent to a follower and has not been answered yet."""

    connection: int
    term: int
    id: int
    sent_at: float

    @property
    def key(self) -> tuple[int, int, int]:
        """The connection, term and message ID that the response must match."""
        return self.connection, self.term, self.id


@dataclass(frozen=True, slots=True)
class Fit:
    """The new part of an append: the entries after `previous_index` that the log does not have."""

    previous_index: int
    previous_term: int
    entries: list[Entry]
    is_joined: bool
    """Whether the local log has the leader's entry at `previous_index`."""


def fit(log: Log, append: Append) -> Fit:
    """Remove from `append` the leading entries that `log` already contains."""
    previous, term = append.previous_index, append.previous_term
    entries = [
        (command, previous + place, entry_term)
        for place, (command, entry_term) in enumerate(
            zip(append.entries, append.entry_terms, strict=True), start=1
        )
    ]
    head = log.head
    if previous < head.index:
        # Entries up to the head are committed, so they must equal the leader's.
        entries = entries[head.index - previous :]
        if previous + len(append.entries) < head.index:
            return Fit(previous + len(append.entries), term, [], is_joined=True)
        previous, term = head.index, head.term
    if log.term_at(previous) != term:
        return Fit(previous, term, entries, is_joined=False)
    equal = 0
    for _, index, entry_term in entries:
        if log.term_at(index) != entry_term:
            break
        previous, term, equal = index, entry_term, equal + 1
    return Fit(previous, term, entries[equal:], is_joined=True)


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
class Appends:
    """The leader and follower sides of log replication.

    Leader state is reset in each term. A follower's in-flight append is dropped when its link
    changes.
    """

    parts: Parts
    holdings: Holdings
    _slots: dict[str, Slot] = field(default_factory=dict)
    _next_id: int = 1
    _unproved: set[str] = field(default_factory=set)
    """Peers that have not yet accepted an append from this leader on the current link."""
    _paused_until: dict[str, float] = field(default_factory=dict)
    _told_commit: dict[str, int] = field(default_factory=dict)
    _matched: tuple[int, str, int] = (0, "", 0)
    """The term, the leader, and the last index known to match that leader's log."""
    _answering: int = 0

    # --- leader -------------------------------------------------------------------------------

    def lead(self) -> None:
        """Reset all follower progress after winning an election."""
        self._slots.clear()
        self._paused_until.clear()
        self._told_commit.clear()
        self._unproved = set(self.parts.others)

    def link_changed(self, peer: str) -> None:
        """Discard the replication state that belongs to the previous link to `peer`."""
        self._slots.pop(peer, None)
        self._paused_until.pop(peer, None)
        self._told_commit.pop(peer, None)
        self._unproved.add(peer)
        counts = peer in self.parts.others and self.parts.core.is_leader
        if self.parts.guards.check_sender and counts:
            self.parts.core.forget_match(peer)

    def probe(self, now: float, peer: str) -> None:
        """Restart replication to `peer` from the end of the log. Leader only."""
        if peer not in self.parts.others:
            return
        self._tell_core(now, peer, self.parts.journal.last_index + 1, accepted=False, moves=True)
        self._unproved.add(peer)

    def expect(self, peers: set[str]) -> None:
        """Start replicating to `peers`, whose log positions are not known yet."""
        self._unproved |= peers

    def is_free(self, peer: str) -> bool:
        """Return whether `peer` is a connected member with no append in flight."""
        if not self.parts.is_member(peer):
            return False
        slot = self._slots.get(peer)
        if slot is None or not self.parts.guards.one_append_in_flight:
            return True
        return slot.term != self.parts.core.term

    def free_peers(self) -> list[str]:
        """Return the peers to which the core may send an append."""
        return [peer for peer in self.parts.others if self.is_free(peer)]

    def lacking(self, now: float) -> list[str]:
        """Return the peers that should be sent an append now.

        Such a peer has no append in flight, does not need a snapshot, and is not known to be up to
        date.
        """
        core, head = self.parts.core, self.parts.journal.head.index
        return [
            peer
            for peer in self.parts.others
            if head < (next_index := core.next_index(peer))
            and (next_index <= self._last_for(peer) or peer in self._unproved)
            and self._paused_until.get(peer, now) <= now
            and self.is_free(peer)
        ]

    def _last_for(self, peer: str) -> int:
        """Return the last index that may be sent to `peer`. Learners get only committed entries.

        A learner also answers vote requests. If it held an entry that every other node had lost, it
        would reject the only candidate that can still win, and would never campaign itself.
        """
        if peer in self.parts.other_voters or not self.parts.guards.one_append_in_flight:
            return self.parts.journal.last_index
        return self.parts.core.commit_index

    def behind_journal(self) -> list[str]:
        """Return the peers that need entries already compacted out of the journal."""
        core, head = self.parts.core, self.parts.journal.head.index
        return [
            peer
            for peer in self.parts.others
            if core.next_index(peer) <= head and self.parts.is_member(peer)
        ]

    def unanswered_for(self, now: float, seconds: float) -> list[str]:
        """Return the peers that have neither accepted nor rejected an append for `seconds`."""
        term = self.parts.core.term
        return [
            peer
            for peer, slot in self._slots.items()
            if slot.term == term and now - slot.sent_at >= seconds
        ]

    def wake_at(self, now: float) -> float:
        """Return the time at which the next back-off ends, or infinity."""
        return min((end for end in self._paused_until.values() if end > now), default=float("inf"))

    def send(self, now: float, peer: str, message: Message) -> None:
        """Send the core's AppendEntries message to `peer` and record it as in flight."""
        if message["prevLogIdx"] is None:
            return
        parts = self.parts
        last = self._last_for(peer)
        entries = [entry for entry in message["entries"] if entry[1] <= last]
        append = Append(
            id=self._next_id,
            previous_index=message["prevLogIdx"],
            previous_term=message["prevLogTerm"],
            commit_index=message["commit_index"],
            commit_is_complete=parts.commit_is_complete(),
            entry_terms=[entry[2] for entry in entries],
            entries=[entry[0] for entry in entries],
        )
        self._slots[peer] = Slot(parts.links.connection(peer), parts.core.term, self._next_id, now)
        self._next_id += 1
        self._told_commit[peer] = min(append.commit_index, append.previous_index + len(entries))
        parts.say(peer, RaftFrame(append=append))

    def commit_to_tell(self, peer: str) -> int | None:
        """Return a commit index that `peer` can use and has not been sent yet, or None.

        New commit indexes are sent immediately (docs/consensus.md, finding 13).
        """
        core, told = self.parts.core, self._told_commit.get(peer, 0)
        if core.commit_index <= told:
            return None
        index = min(core.commit_index, core.match_index(peer))
        return index if index > told and self.parts.is_member(peer) else None

    def told_commit(self, peer: str, index: int) -> None:
        """Record that commit index `index` was sent to `peer`."""
        self._told_commit[peer] = max(index, self._told_commit.get(peer, 0))

    def answered(self, now: float, peer: str, term: int, answer: AppendAnswer) -> Slot | None:
        """Handle a follower's response and return the append it answers, or None if it is stale."""
        core, guards = self.parts.core, self.parts.guards
        slot = self._slots.get(peer)
        if not core.is_leader or peer not in self.parts.others:
            return None
        if guards.check_sender:
            if term != core.term:
                return None
            asked = (self.parts.links.connection(peer), core.term, answer.id)
            if guards.one_append_in_flight and (slot is None or slot.key != asked):
                return None
        self._slots.pop(peer, None)
        if answer.no_room:
            self._paused_until[peer] = now + self.parts.timing.keepalive
            self._tell_core(now, peer, answer.next_index, accepted=False, moves=True)
            return slot
        self._paused_until.pop(peer, None)
        moves = guards.one_append_in_flight or answer.moves_next
        if answer.accepted:
            self._unproved.discard(peer)
            self._note_held(peer, answer.next_index - 1)
        self._tell_core(now, peer, answer.next_index, accepted=answer.accepted, moves=moves)
        return slot

    def _note_held(self, peer: str, index: int) -> None:
        journal = self.parts.journal
        term = journal.log.term_at(index) if index > journal.head.index else None
        if term is not None:
            self.holdings.note(peer, term=term, index=index)

    def _tell_core(
        self, now: float, peer: str, next_index: int, *, accepted: bool, moves: bool
    ) -> None:
        bounded = max(1, min(next_index, self.parts.journal.last_index + 1))
        message = {
            "type": "next_node_idx",
            "next_node_idx": bounded,
            "reset": moves,
            "success": accepted,
        }
        self.parts.core.receive(now, peer, message)

    # --- follower -----------------------------------------------------------------------------

    def receive(self, now: float, leader: str, term: int, append: Append) -> bool:
        """Handle an append from a leader of the current or a later term.

        Return False if the append is malformed and was not passed to the core.
        """
        parts = self.parts
        if not is_well_formed(append):
            return False
        size = sum(map(len, append.entries))
        if not parts.journal.has_room(size, len(append.entries) + 1):
            # The core must not see entries that do not fit on disk. The append still counts as a
            # heartbeat.
            self._hear(now, leader, term, commit_index=0)
            next_index = parts.journal.last_index + 1
            self._answer(leader, AppendAnswer(id=append.id, no_room=True, next_index=next_index))
            return True
        self._answering = append.id
        if not parts.guards.one_append_in_flight:
            self._pass_on(now, leader, term, append)
            return True
        part = fit(parts.journal.log, append)
        commit_index = append.commit_index
        if parts.guards.clamp_commit:
            commit_index = min(commit_index, append.previous_index + len(append.entries))
        if part.is_joined and not part.entries:
            self._matched = max(self._matched, (term, leader, part.previous_index))
            self._hear(now, leader, term, commit_index=min(commit_index, part.previous_index))
            self._accept(leader, part.previous_index + 1)
        else:
            self._refuse_cut_of_committed(part)
            self._append(now, leader, term, part, commit_index)
        return True

    def _refuse_cut_of_committed(self, part: Fit) -> None:
        if part.is_joined and part.previous_index < self.parts.journal.last_index:
            invariant(
                part.previous_index >= self.parts.core.commit_index,
                "the leader's entries conflict with committed entries",
                previous=part.previous_index,
                commit=self.parts.core.commit_index,
            )

    def _append(self, now: float, leader: str, term: int, part: Fit, commit_index: int) -> None:
        message = {
            "type": "append_entries",
            "term": term,
            "commit_index": commit_index,
            "entries": part.entries,
            "prevLogIdx": part.previous_index,
            "prevLogTerm": part.previous_term,
        }
        if part.is_joined:
            self._matched = (term, leader, part.previous_index + len(part.entries))
        self.parts.core.receive(now, leader, message)

    def _pass_on(self, now: float, leader: str, term: int, append: Append) -> None:
        """Pass the append to the core unchanged, as the unmodified library does."""
        entries = [
            (command, append.previous_index + place, entry_term)
            for place, (command, entry_term) in enumerate(
                zip(append.entries, append.entry_terms, strict=True), start=1
            )
        ]
        commit_index = append.commit_index
        if self.parts.guards.clamp_commit:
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
        self.parts.core.receive(now, leader, message)

    def hear(self, now: float, leader: str, term: int, *, commit_index: int, clamp: bool) -> None:
        """Handle a heartbeat. With `clamp`, cap its commit index at the last matching entry."""
        if clamp:
            commit_index = min(commit_index, self.matched_index(leader, term))
        self._hear(now, leader, term, commit_index=commit_index)

    def matched_index(self, leader: str, term: int) -> int:
        """Return the last index known to match the log of `leader` in `term`, or 0."""
        matched_term, matched_leader, index = self._matched
        return index if (matched_term, matched_leader) == (term, leader) else 0

    def _hear(self, now: float, leader: str, term: int, *, commit_index: int) -> None:
        # Without a previous index, the core reads only the term, the leader and the commit index.
        message = {"type": "append_entries", "term": term, "commit_index": commit_index}
        self.parts.core.receive(now, leader, message)

    def answer_of_core(self, leader: str, message: Message) -> None:
        """Send the core's response to the append that it has just processed."""
        next_index = message["next_node_idx"]
        if message["success"]:
            self._accept(leader, next_index, moves=message["reset"])
            return
        log = self.parts.journal.log
        if self.parts.guards.one_append_in_flight and next_index <= log.last_index:
            # Skip a whole conflicting term instead of one entry per round trip. Stop above the
            # commit index: committed entries cannot conflict, and the leader may have compacted
            # them, in which case it would keep offering a snapshot that this node does not need.
            first = max(log.head.index, self.parts.core.commit_index) + 1
            next_index = max(log.first_of_term(next_index), first)
        self._answer(
            leader,
            AppendAnswer(id=self._answering, next_index=next_index, moves_next=message["reset"]),
        )

    def _accept(self, leader: str, next_index: int, *, moves: bool = True) -> None:
        answer = AppendAnswer(
            id=self._answering, accepted=True, next_index=next_index, moves_next=moves
        )
        self.parts.say(
            leader, RaftFrame(append_answer=answer), depends_on=self.parts.journal.position
        )

    def _answer(self, leader: str, answer: AppendAnswer) -> None:
        self.parts.say(leader, RaftFrame(append_answer=answer))
