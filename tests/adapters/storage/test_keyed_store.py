"""The keyed store gives the same results on disk as in memory, whenever it is flushed."""

import random
import sqlite3
from contextlib import closing

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.state import keyed_store
from molecule.config import Limits
from molecule.model.errors import DamagedData
from molecule.model.runtime.storage_cipher import PLAINTEXT
from molecule.node.replication import storage_rows
from molecule.node.wiring.startup import restore_state_machine
from molecule.storage.snapshot_stream import SnapshotSink
from molecule.storage.state_store import StateStore
from molecule.vault.master_keys import MasterKey
from molecule.vault.storage_key import MemoryKey, StorageKey
from tests.unit.cluster.builders import Replica


class DiskReplica(Replica):
    """A replica whose keyed store is in a `state.db`."""

    def __init__(self, path, cipher=PLAINTEXT, **options):
        super().__init__(**options)
        self.path, self.cipher = path, cipher

    async def __aenter__(self):
        self.store = await StateStore.create(self.path, limits=Limits(), cipher=self.cipher)
        self.state.keyed.disk = self.store.keyed
        return self

    async def __aexit__(self, *_):
        await self.store.close()

    async def flush(self):
        self.store.stage(storage_rows.snapshot_batch(self.machine.take_dirty()))
        return (await self.store.flush()).index

    async def restart(self):
        await self.flush()
        await self.store.close()
        self.store = await StateStore.open(self.path, limits=Limits(), cipher=self.cipher)
        self.machine = await restore_state_machine(self.store)


@pytest.mark.parametrize("seed", range(3))
async def test_flushes_and_restarts_change_no_result(tmp_path, monkeypatch, seed):
    monkeypatch.setattr(keyed_store, "_PAGE_ENTRIES", 3)
    monkeypatch.setattr(keyed_store, "_CACHE_BYTES_MAX", 3_000)
    monkeypatch.setattr("molecule.cluster.apply._EXPIRED_PER_ENTRY", 2)
    chance, memory, model, flushed = random.Random(seed), Replica(), {}, 0
    keys = [bytes([first, second]) for first in (0, 7, 255) for second in (0, 1, 2, 3, 255)]
    async with DiskReplica(tmp_path / "state.db") as disk:
        for step in range(250):
            now_ms = memory.at_ms = disk.at_ms = disk.at_ms + chance.choice((0, 0, 1_000, 40_000))
            stores = (memory.state.keyed, disk.state.keyed)
            for _ in range(chance.randrange(6)):
                name, owner = (chance.choice(("a", "ab")), chance.choice(keys)), f"e{step % 3}"
                until_ms = chance.choice((0, now_ms + 1_000, now_ms + 70_000, now_ms + 200_000))
                model[name] = (b"%d" % step, until_ms) if chance.random() < 0.8 else (None, 0)
                for store in stores:
                    if model[name][0] is None:
                        store.delete(*name)
                    else:
                        store.put(*name, model[name][0], expires_at_ms=until_ms, owner=owner)
            memory.commit()
            disk.commit()
            live = {at: one[0] for at, one in model.items() if one[0] and not 0 < one[1] <= now_ms}
            prefix, after = chance.choice(keys)[: step % 2], chance.choice(keys)
            listed = sorted(k for s, k in live if s == "a" and k.startswith(prefix) and k > after)
            for store in stores:
                assert store.get("a", after) == live.get(("a", after))
                page = store.scan("a", prefix=prefix, after=after, limit=4)
                assert [key for key, _ in page] == listed[:4]
            assert stores[0].owned_by("e1") == stores[1].owned_by("e1")
            assert memory.machine.state_hash() == disk.machine.state_hash()
            match chance.randrange(25):
                case 0:
                    await disk.restart()
                case 1 | 2 | 3:
                    flushed = await disk.flush()
                case 4 | 5 | 6 | 7:
                    disk.state.keyed.release(flushed)
        disk.at_ms += 200_000
        for _ in keys:
            disk.commit()
        await disk.restart()
        lasting = sum(bool(value) and not until_ms for value, until_ms in model.values())
        assert disk.state.keyed.total == len(list(disk.state.keyed.between())) == lasting
        assert "keyed" not in {row.table for row in disk.store.snapshot_rows()}


async def test_values_are_encrypted_rotated_and_sent_to_a_voter_with_another_key(tmp_path):
    def load_key():
        return StorageKey.open(tmp_path, lambda: (MasterKey(b"k" * 32),))

    async with DiskReplica(tmp_path / "state.db", load_key()) as disk:
        for number in range(300):
            disk.state.keyed.put("a", b"%d" % number, b"Lovelace" * (30_000 if number < 30 else 1))
        disk.commit()
        await disk.restart()
        expected = disk.machine.state_hash()
        for switch in (disk.cipher.activate, lambda: disk.cipher.rotate(1)):
            await disk.store.switch_key(switch)
            assert disk.machine.state_hash() == expected
            assert [step async for step in disk.store.reencrypt()]
            disk.cipher.finish_rewrite()
        disk.cipher = load_key()
        await disk.restart()
        sink = SnapshotSink(tmp_path / "copy.db", other_key := MemoryKey())
        async with disk.store.snapshot() as reader:
            async for chunk in reader.chunks():
                await sink.write(chunk)
        await sink.finish()
        disk.state.keyed.put("a", b"new", b"Lovelace")
        disk.commit()
        await disk.flush()
        async for _ in disk.store.clear_unused_space():
            pass
    copy = await StateStore.open(tmp_path / "copy.db", limits=Limits(), cipher=other_key)
    machine = await restore_state_machine(copy)
    await copy.close()
    assert machine.state_hash() == expected
    for name in ("state.db", "copy.db"):
        assert b"Lovelace" not in (tmp_path / name).read_bytes()


async def test_a_read_does_not_wait_for_a_writer_and_detects_a_changed_value(tmp_path):
    async with DiskReplica(tmp_path / "state.db") as disk:
        disk.state.keyed.put("a", b"first", b"1")
        disk.state.keyed.put("a", b"second", b"2")
        disk.commit()
        await disk.restart()
        with closing(sqlite3.connect(disk.path)) as writer, writer:
            writer.execute("UPDATE keyed SET value = x'33'")
            assert disk.state.keyed.get("a", b"first") == b"1"
        with pytest.raises(DamagedData, match="does not match its checksum"):
            disk.state.keyed.get("a", b"second")


def test_rows_restore_a_store_without_a_disk():
    replica = Replica()
    replica.state.keyed.put("a", replica.state.keyed.digest(b"k"), b"", owner="e1")
    replica.commit()
    rows = replica.machine.take_dirty().rows
    keyed = StateMachine.restore(rows, index=9, term=1, rolling_hash=b"").state.keyed
    assert (keyed.entry("a", keyed.digest(b"k")), keyed.count("a")) == ((b"", 0, "e1"), 1)
