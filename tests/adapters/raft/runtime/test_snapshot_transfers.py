"""Snapshots while a machine hangs: alive enough to keep its connections, and no more."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import cast

import pytest

from molecule.model.errors import Unavailable
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.runtime import snapshot_transfers
from molecule.raft.runtime.data_directory import DataDirectory
from molecule.raft.runtime.snapshot_transfers import SnapshotTransfers
from tests.adapters.raft.cluster import Network


async def test_a_sender_that_hangs_keeps_nobody_from_the_snapshot_of_the_next_leader(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_transfers, "_CHUNK_TIMEOUT_SECONDS", 0.05)
    network = Network(tmp_path)
    await network.start("a")
    behind = network.members["a"]

    async def hanging() -> AsyncIterator[bytes]:
        yield b"half"
        await asyncio.Event().wait()

    async def whole() -> AsyncIterator[bytes]:
        yield b"state"

    async with asyncio.timeout(20):
        with pytest.raises(Unavailable, match="the snapshot transfer stalled"):
            await behind.driver.receive_snapshot("b", SnapshotMark(99, 9), hanging())
        assert await behind.driver.receive_snapshot("c", SnapshotMark(100, 9), whole())

    assert behind.installed == [SnapshotMark(100, 9)]
    await network.stop_all()


async def test_a_sender_that_is_silent_gives_way_soon_to_another_who_offers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_transfers, "_CHUNK_TIMEOUT_SECONDS", 3_600.0)
    monkeypatch.setattr(snapshot_transfers, "_CONTESTED_SECONDS", 0.0)
    network = Network(tmp_path)
    await network.start("a")
    behind, is_silent = network.members["a"].driver, asyncio.Event()

    async def cut_off() -> AsyncIterator[bytes]:
        yield b"half"
        is_silent.set()
        await asyncio.Event().wait()

    async def whole() -> AsyncIterator[bytes]:
        yield b"state"

    async with asyncio.timeout(20):
        first = asyncio.ensure_future(behind.receive_snapshot("b", SnapshotMark(99, 9), cut_off()))
        await is_silent.wait()
        assert not await behind.receive_snapshot("c", SnapshotMark(100, 9), whole())
        with pytest.raises(Unavailable, match="the snapshot transfer stalled"):
            await first
        assert await behind.receive_snapshot("c", SnapshotMark(100, 9), whole())

    assert network.members["a"].installed == [SnapshotMark(100, 9)]
    await network.stop_all()


class Hanging:
    """Sender and store; the first peer takes its snapshot for ever."""

    @asynccontextmanager
    async def open_snapshot(self) -> AsyncIterator[tuple[SnapshotMark, AsyncIterator[bytes]]]:
        async def chunks() -> AsyncIterator[bytes]:
            yield b"state"

        yield SnapshotMark(9, 1), chunks()

    async def fill(self, folder: str, mark: SnapshotMark, chunks: AsyncIterator[bytes]) -> None:
        raise AssertionError("nothing is received here")

    async def send_snapshot(
        self, peer: str, _mark: SnapshotMark, _chunks: AsyncIterator[bytes]
    ) -> bool:
        if peer == "hanging":
            await asyncio.Event().wait()
        return True


async def test_a_receiver_that_hangs_keeps_no_other_from_its_snapshot(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(snapshot_transfers, "_TURN_SECONDS", 0.05)
    ended: asyncio.Queue[tuple[str, bool]] = asyncio.Queue()
    made = SnapshotTransfers(cast("DataDirectory", None), Hanging(), Hanging())
    made.request("hanging")
    made.request("behind")
    sending = asyncio.ensure_future(
        made.send_all(lambda _: None, lambda *answer: ended.put_nowait(answer))
    )

    async with asyncio.timeout(20):
        assert await ended.get() == ("behind", True)
    sending.cancel()
    await asyncio.wait([sending])

    assert ended.get_nowait() == ("hanging", False)
