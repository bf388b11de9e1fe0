"""Crash-point script for a voter's data directory: identity, formation and generations.

After a crash, the directory must open as the same voter. It must contain every acknowledged step
and no step that had not started. The journal and the state must belong to the same generation.
"""

from pathlib import Path

from chaos.crashpoints.script import begin, demand, done
from molecule.raft.files import DiskFiles, replace_file, sync_folder
from molecule.raft.formation import FormationRecord
from molecule.raft.generation import DataFolder, open_data_folder
from molecule.raft.log import COMMAND
from molecule.raft.outbox import SnapshotMark
from molecule.raft.settings import Bounds

BOUNDS = Bounds(segment_bytes=1024, reserve_bytes=128)
VOTERS = ("n1", "n2", "n3")
BIRTH = "b0000001"
_BIRTHS = {"n1": BIRTH, "n2": "b0000002", "n3": "b0000003"}
_FORMATION = (FormationRecord({}, False), FormationRecord(_BIRTHS, False))
_FORMED = FormationRecord(_BIRTHS, True)
_FIRST_INSTALL = 4
STEPS = 8


class DataFolderScript:
    """Creates a data directory, forms a cluster and installs snapshots."""

    def run(self, folder: Path) -> None:
        """Create the directory (1), save formation progress (2, 3), install snapshots (4+)."""
        place = folder / "data"
        place.mkdir()
        sync_folder(folder)
        begin(1)
        data = _opened(place, BIRTH)
        _state_of(data).write_bytes(b"1")
        done(1)
        begin(2)
        data.save_formation(_FORMATION[1])
        done(2)
        begin(3)
        data.save_formation(_FORMED)
        done(3)
        for step in range(_FIRST_INSTALL, STEPS + 1):
            begin(step)
            data = _installed(data, place, step)
            done(step)

    def check(self, folder: Path, begun: int, done: int) -> None:
        """Open and verify the directory, then install another snapshot and reopen it."""
        place = folder / "data"
        if not place.is_dir():
            return  # The directory is created before a node starts.
        data = _opened(place, "b9999999")
        demand(
            data.identity.birth == BIRTH or not done,
            f"the data directory has a new ID: {data.identity.birth}",
        )
        step = _step_of(data)
        demand(done <= step <= begun or not begun, f"the data directory is at step {step}")
        journal, files = data.open_journal(BOUNDS)
        if step >= _FIRST_INSTALL:
            demand(_state_of(data).read_bytes() == _state(step), "journal and state do not match")
            demand(journal.head.index == step * 10, f"the journal begins at {journal.head.index}")
        files.close()
        # A snapshot that is installed after recovery must be durable too.
        data = _installed(data, place, STEPS + 1)
        demand(
            _state_of(data).read_bytes() == _state(STEPS + 1),
            "a snapshot installed after recovery is missing",
        )
        data.close()


def _opened(place: Path, birth: str) -> DataFolder:
    return open_data_folder(
        place, cluster="c", node="n1", voters=VOTERS, new_birth=birth, bounds=BOUNDS
    )


def _state_of(data: DataFolder) -> Path:
    return data.generation.state


def _state(step: int) -> bytes:
    return b"state" * step


def _installed(data: DataFolder, place: Path, step: int) -> DataFolder:
    """Install a snapshot as a node does: fill a generation, activate it and reopen."""
    journal, old_files = data.open_journal(BOUNDS)
    generation = data.begin_install()
    replace_file(generation.state, _state(step))
    files = DiskFiles(generation.journal)
    made = journal.install(files, SnapshotMark(step * 10, 1), bounds=BOUNDS)
    made.add((COMMAND + bytes([step]), step * 10 + 1, 1))
    write = made.take_write()
    assert write is not None
    write.run()
    data.put_in_use(generation)
    files.close()
    old_files.close()
    data.close()
    return _opened(place, "b9999999")


def _step_of(data: DataFolder) -> int:
    """Return the step that the directory reached, from its formation and generation."""
    formation = data.identity.formation
    if data.generation.number > 1:
        return _FIRST_INSTALL + data.generation.number - 2
    if formation == _FORMED:
        return _FIRST_INSTALL - 1
    return 2 if formation == _FORMATION[1] else 1
