"""Snapshots on their way out and in: the asyncio half of `snapshots.py`.

Used by the driver only. A received snapshot becomes the node's state in one step or not at all;
after that step this life of the process says nothing more.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field, replace
from typing import Final

import structlog

from molecule.model.errors import Unavailable
from molecule.raft.configuration import Configuration
from molecule.raft.files import DiskFiles
from molecule.raft.generation import DataFolder, Generation
from molecule.raft.outbox import SnapshotMark
from molecule.raft.ports import SnapshotSender, SnapshotStore
from molecule.raft.replica import Replica
from molecule.raft.threads import Threads

_log = structlog.get_logger()

_TURN_SECONDS: Final = 30.0
"""So long a transfer out holds up the next one: a peer that hangs may never end its own."""
_SILENCE_SECONDS: Final = 30.0
"""A sender that gives no chunk for so long hangs; another leader may have the same to give.

So does a receiver that takes none. What is kept for it would fill the disk here.
"""
_CONTESTED_SECONDS: Final = 1.0
"""The same while another one offers: that may be a leader who commits nothing without this node."""


@dataclass(slots=True)
class SnapshotTransfers:
    """One transfer out after the other, one in at a time."""

    folder: DataFolder
    sender: SnapshotSender
    store: SnapshotStore
    _wanted: "asyncio.Queue[str]" = field(default_factory=asyncio.Queue)
    _is_installing: bool = False
    _waiting: tuple[float, asyncio.Timeout] | None = None
    """Since when the next chunk is waited for, and what ends that."""

    def want(self, peer: str) -> None:
        """Send this peer a snapshot when its turn comes. A peer wants one at a time."""
        self._wanted.put_nowait(peer)

    async def send_all(
        self,
        configuration_at: Callable[[int], Configuration | None],
        ended: Callable[[str, bool], None],
    ) -> None:
        """Send what is wanted, for ever; tell of each peer whether it arrived."""
        async with asyncio.TaskGroup() as group:
            while True:
                peer = await self._wanted.get()
                sending = group.create_task(self._send(peer, configuration_at, ended))
                await asyncio.wait([sending], timeout=_TURN_SECONDS)

    async def _send(
        self,
        peer: str,
        configuration_at: Callable[[int], Configuration | None],
        ended: Callable[[str, bool], None],
    ) -> None:
        arrived = False
        try:
            async with (
                self.store.open_snapshot() as (mark, chunks),
                asyncio.timeout(None) as patience,
            ):
                mark = replace(mark, configuration=configuration_at(mark.index))  # noqa: PLW2901
                taken = _while_taken(chunks, patience)
                arrived = await self.sender.send_snapshot(peer, mark, taken)
        except Exception as error:  # noqa: BLE001  # a named boundary: a loop round
            # It is asked for again as long as the peer is behind.
            _log.warning("snapshot_not_sent", peer=peer, reason=repr(error))
        finally:
            ended(peer, arrived)

    async def receive(
        self,
        replica: Replica,
        threads: Threads,
        mark: SnapshotMark,
        chunks: AsyncIterator[bytes],
        installed: Callable[[BaseException | None], None],
    ) -> bool:
        """Take a snapshot; True when this node has that state, or a later one, durably.

        False: another one is being installed. Raises what the chunks raise; then nothing was
        changed. `installed` is called once this life is over, with what went wrong, if anything.
        """
        if self._is_installing:
            if self._waiting is not None and not self._waiting[1].expired():
                since, patience = self._waiting
                patience.reschedule(since + _CONTESTED_SECONDS)
            return False
        self._is_installing = True
        try:
            generation = await self._filled(replica, mark, chunks)
        except BaseException:
            self._is_installing = False
            raise
        if generation is None:
            self._is_installing = False
            return True
        # From here on this life says nothing: its promises must all be in the new journal. So it
        # has to end, also when whoever sent the snapshot goes away and this call is given up.
        loop = asyncio.get_running_loop()
        replica.freeze(loop.time())
        answer: asyncio.Future[bool] = loop.create_future()

        def done(error: BaseException | None, _took: float) -> None:
            installed(error)
            if not answer.done():
                answer.set_result(error is None)

        threads.sync(lambda: self._put_in_use(replica, generation, mark), done)
        return await answer

    async def _filled(
        self, replica: Replica, mark: SnapshotMark, chunks: AsyncIterator[bytes]
    ) -> Generation | None:
        """A new generation with this state; None when it brings nothing new any more."""
        generation = self.folder.begin_install()
        try:
            await self.store.fill(str(generation.folder), mark, self._in_time(chunks))
            # Entries may have come on another way meanwhile. Others count on them, and the journal
            # may hold none any more that joins them to this state.
            if replica.snapshot_offered(mark):
                return generation
        except BaseException:
            self.folder.discard(generation)
            raise
        self.folder.discard(generation)
        return None

    async def _in_time(self, chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """The same chunks. Raises Unavailable when the next one does not come."""
        while True:
            try:
                async with asyncio.timeout(_SILENCE_SECONDS) as patience:
                    self._waiting = asyncio.get_running_loop().time(), patience
                    chunk = await anext(chunks)
            except StopAsyncIteration:
                return
            except TimeoutError:
                raise Unavailable("a snapshot was begun, and nothing more came of it") from None
            finally:
                self._waiting = None
            yield chunk

    def _put_in_use(self, replica: Replica, generation: Generation, mark: SnapshotMark) -> None:
        files = DiskFiles(generation.journal)
        replica.journal.install(files, mark)
        files.close()
        self.folder.put_in_use(generation)


async def _while_taken(
    chunks: AsyncIterator[bytes], patience: asyncio.Timeout
) -> AsyncIterator[bytes]:
    """The same chunks. Patience is over when a chunk is taken, and not the next one in time."""
    loop = asyncio.get_running_loop()
    async for chunk in chunks:
        patience.reschedule(loop.time() + _SILENCE_SECONDS)
        yield chunk
        patience.reschedule(None)
