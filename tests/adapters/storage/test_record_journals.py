"""The key index finds exactly the stored journal parts, whatever happens to them."""

import random
import sqlite3
from contextlib import closing

import pytest

from molecule.config import Limits
from molecule.data.record_journal.journal import key_digest
from molecule.model.runtime.journal_rows import HandoverRow, JournalEdit, JournalRow
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.storage import schema
from molecule.storage.records import key_index, queries
from molecule.storage.row_types import Batch, HistoryRow, Mark
from molecule.storage.snapshot_stream import SnapshotSink
from molecule.storage.state_store import StateStore
from molecule.vault.master_keys import MasterKey
from molecule.vault.storage_key import StorageKey
from molecule.wire.v1.snapshot_pb2 import SnapshotChunk


def digest(name):
    return key_digest("order", name)


def part(name):
    """Return a part of which four fill a block."""
    keys = digest(name).rjust(key_index.BLOCK_KEY_BYTES // 4, b"\0")
    return JournalRow(name, "1.1", 0, 1, "", "", "~", len(keys), b"header" + keys)


async def write(store, **rows):
    store.stage(Batch(Mark(store.mark.index + 1, 1, b""), **rows))
    await store.flush()


async def holders(store, names):
    search = store.records.executions_with_key
    return {one for name in names for one, _ in await search(digest(name), limit=5)}


def stored_bytes(folder):
    with closing(sqlite3.connect(folder / "state.db")) as connection:
        sql = "SELECT content FROM journal_parts UNION ALL SELECT prefixes FROM key_blocks"
        return b"".join(value or b"" for (value,) in connection.execute(sql))


@pytest.fixture
def key(tmp_path):
    return StorageKey.open(tmp_path, lambda: (MasterKey(b"k" * 32),))


@pytest.fixture
async def store(tmp_path, key):
    opened = await StateStore.create(tmp_path / "state.db", limits=Limits(), cipher=key)
    yield opened
    await opened.close()


async def test_the_index_follows_writes_repeats_edits_and_deletions(store, tmp_path, monkeypatch):
    monkeypatch.setattr(queries, "_SCANNED_KEY_BYTES_MAX", 0)
    chance, names, expected = random.Random(5), [f"e{n}" for n in range(12)], set()
    for _ in range(15):
        added, (edited, *erased) = chance.sample(names, 5), chance.sample(names, 4)
        await write(store, journal=list(map(part, added)))
        edit = JournalEdit(*part(edited)[:3], part("other").content)
        await write(store, journal_edits=[edit], erased=erased)
        expected = expected.union(added) - {edited, *erased}
        assert await holders(store, names) == expected
        assert digest(edited)[: key_index.PREFIX_BYTES] not in stored_bytes(tmp_path)
    for name in expected:
        assert await store.records.parts_with_key(name, digest(name)) == [part(name)]
        assert [row async for row in store.records.parts_of(name)] == [part(name)]


async def test_journals_are_encrypted_copied_and_purged_with_the_history(store, tmp_path, key):
    names = [f"e{n}" for n in range(9)]
    history = (HistoryRow("e1", "p", "e", "COMPLETED", 1, 2, 1, (), b"{}"),)
    await write(
        store, journal=list(map(part, names)), history=history, handovers=[HandoverRow("e1", "a")]
    )
    prefix = digest("e1")[: key_index.PREFIX_BYTES]
    assert stored_bytes(tmp_path).count(prefix) == 2
    key.activate()
    assert [progress async for progress in store.reencrypt()]
    await write(store)
    assert prefix not in stored_bytes(tmp_path)
    assert await holders(store, names) == set(names)

    sink = SnapshotSink(tmp_path / "copy.db")
    async with store.snapshot() as reader:
        async for chunk in reader.chunks():
            await sink.write(chunk)
    await sink.finish()
    copy = await StateStore.open(tmp_path / "copy.db", limits=Limits())
    try:
        assert await copy.records.parts_with_key("e1", digest("e1")) == [part("e1")]
        assert await copy.records.receivers("a") == ["e1"]
        await copy.sweep(dict.fromkeys(RetentionClass, 10), limit=10)
        assert await holders(copy, names) == set(names) - {"e1"}
        assert await copy.records.receivers("a") == []
    finally:
        await copy.close()


async def test_the_keys_of_a_triggers_dead_letter_are_purged_with_it(store, tmp_path):
    name = "letter/7.0"
    await write(store, journal=[part(name)])
    assert await store.records.set_aside_with_key(digest(name), limit=5) == {name}
    assert await holders(store, [name]) == set()
    await write(store, letters_gone=((7, 0),))
    assert stored_bytes(tmp_path) == b""


async def test_a_snapshot_without_journals_names_only_tables_of_the_previous_release(store):
    async with store.snapshot() as reader:
        *_, last = [chunk async for chunk in reader.chunks()]
    assert schema.ADDED_TABLES.isdisjoint(SnapshotChunk.FromString(last).trailer.rows)
