"""Commit this node's audit events to the replicated log."""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from itertools import islice
from typing import Final

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.node.access.audit.event_buffer import WINDOW_MS, EventBuffer, Source
from molecule.node.replication import rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_EVENTS_PER_COMMAND_MAX: Final = 25
_STOP_WAIT_S: Final = 1.0
_PAUSE_S: Final = 0.25
"""The pause between background commits, which bounds the load that a flood causes."""


class AuditWriter:
    """Commits events at once, or in the background. Requires `run`.

    A commit with an unknown outcome is repeated, so an event may be recorded twice.
    """

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        forwarder: Forwarder,
        barrier: ReadBarrier,
        now_ms: Callable[[], int],
    ) -> None:
        self._state, self._forwarder, self._barrier, self.now_ms = state, forwarder, barrier, now_ms
        self._buffer = EventBuffer()
        self._queued, self._counting = asyncio.Event(), asyncio.Event()
        self._flushing = asyncio.Lock()
        self._flushed = 0
        """The number of events that have left the queue."""

    async def commit(self, *events: c.AuditEvent) -> int:
        """Commit events and return the last sequence number."""
        if not self._state().epoch:
            await self._barrier.catch_up()
        return await self._append(events)

    def add(self, event: c.AuditEvent, source: Source | None = None) -> None:
        """Record an event in the background. With a `source`, equal events are aggregated."""
        if source is None:
            self._buffer.add(event)
        else:
            self._buffer.aggregate(source, event, self.now_ms())
        if self._buffer.queue:
            self._queued.set()
        self._counting.set()

    async def flush(self, *, with_counts: bool = False) -> None:
        """Commit the queued events, and optionally the counts. They stay queued after an error."""
        if with_counts:
            self._buffer.close_window(self.now_ms())
        queue = self._buffer.queue
        if not queue:
            return
        # Events that arrive later must not keep this caller waiting.
        target = self._flushed + len(queue)
        async with self._flushing:
            while self._flushed < target:
                events = list(islice(queue, _EVENTS_PER_COMMAND_MAX))
                if not self._state().epoch:
                    await self._barrier.catch_up()
                await self._append(events)
                for _ in events:
                    queue.popleft()
                self._flushed += len(events)

    async def flush_before_stop(self) -> None:
        """Commit all events and counts. If that fails or takes too long, only log it."""
        self._buffer.close_window(self.now_ms())
        try:
            async with asyncio.timeout(_STOP_WAIT_S):
                await self.flush()
        except (MoleculeError, TimeoutError) as error:
            reason = str(error) or "a majority of voters did not confirm the records in time"
            self._queued.set()
            _log.warning(
                "audit_records_not_committed", records=len(self._buffer.queue), reason=reason
            )

    async def run(self) -> None:
        """Commit queued events promptly, and counts once per window, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._close_windows())
            while True:
                await self._queued.wait()
                with contextlib.suppress(MoleculeError):
                    await self.flush()
                if not self._buffer.queue:
                    self._queued.clear()
                await asyncio.sleep(_PAUSE_S)

    async def _close_windows(self) -> None:
        while True:
            await self._counting.wait()
            await asyncio.sleep(WINDOW_MS / 1000)
            self._buffer.close_window(self.now_ms())
            self._queued.set()
            if not self._buffer.is_counting:
                self._counting.clear()

    async def _append(self, events: Sequence[c.AuditEvent]) -> int:
        command = c.Command(version=1, append_audit=c.AppendAudit(events=events))
        result = await self._forwarder.propose_with_retry(
            [command], within_s=self._barrier.within_s
        )
        return rejections.require_applied(result).value
