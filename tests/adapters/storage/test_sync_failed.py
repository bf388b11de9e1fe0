"""Data that a failed sync left in the page cache is made durable before it is read."""

import os
import shutil
import sqlite3
import tracemalloc
from pathlib import Path

import pytest

from molecule.model.errors import DamagedData
from molecule.storage import schema


@pytest.fixture
def database(tmp_path: Path) -> Path:
    """As a killed process leaves it: a transaction stands in the journal beside it."""
    made = tmp_path / "made.db"
    schema.create(made)
    connection = sqlite3.connect(made, isolation_level=None)
    connection.execute("INSERT INTO meta VALUES ('left behind', 1)")
    path = tmp_path / "state.db"
    for suffix in ("", "-wal"):
        shutil.copy(tmp_path / f"made.db{suffix}", tmp_path / f"state.db{suffix}")
    connection.close()
    return path


def test_the_journal_is_written_and_synced_again_before_it_is_read(
    database: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    journal = database.with_name("state.db-wal")
    before = journal.read_bytes()
    assert before
    os.utime(journal, ns=(1, 1))
    synced: list[tuple[Path, int]] = []
    really_sync = os.fsync

    def sync(descriptor: int) -> None:
        really_sync(descriptor)
        path = Path(f"/proc/self/fd/{descriptor}").readlink()
        synced.append((path, path.stat().st_mtime_ns))

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", sync)
        schema.rewrite_wal(database)

    ((path, written_at),) = synced
    assert path == journal
    assert written_at > 1
    assert journal.read_bytes() == before


def test_opening_begins_with_it(database: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_: Path) -> None:
        raise OSError(5, "Input/output error")

    monkeypatch.setattr(schema, "rewrite_wal", refuse)
    with pytest.raises(DamagedData, match="Input/output error"):
        schema.check(database)


def test_a_database_without_a_journal_needs_nothing(tmp_path: Path) -> None:
    schema.create(tmp_path / "state.db")
    schema.rewrite_wal(tmp_path / "state.db")
    assert not (tmp_path / "state.db-wal").exists()


def test_a_journal_that_has_grown_large_is_not_held_in_memory(tmp_path: Path) -> None:
    """It grows while a copy of the state is read; then a start would need as much memory."""
    size_bytes = 64 * 1024 * 1024
    journal = tmp_path / "state.db-wal"
    with journal.open("wb") as file:
        file.truncate(size_bytes)
        file.seek(size_bytes - 4)
        file.write(b"last")
    tracemalloc.start()
    try:
        schema.rewrite_wal(tmp_path / "state.db")
        _, most = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert most < size_bytes // 8
    assert journal.stat().st_size == size_bytes
    with journal.open("rb") as file:
        file.seek(size_bytes - 4)
        assert file.read() == b"last"


def test_all_of_it_is_written_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(schema, "_CHUNK_BYTES", 1_000)
    journal = tmp_path / "state.db-wal"
    before = os.urandom(3_500)
    journal.write_bytes(before)
    schema.rewrite_wal(tmp_path / "state.db")
    assert journal.read_bytes() == before
