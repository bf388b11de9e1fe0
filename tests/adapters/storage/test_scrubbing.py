"""Deleted data leaves the stores' files, and stored data follows the storage key."""

import asyncio
import itertools
import random
import sqlite3
import threading
from contextlib import aclosing, asynccontextmanager, closing

import pytest

from molecule.config import Limits
from molecule.model.runtime.storage_cipher import PLAINTEXT
from molecule.storage import row_reencryption, schema, unused_space
from molecule.storage import row_types as rows
from molecule.storage.documents.store import DocumentStore
from molecule.storage.history import search_index
from molecule.storage.state_store import StateStore
from tests.adapters.vault.test_storage_key import MARKER, SECRET, assert_readable, batch, key_of
from tests.cluster.test_credentials import holding

pytestmark = pytest.mark.slow


@asynccontextmanager
async def opened(path, cipher=PLAINTEXT):
    store = await StateStore.open(path, limits=Limits(), cipher=cipher)
    try:
        yield store
    finally:
        await store.close()


async def finish(steps):
    async for progress in steps:
        assert not progress.waiting_for


def never(_digest):
    return False


@pytest.mark.parametrize("secure_delete", ["ON", "OFF"])
async def test_deleted_rows_leave_the_file_while_writes_continue(
    tmp_path, monkeypatch, secure_delete
):
    monkeypatch.setattr(unused_space, "_STEP_PAGES", 50)
    path, rng = tmp_path / "state.db", random.Random(1)
    schema.create(path)
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute(f"PRAGMA secure_delete={secure_delete}")
        for number in range(12_000):
            value = SECRET * (500 if number % 100 == 1 else rng.randrange(1, 30))
            row = (rng.randbytes(8), value if number % 2 else b"k" * len(value))
            connection.execute("INSERT INTO snapshot VALUES ('t', ?, ?, 0)", row)
        connection.commit()
        connection.execute("DELETE FROM snapshot WHERE instr(value, ?)", (SECRET,))
        kept = dict(connection.execute("SELECT key, value FROM snapshot"))
    assert holding(tmp_path, SECRET) == ["state.db"]

    async with opened(path) as store:
        async for _ in store.clear_unused_space():
            added = {rng.randbytes(8): b"n" * rng.choice((600, 5000)) for _ in range(100)}
            if len(kept) < 8_000:
                kept |= added
                written = tuple(rows.SnapshotRow("t", *each) for each in added.items())
                store.stage(rows.Batch(mark=rows.Mark(len(kept), 1, b""), rows=written))
                await store.flush()
        assert holding(tmp_path, SECRET) == []
    with closing(sqlite3.connect(path)) as connection:
        assert connection.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert dict(connection.execute("SELECT key, value FROM snapshot")) == kept


async def test_an_open_snapshot_delays_the_pass_but_not_a_flush(tmp_path):
    schema.create(tmp_path / "state.db")
    async with opened(tmp_path / "state.db") as store:
        steps = store.clear_unused_space()
        async with store.snapshot():
            for index in (5, 6):
                store.stage(batch(index, f"x{index}", "public"))
                await store.flush()
                assert "backup" in (await anext(steps)).waiting_for
        await finish(steps)
        assert schema.wal_bytes(tmp_path / "state.db") == 0


async def test_rows_stay_readable_through_encryption_and_an_interrupted_rotation(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(row_reencryption, "_BATCH_ROWS", 100)
    path, key = tmp_path / "state.db", key_of(tmp_path)
    schema.create(path)
    written = [
        batch(
            index, f"x{index}", f"{MARKER}{index}", rows.SnapshotRow("t", b"%04d" % index, SECRET)
        )
        for index in range(1, search_index.BLOCK_ROWS + 10)
    ]
    async with opened(path, key) as store:
        for each in written:
            store.stage(each)
        await store.flush()
        key.activate()
        await finish(store.reencrypt())
        await finish(store.clear_unused_space())
        key.finish_rewrite()
        assert holding(tmp_path, SECRET) == []
        old_prefixes = (key.encrypt(b"x")[:11], key.encrypt("x")[:16].encode())
        old_value = key.encrypt(SECRET)
        await store.switch_key(lambda: key.rotate(7))
        deleted = (rows.SnapshotRow("t", b"0001", None),)
        store.stage(rows.Batch(mark=rows.Mark(999, 1, b""), rows=deleted))
        await store.flush()
        async with aclosing(store.reencrypt()) as steps:
            await anext(steps)

    key = key_of(tmp_path)
    assert (key.needs_rewrite, key.rotation) == (True, 7)
    async with opened(path, key) as store:
        async for _ in store.reencrypt():
            await assert_readable(store, written[300])
        await finish(store.clear_unused_space())
        key.finish_rewrite()
    assert holding(tmp_path, *old_prefixes) == []
    assert key_of(tmp_path).decrypt(old_value) == old_value
    async with opened(path, key_of(tmp_path)) as store:
        assert list(store.snapshot_rows()) == [each.rows[0] for each in written[1:]]
        await assert_readable(store, written[-1])


async def test_only_released_documents_lose_their_pin_also_after_a_restart(tmp_path):
    options = {"limits": Limits(), "clock_ms": itertools.count().__next__}
    store = await DocumentStore.open(tmp_path, **options)
    contents = (SECRET, SECRET * 50_000, b"stored again", b"stored meanwhile", b"never referenced")
    digests = [(await store.put(content)).digest for content in contents]
    store.note_references(digests[:4])
    await store.save_references()
    await store.close()
    store = await DocumentStore.open(tmp_path, **options)
    try:
        await store.put(contents[2])
        unused = await store.unreferenced(never, age_ms=0)
        assert unused.pinned == 2
        assert await store.delete(unused.released, never, age_ms=30_000) == unused.released
        await store.put(contents[3])
        with store.hold(digests[:1]):
            left = await store.delete(unused.released, never, age_ms=0)
        assert list(left) == digests[:1]
        assert await store.delete(left, never, age_ms=0) == {}
        await finish(store.clear_unused_space())
        assert holding(tmp_path, SECRET) == []
        assert await store.has(digests) == set(digests[2:])
    finally:
        await store.close()


async def test_a_cancelled_write_does_not_break_the_pass(tmp_path):
    schema.create(tmp_path / "state.db")
    async with opened(tmp_path / "state.db") as store:
        await store._writer.execute("BEGIN IMMEDIATE")
        await finish(store.clear_unused_space())
        store.stage(batch(5, "x5", "public"))
        assert (await store.flush()).index == 5


async def test_a_flush_waits_for_a_cancelled_switch_of_the_key(tmp_path):
    schema.create(tmp_path / "state.db")
    may_finish = threading.Event()
    async with opened(tmp_path / "state.db") as store:
        switching = asyncio.create_task(store.switch_key(may_finish.wait))
        await asyncio.sleep(0)
        switching.cancel()
        flushing = asyncio.create_task(store.flush())
        done, _ = await asyncio.wait([flushing], timeout=0.05)
        may_finish.set()
        await flushing
        assert not done
        assert switching.cancelled()
