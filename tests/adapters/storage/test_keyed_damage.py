"""A flipped bit in the keyed store is reported, and never makes a stored key look absent."""

import hashlib
import random
import sqlite3
from contextlib import closing

import pytest

from molecule.model.errors import DamagedData, Unavailable
from molecule.model.runtime.storage_cipher import PLAINTEXT
from molecule.storage.keyed import damage_marker
from molecule.storage.keyed.damage_marker import KeyedStoreDamaged
from molecule.storage.keyed.reader import KeyedReader
from molecule.storage.keyed.scan import KeyedScan
from molecule.vault.storage_key import MemoryKey
from tests.adapters.storage.test_keyed_store import DiskReplica

KEYS = sorted(hashlib.sha256(b"%d" % number).digest()[:16] for number in range(400))
FAR_MS = 2**50


async def fill(path, cipher=PLAINTEXT):
    async with DiskReplica(path, cipher) as disk:
        for key in KEYS:
            disk.state.keyed.put("a", key, b"paid" + key[::-1], expires_at_ms=FAR_MS, owner="e1")
        disk.commit()
        await disk.flush()
    return path


def root_page(path, name):
    with closing(sqlite3.connect(path)) as connection:
        query = "SELECT rootpage FROM sqlite_master WHERE name = ?"
        (page,) = connection.execute(query, (name,)).fetchone()
        (size,) = connection.execute("PRAGMA page_size").fetchone()
    return range((page - 1) * size, page * size)


def places(content, wanted):
    return [at for at in range(len(content)) if content.startswith(wanted, at)]


def flipped(path, content, at, bit):
    path.write_bytes(content[:at] + bytes([content[at] ^ bit]) + content[at + 1 :])
    return KeyedReader(path, PLAINTEXT)


@pytest.mark.slow
async def test_no_flipped_key_is_missed_by_a_read_or_by_the_scan(tmp_path):
    path, chance = await fill(tmp_path / "state.db"), random.Random(1)
    content, root = path.read_bytes(), root_page(path, "keyed_by_key")
    # An entry of an inner page can mislead the search for many other keys.
    inner = [key for key in KEYS if key in content[root.start : root.stop]]
    assert inner
    for key in (*inner[:2], KEYS[0], KEYS[-1], *chance.sample(KEYS, 2)):
        for at in places(content, b"a\0" + key):
            for offset, bit in ((0, 1), (2, 128), (17, 1)):
                with closing(flipped(path, content, at + offset, bit)) as reader:
                    reader.open()
                    for one in (key, *chance.sample(KEYS, 20)):
                        assert is_right_or_reported(lambda: reader.read(b"a\0" + one) is not None)  # noqa: B023
                    assert is_right_or_reported(
                        lambda: len(reader.between(b"a\0", b"a\1", 999)) == len(KEYS)
                    )
                    with pytest.raises(KeyedStoreDamaged):
                        KeyedScan(reader, {}, len(KEYS)).run()


def is_right_or_reported(check):
    try:
        return check()
    except KeyedStoreDamaged:
        return True


async def test_the_scan_finds_a_flipped_value_that_nothing_reads(tmp_path):
    path = await fill(tmp_path / "state.db")
    content, reported = path.read_bytes(), []
    reader = flipped(path, content, content.index(b"paid" + KEYS[7][::-1]), 1)
    reader.on_damage = reported.append
    with pytest.raises(DamagedData, match=r"does not match its checksum.*replace the voter"):
        KeyedScan(reader, {}, len(KEYS)).run()
    damage_marker.write(path, reported[0])
    assert damage_marker.read(path).message == reported[0].message


async def test_the_scan_finds_a_row_that_is_gone_with_its_index_entries(tmp_path):
    path = await fill(tmp_path / "state.db")
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("DELETE FROM keyed WHERE rowid = 5")
    with pytest.raises(KeyedStoreDamaged, match="399 keys instead of 400"):
        KeyedScan(KeyedReader(path, PLAINTEXT), {}, len(KEYS)).run()


async def test_the_summary_depends_neither_on_flushes_nor_on_encryption(tmp_path):
    summaries, key = set(), MemoryKey()
    key.activate()
    for name, cipher in (("plain.db", PLAINTEXT), ("secret.db", key)):
        async with DiskReplica(tmp_path / name, cipher) as disk:
            keyed = disk.state.keyed
            for one in KEYS[:5]:
                keyed.put("a", one, b"first")
            disk.commit()
            keyed.release(await disk.flush())
            keyed.put("a", KEYS[0], b"changed")
            keyed.put("a", KEYS[9], b"new")
            keyed.delete("a", KEYS[1])
            disk.commit()
            scans = [KeyedScan(disk.store.keyed, keyed.unflushed(), keyed.total)]
            keyed.release(await disk.flush())
            scans.append(KeyedScan(disk.store.keyed, keyed.unflushed(), keyed.total))
            keyed.put("a", KEYS[10], b"later")
            disk.commit()
            await disk.flush()
            summaries |= {scan.run() for scan in scans}
    assert [summary.keys for summary in summaries] == [5]


async def test_a_cancelled_scan_reports_nothing(tmp_path):
    reader = KeyedReader(await fill(tmp_path / "state.db"), PLAINTEXT)
    scan = KeyedScan(reader, {}, 0)
    scan.cancel()
    with pytest.raises(Unavailable):
        scan.run()
