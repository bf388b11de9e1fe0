"""Send and receive snapshots: the asyncio counterpart of `snapshot_policy.py`.

Only the driver uses this module. A received snapshot replaces the node's state atomically.
Afterwards the replica sends nothing more until the process restarts.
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
"""How long an outgoing transfer may delay the next one, because a hung peer may never finish."""
_SILENCE_SECONDS: Final = 30.0
"""A transfer is abandoned if no chunk is sent or taken for this long.

After a hung sender, another leader may offer the same snapshot. The data retained for a hung
receiver would fill the local disk.
"""
_CONTESTED_SECONDS: Final = 1.0
"""The shorter chunk timeout that applies while another snapshot is on offer. That offer may come
from a leader that cannot commit without this node.
"""


@dataclass(slots=True)
class SnapshotTransfers:
    """Runs outgoing snapshot transfers in turn, and at most one incoming transfer at a time."""

    folder: DataFolder
    sender: SnapshotSender
    store: SnapshotStore
    _wanted: "asyncio.Queue[str]" = field(default_factory=asyncio.Queue)
    _is_installing: bool = False
    _waiting: tuple[float, asyncio.Timeout] | None = None
    """When the wait for the next incoming chunk started, and the timeout that ends it."""

    def want(self, peer: str) -> None:
        """Queue a snapshot transfer to `peer`. Each peer has at most one request at a time."""
        self._wanted.put_nowait(peer)

    async def send_all(
        self,
        configuration_at: Callable[[int], Configuration | None],
        ended: Callable[[str, bool], None],
    ) -> None:
        """Send queued snapshots until cancelled, and report each result to `on_ended`."""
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
        # one failed transfer must not end the loop
        except Exception as error:  # noqa: BLE001
            # The replica requests the transfer again for as long as the peer is behind.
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
        """Receive a snapshot. Return True if this node durably has that state or a later one.

        Return False if another snapshot is being installed. An error raised by `chunks` propagates
        and leaves everything unchanged. `installed` is called, with the error if any, once the
        replica has stopped for good.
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
        # From here on the replica must send nothing, because all of its promises have to be in the
        # new journal. The process must therefore end even if the sender disconnects and this call
        # is cancelled.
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
        """Write the snapshot to a new generation. Return None if it is no longer needed."""
        generation = self.folder.begin_install()
        try:
            await self.store.fill(str(generation.folder), mark, self._in_time(chunks))
            # Entries may have arrived by replication meanwhile. Other nodes rely on them, and the
            # journal may no longer hold the entries that connect them to this snapshot.
            if replica.snapshot_offered(mark):
                return generation
        except BaseException:
            self.folder.discard(generation)
            raise
        self.folder.discard(generation)
        return None

    async def _in_time(self, chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        """Yield the chunks. Raise Unavailable if the next one does not arrive in time."""
        while True:
            try:
                async with asyncio.timeout(_SILENCE_SECONDS) as patience:
                    self._waiting = asyncio.get_running_loop().time(), patience
                    chunk = await anext(chunks)
            except StopAsyncIteration:
                return
            except TimeoutError:
                raise Unavailable(
                    "the snapshot transfer stalled: the next chunk did not arrive in time"
                ) from None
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
    """Yield the chunks, and let `deadline` expire if the consumer stops taking them."""
    loop = asyncio.get_running_loop()
    async for chunk in chunks:
        patience.reschedule(loop.time() + _SILENCE_SECONDS)
        yield chunk
        patience.reschedule(None)
