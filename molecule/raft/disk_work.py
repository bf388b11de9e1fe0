"""Run the driver's disk I/O in threads: journal writes, segment allocation and identity saves.

At most one task of each kind runs at a time. Results are passed to the replica on the event loop.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from molecule.model.errors import StorageFull
from molecule.raft.generation import DataFolder
from molecule.raft.ports import Metrics
from molecule.raft.replica import Replica
from molecule.raft.threads import Done, Threads

_ROOM_SECONDS: Final = 5.0
"""How long a proposal waits for the next journal segment to be allocated."""


@dataclass(frozen=True, slots=True)
class DiskWork:
    """The disk tasks of one driver.

    `wrap_callback` wraps each completion callback so that it is skipped if the driver has stopped.
    """

    replica: Replica
    folder: DataFolder
    threads: Threads
    metrics: Metrics
    now: Callable[[], float]
    back: Callable[[Done], Done]
    die: Callable[[str], None]
    refuse_when_stopped: Callable[[], None]
    room: asyncio.Event = field(default_factory=asyncio.Event)
    """Set briefly when an allocation ends or the driver stops, to wake waiting proposals."""

    async def propose(self, data: bytes, ticket: int) -> None:
        """Propose a command, waiting for journal space if necessary.

        Entries can fill the journal faster than the next segment is allocated, which does not mean
        that the disk is full. Raises the same errors as `Replica.propose`.
        """
        until = self.now() + _ROOM_SECONDS
        while True:
            self.refuse_when_stopped()
            try:
                self.replica.propose(data, ticket, self.now())
            except StorageFull as full:
                is_on_its_way = not (full.facts["because"] or self.replica.journal.has_spare)
                if not is_on_its_way or self.now() >= until:
                    raise
            else:
                return
            with suppress(TimeoutError):
                async with asyncio.timeout_at(until):
                    await self.room.wait()

    def write(self) -> None:
        """Write and sync the journal's pending records in a thread."""
        write = self.replica.journal.take_write()
        if write is None:
            return

        def done(error: BaseException | None, took: float) -> None:
            if error is not None:
                self.replica.sync_failed(str(error), self.now())
                return
            self.metrics.journal_synced(took)
            self.replica.synced(write.position, self.now())

        self.threads.sync(write.run, self.back(done))

    def make_room(self) -> None:
        """Delete old segments and allocate the next one in a thread."""
        allocation = self.replica.journal.take_allocation()
        if allocation is None:
            return

        def done(error: BaseException | None, _took: float) -> None:
            if error is None:
                self.replica.allocated(self.now())
            else:
                self.replica.allocation_failed(str(error), self.now())
            self.tell_of_room()

        self.threads.make_room(allocation.run, self.back(done))

    def tell_of_room(self) -> None:
        """Wake the proposals that are waiting for journal space."""
        self.room.set()
        self.room.clear()

    def save_formation(self) -> None:
        """Persist this node's cluster formation promise, or its admission to the cluster."""
        record = self.replica.formation_record()

        def done(error: BaseException | None, _took: float) -> None:
            if error is not None:
                self.die(f"cannot save the identity file of the data directory: {error}")
                return
            self.replica.formation_saved(self.now())

        self.threads.make_room(lambda: self.folder.save_formation(record), self.back(done))
