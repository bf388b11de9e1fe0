"""Crash-point script for a voter's data directory: identity, formation and generations.

After a crash, the directory must open as the same voter. It must contain every acknowledged step
and no step that had not started. The journal and the state must belong to the same generation.
"""

from pathlib import Path

from chaos.crashpoints.script_protocol import begin, done, require
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence.disk_files import DiskFiles, replace_file, sync_directory
from molecule.raft.persistence.memory_log import COMMAND
from molecule.raft.protocol.cluster_formation import FormationRecord
from molecule.raft.runtime.data_directory import DataDirectory, open_data_directory

BOUNDS = RaftLimits(segment_bytes=1024, reserve_bytes=128)
VOTERS = ("n1", "n2", "n3")
DIRECTORY_ID = "b0000001"
_DIRECTORY_IDS = {"n1": DIRECTORY_ID, "n2": "b0000002", "n3": "b0000003"}
_FORMATION = (FormationRecord({}, False), FormationRecord(_DIRECTORY_IDS, False))
_FORMED = FormationRecord(_DIRECTORY_IDS, True)
_FIRST_INSTALL = 4
STEPS = 8


class DataFolderScript:
    """Creates a data directory, forms a cluster and installs snapshots."""

    def run(self, folder: Path) -> None:
        """Create the directory (1), save formation progress (2, 3), install snapshots (4+)."""
        directory = folder / "data"
        directory.mkdir()
        sync_directory(folder)
        begin(1)
        data = _open(directory, DIRECTORY_ID)
        _state_path(data).write_bytes(b"1")
        done(1)
        begin(2)
        data.save_formation(_FORMATION[1])
        done(2)
        begin(3)
        data.save_formation(_FORMED)
        done(3)
        for step in range(_FIRST_INSTALL, STEPS + 1):
            begin(step)
            data = _install_snapshot(data, directory, step)
            done(step)

    def check(self, folder: Path, started: int, done: int) -> None:
        """Open and verify the directory, then install another snapshot and reopen it."""
        directory = folder / "data"
        if not directory.is_dir():
            return  # The directory is created before a node starts.
        data = _open(directory, "b9999999")
        require(
            data.identity.birth == DIRECTORY_ID or not done,
            f"the data directory has a new ID: {data.identity.birth}",
        )
        step = _reached_step(data)
        require(done <= step <= started or not started, f"the data directory is at step {step}")
        journal, files = data.open_journal(BOUNDS)
        if step >= _FIRST_INSTALL:
            require(
                _state_path(data).read_bytes() == _state(step), "journal and state do not match"
            )
            require(journal.head.index == step * 10, f"the journal begins at {journal.head.index}")
        files.close()
        # A snapshot that is installed after recovery must be durable too.
        data = _install_snapshot(data, directory, STEPS + 1)
        require(
            _state_path(data).read_bytes() == _state(STEPS + 1),
            "a snapshot installed after recovery is missing",
        )
        data.close()


def _open(directory: Path, directory_id: str) -> DataDirectory:
    return open_data_directory(
        directory, cluster="c", node="n1", voters=VOTERS, new_birth=directory_id, bounds=BOUNDS
    )


def _state_path(data: DataDirectory) -> Path:
    return data.generation.state


def _state(step: int) -> bytes:
    return b"state" * step


def _install_snapshot(data: DataDirectory, directory: Path, step: int) -> DataDirectory:
    """Install a snapshot as a node does: fill a generation, activate it and reopen."""
    journal, old_files = data.open_journal(BOUNDS)
    generation = data.begin_install()
    replace_file(generation.state, _state(step))
    files = DiskFiles(generation.journal)
    new_journal = journal.install(files, SnapshotMark(step * 10, 1), bounds=BOUNDS)
    new_journal.add((COMMAND + bytes([step]), step * 10 + 1, 1))
    write = new_journal.take_write()
    assert write is not None
    write.run()
    data.activate(generation)
    files.close()
    old_files.close()
    data.close()
    return _open(directory, "b9999999")


def _reached_step(data: DataDirectory) -> int:
    """Return the step that the directory reached, from its formation and generation."""
    formation = data.identity.formation
    if data.generation.number > 1:
        return _FIRST_INSTALL + data.generation.number - 2
    if formation == _FORMED:
        return _FIRST_INSTALL - 1
    return 2 if formation == _FORMATION[1] else 1
