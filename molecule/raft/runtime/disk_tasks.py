"""Run the driver's disk I/O in threads: journal writes, segment allocation and identity saves.

At most one task of each kind runs at a time. Results are passed to the replica on the event loop.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from molecule.model.errors import StorageFull
from molecule.raft.model.interfaces import Metrics
from molecule.raft.protocol.replica import Replica
from molecule.raft.runtime.data_directory import DataDirectory
from molecule.raft.runtime.io_threads import DoneCallback, IoThreads

_ALLOCATION_WAIT_SECONDS: Final = 5.0
"""How long a proposal waits for the next journal segment to be allocated."""


@dataclass(frozen=True, slots=True)
class DiskTasks:
    """The disk tasks of one driver.

    `wrap_callback` wraps each completion callback so that it is skipped if the driver has stopped.
    """

    replica: Replica
    directory: DataDirectory
    threads: IoThreads
    metrics: Metrics
    now: Callable[[], float]
    wrap_callback: Callable[[DoneCallback], DoneCallback]
    fail: Callable[[str], None]
    require_running: Callable[[], None]
    space_changed: asyncio.Event = field(default_factory=asyncio.Event)
    """Set briefly when an allocation ends or the driver stops, to wake waiting proposals."""

    async def propose(self, data: bytes, ticket: int) -> None:
        """Propose a command, waiting for journal space if necessary.

        Entries can fill the journal faster than the next segment is allocated, which does not mean
        that the disk is full. Raises the same errors as `Replica.propose`.
        """
        until = self.now() + _ALLOCATION_WAIT_SECONDS
        while True:
            self.require_running()
            try:
                self.replica.propose(data, ticket, self.now())
            except StorageFull as full:
                allocation_pending = not (full.facts["because"] or self.replica.journal.has_spare)
                if not allocation_pending or self.now() >= until:
                    raise
            else:
                return
            with suppress(TimeoutError):
                async with asyncio.timeout_at(until):
                    await self.space_changed.wait()

    def write(self) -> None:
        """Write and sync the journal's pending records in a thread."""
        write = self.replica.journal.take_write()
        if write is None:
            return

        def done(error: BaseException | None, seconds: float) -> None:
            if error is not None:
                self.replica.sync_failed(str(error), self.now())
                return
            self.metrics.journal_synced(seconds)
            self.replica.synced(write.position, self.now())

        self.threads.sync(write.run, self.wrap_callback(done))

    def allocate(self) -> None:
        """Delete old segments and allocate the next one in a thread."""
        allocation = self.replica.journal.take_allocation()
        if allocation is None:
            return

        def done(error: BaseException | None, _seconds: float) -> None:
            if error is None:
                self.replica.allocated(self.now())
            else:
                self.replica.allocation_failed(str(error), self.now())
            self.wake_space_waiters()

        self.threads.run_in_background(allocation.run, self.wrap_callback(done))

    def wake_space_waiters(self) -> None:
        """Wake the proposals that are waiting for journal space."""
        self.space_changed.set()
        self.space_changed.clear()

    def save_formation(self) -> None:
        """Save this node's cluster formation record to the identity file, in a thread."""
        record = self.replica.formation_record()

        def done(error: BaseException | None, _seconds: float) -> None:
            if error is not None:
                self.fail(f"cannot save the identity file of the data directory: {error}")
                return
            self.replica.formation_saved(self.now())

        self.threads.run_in_background(
            lambda: self.directory.save_formation(record), self.wrap_callback(done)
        )
