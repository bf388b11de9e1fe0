"""A slow snapshot reader can hold up SQLite only for a limited time and space."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import aclosing
from pathlib import Path

import pytest

from molecule.config import Limits
from molecule.model.errors import Unavailable
from molecule.storage import snapshot_stream
from molecule.storage.state_store import StateStore
from tests.adapters.storage.builders import a_payload, a_row, marked

LARGE = 1024 * 1024


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[StateStore]:
    made = await StateStore.create(tmp_path / "state.db", limits=Limits())
    rows = tuple(a_row(f"{number:04}", b"x" * 50) for number in range(500))
    made.stage(marked(1, rows=rows))
    await made.flush()
    yield made
    await made.close()


async def _grow(store: StateStore) -> None:
    for index in range(2, 7):
        store.stage(marked(index, payloads=(a_payload(inline=b"x" * LARGE),)))
        await store.flush()


async def test_a_copy_that_hangs_does_not_fill_a_scarce_disk(
    store: StateStore, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_stream, "_WAL_BYTES_TOLERATED", LARGE)
    journal = tmp_path / "state.db-wal"
    async with store.snapshot() as reader, aclosing(reader.chunks()) as chunks:
        for _ in range(2):
            await anext(chunks)  # and whoever reads writes it to a share that is gone
        await _grow(store)
        assert journal.stat().st_size > 5 * LARGE
        await store.shrink(pages=1, keep_percent=0)
        assert journal.stat().st_size < LARGE
        with pytest.raises(Unavailable, match="was aborted"):
            await anext(chunks)


async def test_a_copy_goes_on_while_little_waits_for_its_end_or_there_is_room(
    store: StateStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with store.snapshot() as reader, aclosing(reader.chunks()) as chunks:
        await anext(chunks)
        await _grow(store)
        await store.shrink(pages=1, keep_percent=0)
        monkeypatch.setattr(snapshot_stream, "_WAL_BYTES_TOLERATED", LARGE)
        await store.shrink(pages=1, keep_percent=10)
        assert len([chunk async for chunk in chunks]) > 1


async def test_a_copy_may_end_while_it_is_given_up(store: StateStore) -> None:
    """Whoever gives it up keeps all flushes waiting."""
    async with asyncio.timeout(60), store.snapshot() as reader:
        await asyncio.gather(reader.abort(), reader.close())


async def test_a_copy_that_is_given_up_as_it_begins_a_table_says_so(store: StateStore) -> None:

    async def read() -> None:
        async with store.snapshot() as reader, aclosing(reader.chunks()) as chunks:
            await anext(chunks)
            going_on = asyncio.ensure_future(anext(chunks))
            await asyncio.sleep(0)
            await reader.abort()
            await going_on

    with pytest.raises(Unavailable, match="was aborted"):
        await read()
