"""Apply committed log entries to this node's copy of the cluster state, and persist it.

The Raft driver calls `Replica.apply` for each committed entry, in order. Changed rows are buffered
in memory immediately and written to SQLite shortly afterwards, in one transaction with their log
index; that transaction is the snapshot. Waiters and listeners are notified after the entry has been
applied. The meaning of an entry is decided by the state machine, not here.
"""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple, Protocol

from molecule.cluster.apply import StateMachine
from molecule.cluster.rules.executions import fencing
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Outcome
from molecule.cluster.state.entry_changes import EntryResult
from molecule.config import Limits
from molecule.model.errors import Overloaded, StaleToken, StorageFull
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.replication import storage_rows, upgrade_guard
from molecule.scheduler.slow_start import SlowStart
from molecule.storage.row_types import Batch, Mark, PayloadRow
from molecule.wire.v1 import commands_pb2 as c

Listener = Callable[[EntryResult], None]

_SETTLED = frozenset(
    {
        ExecutionState.COMPLETED,
        ExecutionState.FAILED,
        ExecutionState.CANCELLED,
        ExecutionState.IN_DOUBT,
        ExecutionState.QUARANTINED,
        ExecutionState.HELD,
        ExecutionState.COMPENSATION_FAILED,
    }
)
"""The execution states that end a caller's wait for the result."""


class SettledExecution(NamedTuple):
    """The status of an execution at the moment when its waiting caller gets a response.

    `view` is its history record and `result` is its result row, both taken from the entry that
    finished it, so the caller need not read them from the store. Both are None if the execution has
    not finished, for example because it is parked.
    """

    state: ExecutionState
    view: Mapping[str, Any] | None = None
    result: PayloadRow | None = None


class Store(Protocol):
    """The part of the state store that the replica needs."""

    def stage(self, batch: Batch) -> None:
        """Make `batch` readable immediately. The next flush writes it to disk."""
        ...

    async def flush(self) -> Mark | None:
        """Atomically write the buffered rows up to the latest complete snapshot.

        Return that snapshot's log index and term, if there is one.
        """
        ...


class Replica:
    """The local copy of the replicated state. Use it only from the node's event loop."""

    def __init__(self, machine: StateMachine, store: Store, limits: Limits) -> None:
        self._machine = machine
        self.state: Final[ClusterState] = machine.state
        """The current cluster state. Treat it as read-only: only `apply` changes it."""
        self._store = store
        self._limits = limits
        self.on_full: Callable[[], None] = lambda: None
        """Called when a flush fails because the disk is full. The flush is retried."""
        self.on_snapshot: Callable[[int, float], None] = lambda _index, _seconds: None
        """Called after each snapshot with its log index and its duration in seconds."""
        self.slow_start = SlowStart()
        """Slow-start tracking, used for scheduling and for explaining why work is waiting."""
        self._listeners: list[Listener] = []
        self._waiters: dict[str, list[asyncio.Future[SettledExecution]]] = {}
        self._response_waiters: set[asyncio.Future[SettledExecution]] = set()
        self._waiting = 0
        self._applied = asyncio.Event()
        self._unflushed = 0
        self._flush_now = asyncio.Event()
        self._flushed_index = machine.state.index
        self._flushed = asyncio.Event()

    @property
    def rolling_hash(self) -> bytes:
        """A hash of all applied entries and their results, equal on all replicas at one index."""
        return self._machine.rolling_hash

    def has_time(self) -> bool:
        """Return whether the first leadership claim has started cluster time."""
        return self._machine.state.time_ms > 0

    def admit(self, commands: Sequence[c.Command]) -> None:
        """Raise `NeedsFinalize` for commands that need a newer rules version than the state has."""
        upgrade_guard.check_commands(self._machine.state, commands)

    def add_listener(self, listener: Listener) -> None:
        """Register `listener` to be called after each applied entry, in log order."""
        self._listeners.append(listener)

    def apply(self, index: int, term: int, data: bytes) -> tuple[int, tuple[Outcome, ...]]:
        """Apply one committed entry. Empty `data` is the no-op entry of a new leader."""
        state = self.state
        writes_before = state.keyed.writes
        result = self._machine.apply_entry(index, term, data)
        changes = result.changes
        staged = storage_rows.entry_batch(changes)
        self._store.stage(staged)
        self._unflushed += staged.row_count + len(changes.touched)
        self._unflushed += state.keyed.writes - writes_before
        if self._unflushed >= self._limits.flush_rows_max:
            self._flush_now.set()
        self._applied.set()
        self.slow_start.record(state, changes)
        self._wake_waiters(result, staged)
        for listener in self._listeners:
            listener(result)
        return index, result.outcomes

    def check_writer(self, execution: str, token: int) -> None:
        """Raise `StaleToken` if a former owner of `execution` tries to store a document.

        An execution or fencing token that this replica does not know yet is accepted. That is safe
        because the command that refers to the document is checked against the fencing token again.
        """
        record = self.state.executions.get(ExecutionId(execution))
        if record is not None and not fencing.may_write(record, token):
            raise StaleToken(
                f"fencing token {token} of {execution} was superseded by {record.token}",
                held=token,
                current=record.token,
            )

    # ---- Waiting for results

    @contextlib.contextmanager
    def waiter(
        self, execution: str, *, or_answered: bool = False
    ) -> Iterator[asyncio.Future[SettledExecution]]:
        """Yield a future that resolves when `execution` finishes or is parked.

        If `or_answered` is true, the future also resolves when the execution responds to its HTTP
        caller. Raises `Overloaded` if `waiters_max` is reached.
        """
        if self._waiting >= self._limits.waiters_max:
            raise Overloaded(
                "too many callers are waiting for results on this node (limit: waiters_max)"
            )
        future: asyncio.Future[SettledExecution] = asyncio.get_running_loop().create_future()
        self._waiters.setdefault(execution, []).append(future)
        self._waiting += 1
        if or_answered:
            self._response_waiters.add(future)
        try:
            yield future
        finally:
            self._response_waiters.discard(future)
            self._waiting -= 1
            futures = self._waiters.get(execution)
            if futures is not None:
                with contextlib.suppress(ValueError):
                    futures.remove(future)
                if not futures:
                    self._waiters.pop(execution, None)

    def _wake_waiters(self, result: EntryResult, staged: Batch) -> None:
        if not self._waiters:
            return
        changes = result.changes
        for execution in changes.answered:
            for future in self._response_waiters.intersection(self._waiters.get(execution, ())):
                if not future.done():
                    future.set_result(SettledExecution(ExecutionState.ASSIGNED))
        settled = [
            transition
            for transition in changes.transitions
            if transition.target in _SETTLED and transition.execution in self._waiters
        ]
        if not settled:
            return
        views = {row.execution: row.view for row in changes.history}
        results = {row.execution: row for row in staged.payloads if row.slot == "result"}
        for transition in settled:
            name = transition.execution
            status = SettledExecution(transition.target, views.get(name), results.get(name))
            for future in self._waiters[name]:
                if not future.done():
                    future.set_result(status)

    # ---- Snapshots

    async def _flush_with_retry(self) -> Mark | None:
        """Flush the store, retrying while the disk is full. Unwritten rows stay in memory."""
        pause_s = self._limits.storage_full_pause_ms / 1000
        while True:
            try:
                return await self._store.flush()
            except StorageFull:
                self.on_full()
                await asyncio.sleep(pause_s)

    async def _encode_in_slices(self) -> None:
        """Encode changed state objects in batches, yielding to the event loop between them.

        The batches grow, so that entries applied in the meantime cannot keep this loop running
        forever.
        """
        slice_rows = self._limits.flush_slice_rows
        while self._machine.dirty_count() > slice_rows:
            self._machine.encode_dirty(slice_rows)
            slice_rows += slice_rows // 8
            await asyncio.sleep(0)

    async def until_flushed(self) -> None:
        """Have `flush_loop` write the entries applied so far now, and wait until it has."""
        index = self.state.index
        while self._flushed_index < index:
            self._flushed.clear()
            self._flush_now.set()
            await self._flushed.wait()

    async def flush_loop(self) -> AsyncIterator[Mark]:
        """Flush changes periodically, and yield each durable snapshot's log index and term."""
        interval_s = self._limits.flush_interval_ms / 1000
        while True:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(interval_s):
                    await self._flush_now.wait()
            self._flush_now.clear()
            if self.state.index == self._flushed_index:
                # The node is idle, so sleep until an entry is applied instead of polling.
                self._applied.clear()
                await self._applied.wait()
                continue
            self._unflushed = 0
            started_s = time.monotonic()
            await self._encode_in_slices()
            self._store.stage(storage_rows.snapshot_batch(self._machine.take_dirty()))
            mark = await self._flush_with_retry()
            if mark is not None:
                self.state.keyed.release(mark.index)
                self._flushed_index = mark.index
                self._flushed.set()
                self.on_snapshot(mark.index, time.monotonic() - started_s)
                yield mark
