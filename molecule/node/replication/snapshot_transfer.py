"""Stream the state store to and from other voters as a Raft snapshot."""

from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager
from pathlib import Path

from molecule.config import Limits
from molecule.model.errors import DamagedData
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.raft.model.configuration import decode_with_index
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.runtime.driver import RaftDriver
from molecule.storage.snapshot_stream import SnapshotReader, SnapshotSink
from molecule.wire.v1.peer_link_pb2 import SnapshotPart


class RaftLinkAdapter:
    """Adapts the Raft driver to the link and snapshot callbacks of the RPC layer."""

    def __init__(self, driver: RaftDriver) -> None:
        self.link_up = driver.link_up
        self.link_down = driver.link_down
        self.receive = driver.receive
        self._driver = driver

    async def receive_snapshot(
        self, peer: str, first: SnapshotPart, chunks: AsyncIterator[bytes]
    ) -> bool:
        """Install a snapshot from `peer`; return whether that state is now on disk here."""
        mark = SnapshotMark(first.index, first.term, decode_with_index(first.configuration))
        return await self._driver.receive_snapshot(peer, mark, chunks)


class StateSnapshotStore:
    """Implements Raft's `SnapshotStore` protocol on top of the current state file."""

    def __init__(self, state_file: Path, limits: Limits, cipher: StorageCipher = PLAINTEXT) -> None:
        self._cipher = cipher
        self._state_file = state_file
        self._limits = limits

    @asynccontextmanager
    async def open_snapshot(self) -> AsyncIterator[tuple[SnapshotMark, AsyncIterator[bytes]]]:
        """Yield the log position of the stored state and a consistent stream of its content."""
        reader = await SnapshotReader.open(self._state_file, self._limits, self._cipher)
        try:
            async with aclosing(reader.chunks()) as chunks:
                yield SnapshotMark(reader.mark.index, reader.mark.term), chunks
        finally:
            # An open reader would prevent SQLite from ever resetting its write-ahead log.
            await reader.close()

    async def fill(self, folder: str, mark: SnapshotMark, chunks: AsyncIterator[bytes]) -> None:
        """Write a received snapshot to a new state file in `folder`, then sync and verify it."""
        sink = SnapshotSink(Path(folder) / "state.db", self._cipher)
        try:
            async for chunk in chunks:
                await sink.write(chunk)
            filled = await sink.finish()
        except BaseException:
            await sink.abort()
            raise
        if (filled.index, filled.term) != (mark.index, mark.term):
            raise DamagedData(
                f"expected a snapshot at log index {mark.index}, but received one at "
                f"index {filled.index}"
            )
