"""The data folder: first start, restart, and every reason to refuse."""

import errno
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from molecule.model.errors import DamagedData, DiskFailed, StorageFull
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence.disk_files import DiskFiles
from molecule.raft.persistence.recovery import open_journal
from molecule.raft.protocol.cluster_formation import FormationRecord
from molecule.raft.runtime.data_directory import DataDirectory, open_data_directory
from molecule.raft.runtime.identity_file import Identity

BOUNDS = RaftLimits(segment_bytes=64 * 1024)
VOTERS = ("a", "b", "c")


def opened(
    path: Path,
    *,
    cluster: str = "test",
    node: str = "a",
    voters: tuple[str, ...] = VOTERS,
    birth: str = "b1",
) -> DataDirectory:
    return open_data_directory(
        path, cluster=cluster, node=node, voters=voters, new_birth=birth, bounds=BOUNDS
    )


def closed(path: Path) -> Path:
    opened(path).close()
    return path


def formed(path: Path) -> Path:
    folder = opened(path)
    folder.save_formation(FormationRecord({name: f"{name}1" for name in VOTERS}, is_formed=True))
    folder.close()
    return path


def test_an_empty_folder_is_prepared(tmp_path: Path) -> None:
    folder = opened(tmp_path / "new" / "data")

    assert folder.generation.number == 1
    assert folder.identity.birth == "b1"
    assert folder.open_journal(BOUNDS)[0].last_index == 1
    folder.close()


@pytest.mark.parametrize("data", ["new", "."])
def test_voter_data_is_readable_only_by_its_owner(tmp_path: Path, data: str) -> None:
    """State and journal hold what people submit; their folder may have been made by an admin."""
    tmp_path.chmod(0o755)
    folder = opened(tmp_path / data)
    inside = folder.generation.state.relative_to(tmp_path)
    above = [tmp_path / part for part in inside.parents]
    folder.close()
    assert any(part.stat().st_mode & 0o077 == 0 for part in above)


def test_a_restart_finds_what_was_there(tmp_path: Path) -> None:
    formed(tmp_path)

    folder = opened(tmp_path, birth="b2")

    assert folder.identity.birth == "b1"
    assert folder.identity.formation.is_formed
    folder.close()


def test_a_start_that_was_broken_off_is_finished(tmp_path: Path) -> None:
    closed(tmp_path)
    (tmp_path / "CURRENT").unlink()
    for segment in (tmp_path / "generations/1/journal").iterdir():
        segment.unlink()

    folder = opened(tmp_path)

    assert folder.open_journal(BOUNDS)[0].last_index == 1
    folder.close()


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (
            {"cluster": "other"},
            "belongs to cluster 'test', but this node is configured with cluster",
        ),
        ({"node": "b"}, "belongs to node 'a', but this node is configured with node 'b'"),
    ],
)
def test_a_folder_of_somebody_else_is_refused(
    tmp_path: Path, settings: dict[str, str], message: str
) -> None:
    closed(tmp_path)

    with pytest.raises(DamagedData, match=message):
        opened(tmp_path, **settings)  # type: ignore[arg-type]  # one of three


def test_a_founder_that_promised_nothing_may_join_a_cluster_instead(tmp_path: Path) -> None:
    closed(tmp_path)

    joining = opened(tmp_path, voters=("b", "c"), birth="b2")
    assert (joining.identity.voters, joining.identity.birth) == (("b", "c"), "b1")
    joining.close()
    opened(tmp_path, voters=("b", "c")).close()


def test_a_founder_that_promised_nothing_may_found_a_smaller_cluster(tmp_path: Path) -> None:
    closed(tmp_path)

    alone = opened(tmp_path, voters=("a",))

    assert alone.identity.voters == ("a",)
    alone.close()


@pytest.mark.parametrize("voters", [("b", "c"), ("a",), ("a", "b", "d")])
def test_a_founder_that_gave_its_promise_stays_one(tmp_path: Path, voters) -> None:
    folder = opened(tmp_path)
    folder.save_formation(FormationRecord({name: f"{name}1" for name in VOTERS}, is_formed=False))
    folder.close()

    with pytest.raises(DamagedData, match="belongs to voters a, b, c, but"):
        opened(tmp_path, voters=voters)


def test_the_order_of_voters_does_not_matter(tmp_path: Path) -> None:
    closed(tmp_path)

    opened(tmp_path, voters=("c", "a", "b")).close()


def test_a_newer_folder_is_refused_with_both_versions(tmp_path: Path) -> None:
    closed(tmp_path)
    identity = json.loads((tmp_path / "identity.json").read_text())
    (tmp_path / "identity.json").write_text(json.dumps(identity | {"format": 9}))

    with pytest.raises(
        DamagedData, match="format 9, but this version of Molecule reads only formats up to 1"
    ):
        opened(tmp_path)


@pytest.mark.parametrize("content", ["", "{", "[]", '{"format": 1}', '{"format": "x"}'])
def test_a_damaged_identity_is_refused(tmp_path: Path, content: str) -> None:
    closed(tmp_path)
    (tmp_path / "identity.json").write_text(content)

    with pytest.raises(DamagedData, match=r"identity.json"):
        opened(tmp_path)


def test_a_folder_with_strange_files_is_refused(tmp_path: Path) -> None:
    (tmp_path / "photos").mkdir()

    with pytest.raises(DamagedData, match=r"is not empty: it contains photos\."):
        opened(tmp_path)


def test_a_folder_that_lost_its_identity_is_refused(tmp_path: Path) -> None:
    formed(tmp_path)
    (tmp_path / "identity.json").unlink()

    with pytest.raises(DamagedData, match=r"Restore identity.json from a backup"):
        opened(tmp_path)


def test_a_formed_folder_that_lost_its_journal_is_refused(tmp_path: Path) -> None:
    formed(tmp_path)
    (tmp_path / "CURRENT").unlink()

    with pytest.raises(DamagedData, match="its journal is lost"):
        opened(tmp_path)


def test_a_current_that_names_nothing_is_refused(tmp_path: Path) -> None:
    formed(tmp_path)
    (tmp_path / "CURRENT").write_text("7\n")

    with pytest.raises(DamagedData, match="refers to generation 7"):
        opened(tmp_path)


@pytest.mark.parametrize("content", ["x", "", "\N{SUPERSCRIPT TWO}"])
def test_a_damaged_current_is_refused(tmp_path: Path, content: str) -> None:
    formed(tmp_path)
    (tmp_path / "CURRENT").write_text(content)

    with pytest.raises(DamagedData, match="CURRENT is corrupt"):
        opened(tmp_path)


@pytest.mark.parametrize("name", ["CURRENT", "identity.json"])
def test_a_file_that_cannot_be_read_is_refused_by_name(tmp_path: Path, name: str) -> None:
    formed(tmp_path)
    (tmp_path / name).unlink()
    (tmp_path / name).mkdir()

    with pytest.raises(DamagedData, match=f"cannot use .*{name}: Is a directory"):
        opened(tmp_path)


def test_a_segment_that_cannot_be_read_is_refused_by_name(tmp_path: Path) -> None:
    formed(tmp_path)
    folder = opened(tmp_path)
    segment = min(folder.generation.journal.iterdir())
    segment.unlink()
    segment.mkdir()

    with pytest.raises(DamagedData, match=f"cannot use .*{segment.name}"):
        folder.open_journal(RaftLimits())
    folder.close()


def test_a_folder_in_use_is_refused_with_the_process(tmp_path: Path) -> None:
    script = (
        "import fcntl, os, sys\n"
        "handle = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)\n"
        "fcntl.flock(handle, fcntl.LOCK_EX)\n"
        "os.write(handle, b'%d\\n' % os.getpid())\n"
        "print('locked', flush=True)\n"
        "sys.stdin.read()\n"
    )
    closed(tmp_path)
    (tmp_path / "lock").unlink()
    with subprocess.Popen(
        [sys.executable, "-c", script, str(tmp_path / "lock")],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as holder:
        assert holder.stdout is not None
        holder.stdout.readline()

        with pytest.raises(DamagedData, match=f"process id {holder.pid}"):
            opened(tmp_path)
        holder.communicate("")


def test_a_refused_folder_is_not_left_locked(tmp_path: Path) -> None:
    closed(tmp_path)
    with pytest.raises(DamagedData):
        opened(tmp_path, node="b")

    opened(tmp_path).close()


def test_a_folder_that_cannot_be_written_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> int:
        raise OSError(30, os.strerror(30))

    monkeypatch.setattr("molecule.raft.runtime.data_directory.os.open", refuse)

    with pytest.raises(DamagedData, match="Read-only file system"):
        opened(tmp_path)


def test_a_disk_without_a_free_block_keeps_no_node_from_its_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its reserve is let go behind the lock."""
    closed(tmp_path)

    def full(*_: object) -> int:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr("molecule.raft.runtime.data_directory.os.pwrite", full)
    opened(tmp_path).close()


def test_a_disk_that_fails_at_the_start_is_looked_at_again_by_the_next_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    closed(tmp_path)

    def fail(_: Path) -> Identity:
        raise OSError(errno.EIO, os.strerror(errno.EIO))

    monkeypatch.setattr(Identity, "load", fail)
    with pytest.raises(DiskFailed, match="Input/output error"):
        opened(tmp_path)


@pytest.mark.parametrize(("code", "kind"), [(errno.EIO, DiskFailed), (errno.ENOSPC, StorageFull)])
def test_a_lock_that_cannot_be_opened_now_is_tried_by_the_next_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code: int, kind: type[Exception]
) -> None:
    closed(tmp_path)

    def fail(*_: object) -> int:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr("molecule.raft.runtime.data_directory.os.open", fail)
    with pytest.raises(kind):
        opened(tmp_path)


def test_the_journal_of_another_voter_is_refused(tmp_path: Path) -> None:
    mine, other = closed(tmp_path / "a"), tmp_path / "b"
    opened(other, node="b").close()
    shutil.copytree(other / "generations", mine / "generations", dirs_exist_ok=True)

    with pytest.raises(DamagedData, match="belongs to node 'b' of cluster 'test', but identity"):
        opened(mine)


@pytest.mark.parametrize("content", [None, b"", bytes(27), b"n\xffde 'a' of cluster 'test'\n"])
def test_a_missing_or_damaged_journal_owner_file_is_rewritten(
    tmp_path: Path, content: bytes | None
) -> None:
    owner = closed(tmp_path) / "generations" / "1" / "journal" / "owner"
    owner.unlink()
    if content is not None:
        owner.write_bytes(content)

    closed(tmp_path)

    assert owner.read_text() == "node 'a' of cluster 'test'\n"


def test_a_disk_too_full_to_name_the_owner_of_a_journal_keeps_nobody_from_starting(
    tmp_path: Path,
) -> None:
    owner = closed(tmp_path) / "generations" / "1" / "journal" / "owner"
    owner.unlink()
    owner.with_name("owner.new").symlink_to("/dev/full")

    closed(tmp_path)

    assert not owner.exists()


def test_a_generation_is_in_use_only_after_the_switch(tmp_path: Path) -> None:
    folder = opened(tmp_path)
    journal, files = folder.open_journal(BOUNDS)
    new = folder.begin_install()
    new.state.write_bytes(b"state")
    new_files = DiskFiles(new.journal)
    journal.install(new_files, SnapshotMark(40, 3))
    new_files.close()
    files.close()
    folder.close()
    before = opened(tmp_path)
    assert before.generation.number == 1
    assert not new.directory.exists()

    new = before.begin_install()
    new_files = DiskFiles(new.journal)
    before.open_journal(BOUNDS)[0].install(new_files, SnapshotMark(40, 3))
    before.activate(new)
    before.close()

    after = opened(tmp_path)
    assert after.generation.number == 2
    assert open_journal(DiskFiles(after.generation.journal), bounds=BOUNDS).head.index == 40
    assert [path.name for path in (tmp_path / "generations").iterdir()] == ["2"]
    after.close()


def test_a_full_disk_is_named_and_leaves_a_folder_that_the_next_start_prepares(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_arguments: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as broken:
        broken.setattr(DiskFiles, "allocate", full)
        with pytest.raises(StorageFull, match=f"the disk that holds {tmp_path} is full. Free some"):
            opened(tmp_path)

    opened(tmp_path).close()
