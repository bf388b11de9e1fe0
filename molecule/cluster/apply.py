"""The entry point of the state machine: apply a log entry and return its outcomes and changes.

The command handlers define what commands mean, and the storage layer writes the rows.

Invariant: the same entries give the same outcomes and hash on every replica. No entry can cause an
exception, except one that this software cannot safely apply (`StopNode`).
"""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final, Self

from google.protobuf.message import DecodeError

from molecule.cluster import commands
from molecule.cluster.handlers.administration import change_history
from molecule.cluster.lifecycle import dedup_window
from molecule.cluster.rules import cluster_clock, feature_gates, replay_table
from molecule.cluster.rules.data import key_claims, key_sets
from molecule.cluster.snapshot import keyed_rows, state_decoder, state_encoder
from molecule.cluster.state import hashing
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import (
    Alarm,
    Changes,
    DirtyMarks,
    DirtyRows,
    EntryResult,
    Row,
)
from molecule.wire.v1 import commands_pb2 as wire

_EXPIRED_PER_ENTRY: Final = 64


class StateMachine:
    """A node's replica of the state; not thread-safe. Only `apply_entry` may change `state`."""

    def __init__(
        self, state: ClusterState | None = None, *, term: int = 0, rolling_hash: bytes = b""
    ) -> None:
        self.state = state if state is not None else ClusterState()
        self.term = term
        self.rolling_hash = rolling_hash or hashing.START
        self._dirty = DirtyMarks()
        self._encoded: dict[tuple[str, str], bytes | None] = {}

    @classmethod
    def restore(cls, rows: Iterable[Row], *, index: int, term: int, rolling_hash: bytes) -> Self:
        """Build a state machine from snapshot rows; raise `DamagedData` if they are invalid."""
        return cls(
            state_decoder.load_state(rows, index=index), term=term, rolling_hash=rolling_hash
        )

    @property
    def index(self) -> int:
        """Log index of the last applied entry."""
        return self.state.index

    def apply_entry(self, index: int, term: int, entry: bytes) -> EntryResult:
        """Apply one committed entry. Each entry must be applied once, in log order.

        This raises only `StopNode`, or an error that means this process cannot be trusted
        (MemoryError, RecursionError, `StoreUnreadable`, a violated invariant). The node must then
        stop and apply the entry again after a restart.
        """
        decoded = self._decode(entry)
        state = self.state
        writes_before = state.keyed.writes
        changes = Changes(index=index, at_ms=state.time_ms, dirty=self._dirty)
        if decoded is None:
            changes.alarms.append(Alarm("entry_malformed", {"index": index, "size": len(entry)}))
            outcomes: tuple[Outcome, ...] = (Rejected("malformed"),)
        else:
            for command in decoded.commands:
                commands.check_known(command)
            state.index = index
            cluster_clock.advance(state, decoded, changes)
            dedup_window.expire(state, self._dirty, commands_now=len(decoded.commands))
            key_claims.expire(state, self._dirty, commands_now=len(decoded.commands))
            key_sets.expire(state, changes)
            outcomes = tuple(self._apply(command, changes) for command in decoded.commands)
        state.index = index
        self.term = term
        self.rolling_hash = hashing.next_rolling_hash(self.rolling_hash, entry, outcomes)
        if state.rules_version >= replay_table.KEYED_STORE:
            keyed_rows.choose_salt(state, self._dirty)
            # Removal must keep up with new keys, even if one command stores thousands.
            state.keyed.remove_expired(_EXPIRED_PER_ENTRY + state.keyed.writes - writes_before)
        keyed_rows.mark_changed(state, self._dirty)
        self._dirty.mark("header", "")
        return EntryResult(index, outcomes, changes)

    def dirty_count(self) -> int:
        """Return the number of rows that `take_dirty` would have to encode."""
        return len(self._dirty.marks)

    def encode_dirty(self, count: int) -> None:
        """Encode up to `count` changed rows in advance, so that `take_dirty` is fast.

        Entries may be applied in between; rows that they change are encoded again.
        """
        marks = self._dirty.marks
        for table, key in list(islice(marks, count)):
            self._encoded[table, key] = state_encoder.encode(self.state, table, key)
            del marks[table, key]

    def take_dirty(self) -> DirtyRows:
        """Return the rows changed since the last call, with the log index they reflect.

        The caller must write them in one transaction, together with the appended rows of the same
        entries. A failed write requires a restart, because the rows are not marked again.
        """
        self.encode_dirty(len(self._dirty.marks))
        encoded, self._encoded = self._encoded, {}
        changed = [(table, key, value) for (table, key), value in encoded.items()]
        return DirtyRows(self.state.index, self.term, self.rolling_hash, changed)

    def rows(self) -> Iterator[Row]:
        """Yield every row of the state, which equals the snapshot when no row is dirty."""
        return state_encoder.all_rows(self.state)

    def state_hash(self) -> bytes:
        """Hash every row of the state; all replicas give the same hash at the same index."""
        return hashing.hash_rows(self.rows())

    def _decode(self, entry: bytes) -> wire.Entry | None:
        try:
            return wire.Entry.FromString(entry)
        except DecodeError:
            return None

    def _apply(self, command: wire.Command, changes: Changes) -> Outcome:
        if self.state.rules_version < RULES_VERSION:
            # The first claim of a new cluster activates the rules that its own fields need.
            rules = max(self.state.rules_version, command.claim_leadership.rules_version)
            feature_gates.clear_newer_fields(command, rules=rules)
        if command.id and change_history.is_repeat(self.state, command.id, changes):
            return Applied(0, {"repeated": True})
        history_entry = commands.history_entry(self.state, command)
        outcome = commands.apply_command(self.state, command, changes)
        if command.id and isinstance(outcome, Rejected):
            change_history.forget_command(self.state, command.id, changes)
        if history_entry is not None:
            change_history.add(self.state, history_entry, outcome, changes, command.id)
        return outcome
