"""Inspecting the data directory of a node that keeps running and writing."""

import shutil
from pathlib import Path

import pytest

from molecule.config import Limits
from molecule.model.errors import DamagedData
from molecule.node.replication import storage_rows
from molecule.offline import replica_reader
from molecule.offline.replica_reader import MemoryFiles
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence import memory_log
from molecule.raft.persistence.disk_files import DiskFiles
from molecule.raft.persistence.journal import Journal
from molecule.raft.persistence.recovery import open_journal
from molecule.storage.history import usage_by_process
from molecule.storage.state_store import StateStore
from tests.adapters.offline.test_survivor_recovery import survivor
from tests.unit.cluster.builders import Replica

BOUNDS = RaftLimits(segment_bytes=64 * 1024, reserve_bytes=1024, bytes_kept=0, entries_kept=0)


class Writing:
    """A journal that grows by half a segment at a time, and forgets what is saved."""

    def __init__(self, folder: Path) -> None:
        self.journal = Journal.create(DiskFiles(folder), bounds=BOUNDS)
        self.journal.set_term(1, "n1")

    def go_on(self) -> None:
        journal = self.journal
        for _ in range(8):
            if not journal.has_space(4_000, 1):
                self._make_room()
            journal.add((memory_log.COMMAND + bytes(4_000), journal.last_index + 1, 1))
            write = journal.take_write()
            assert write is not None
            write.run()
            journal.synced(write.position)
        journal.compact(SnapshotMark(max(journal.last_index - 24, journal.head.index), 1))
        self._make_room()

    def _make_room(self) -> None:
        allocation = self.journal.take_allocation()
        if allocation is not None:
            allocation.run()
            self.journal.allocated()


@pytest.mark.parametrize("falls", [False, True])
def test_a_journal_that_goes_on_while_it_is_read_is_not_damaged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, falls: bool
) -> None:
    writing = Writing(tmp_path)
    for _ in range(8):
        writing.go_on()
    before = writing.journal.last_index
    read, listed = Path.read_bytes, Path.iterdir

    def read_bytes(path: Path) -> bytes:
        content = read(path)
        writing.go_on()
        return content

    monkeypatch.setattr(Path, "read_bytes", read_bytes)
    # A file system may name its files in any order.
    monkeypatch.setattr(Path, "iterdir", lambda path: iter(sorted(listed(path), reverse=falls)))
    found = open_journal(MemoryFiles(tmp_path), bounds=BOUNDS)
    assert found.last_index >= before
    assert not found.needs_repair


async def test_a_folder_that_lost_its_state_is_told(tmp_path: Path) -> None:
    data = survivor(tmp_path / "n1")
    (folder,) = (data / "generations").iterdir()
    for path in (folder / "journal").iterdir():
        path.unlink()
    Journal.create(DiskFiles(folder / "journal"), base=SnapshotMark(70, 1), bounds=BOUNDS)
    with pytest.raises(DamagedData, match="lacks the state up to entry 70"):
        await replica_reader.read(data)


@pytest.mark.parametrize("is_killed", [False, True])
async def test_nothing_is_written_beside_the_state(tmp_path: Path, *, is_killed: bool) -> None:
    data = survivor(tmp_path / "n1")
    (folder,) = (data / "generations").iterdir()
    replica = Replica()
    for number in range(9):
        replica.submit(f"e{number}")
    store = await StateStore.create(folder / "state.db", limits=Limits())
    store.stage(storage_rows.snapshot_batch(replica.machine.take_dirty()))
    await store.flush()
    if is_killed:  # what a copy of that moment has, its process has left
        data = shutil.copytree(data, tmp_path / "killed")
    await store.close()

    def content() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in data.rglob("*") if path.is_file()}

    before = content()
    assert replica_reader.count_by_state((await replica_reader.read(data)).machine) == {
        "PENDING": 9
    }
    assert content() == before


@pytest.mark.parametrize("name", ["disk#1", "100%25", "what?"])
async def test_a_folder_may_have_any_name(tmp_path: Path, name: str) -> None:
    """It is looked into when something is lost already."""
    data = survivor(tmp_path / name)
    (folder,) = (data / "generations").iterdir()
    replica = Replica()
    for number in range(9):
        replica.submit(f"e{number}")
    store = await StateStore.create(folder / "state.db", limits=Limits())
    store.stage(storage_rows.snapshot_batch(replica.machine.take_dirty()))
    await store.flush()
    assert usage_by_process.usage_by_process(folder / "state.db", latest=1) == []
    assert replica_reader.count_by_state((await replica_reader.read(data)).machine) == {
        "PENDING": 9
    }
    await store.close()
    assert replica_reader.count_by_state((await replica_reader.read(data)).machine) == {
        "PENDING": 9
    }
