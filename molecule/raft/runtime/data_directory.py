"""A voter's data directory: its identity, its lock, and generations of journal and state.

    DATA/lock                         held while a process uses the directory
    DATA/identity.json                cluster, node, founding voters, data directory ID
    DATA/storage.key                  the wrapped key, if the data is encrypted
    DATA/CURRENT                      the number of the active generation
    DATA/generations/<n>/journal/     journal segments, and an `owner` file naming their node
    DATA/generations/<n>/state.db     the state machine's database, not opened here
    DATA/before-upgrade/              a copy of both from before an upgrade, until the next scrub

A received snapshot is written to a new generation next to the old one. One rename of CURRENT
activates its state and journal together, so a crash cannot leave one without the other.
"""

import errno
import fcntl
import os
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import structlog

from molecule.model.errors import DamagedData, DiskFailed, StorageFull
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence.disk_files import (
    DiskFiles,
    make_directory,
    replace_file,
    sync_directory,
)
from molecule.raft.persistence.journal import Journal
from molecule.raft.persistence.recovery import open_journal
from molecule.raft.protocol.cluster_formation import FormationRecord
from molecule.raft.runtime import identity_file
from molecule.raft.runtime.identity_file import Identity

_log = structlog.get_logger()

CURRENT: Final = "CURRENT"
LOCK: Final = "lock"
GENERATIONS: Final = "generations"
BEFORE_UPGRADE: Final = "before-upgrade"
OWNER: Final = "owner"
_OWNER_PATTERN: Final = re.compile(r"node '[^']+' of cluster '[^']+'")
_DISK_FULL_ERRNOS: Final = frozenset({errno.ENOSPC, errno.EDQUOT})
_IGNORED_NAMES: Final = frozenset({LOCK, "lost+found"})


@dataclass(frozen=True, slots=True)
class Generation:
    """A directory that holds one journal and the state that goes with it."""

    number: int
    directory: Path

    @property
    def journal(self) -> Path:
        """The directory of the journal segments."""
        return self.directory / "journal"

    @property
    def state(self) -> Path:
        """The state machine's database file."""
        return self.directory / "state.db"


class DataDirectory:
    """A data directory that this process has locked. Create it with `open_data_directory`."""

    def __init__(
        self, path: Path, lock: int, node_identity: Identity, generation: Generation
    ) -> None:
        self.path = path
        self.identity = node_identity
        self.generation = generation
        self._lock = lock
        self.cipher: StorageCipher = PLAINTEXT
        """The cipher for everything in this directory. Set it before opening the journal."""

    def open_journal(self, limits: RaftLimits) -> tuple[Journal, DiskFiles]:
        """Open the journal of the active generation. Raises DamagedData."""
        where = self.generation.journal
        with _translate_os_errors(where):
            files = DiskFiles(where)
            journal = open_journal(files, bounds=limits, where=str(where), cipher=self.cipher)
        if journal.needs_repair:
            # Until a leader repairs the log, this warning is the only hint why elections may fail.
            _log.warning("journal_end_lost", last_index=journal.last_index)
        return journal, files

    def save_formation(self, record: FormationRecord) -> None:
        """Durably save the formation state in the identity file."""
        self.identity = self.identity.with_formation(record)
        self.identity.save(self.path)

    def begin_install(self) -> Generation:
        """Create an empty, inactive generation next to the active one."""
        generation = _generation(self.path, self.generation.number + 1)
        shutil.rmtree(generation.directory, ignore_errors=True)
        generation.journal.mkdir(parents=True)
        return generation

    def discard(self, generation: Generation) -> None:
        """Delete a generation that was never activated."""
        shutil.rmtree(generation.directory, ignore_errors=True)

    def activate(self, generation: Generation) -> None:
        """Make `generation` the one that the next start opens.

        Its files must already be durable.
        """
        sync_directory(generation.directory)
        sync_directory(generation.directory.parent)
        replace_file(self.path / CURRENT, f"{generation.number}\n".encode())

    def close(self) -> None:
        """Release the lock on the directory."""
        os.close(self._lock)


def open_data_directory(
    path: Path,
    *,
    cluster: str,
    node: str,
    voters: tuple[str, ...],
    new_birth: str,
    bounds: RaftLimits | None = None,
) -> DataDirectory:
    """Lock and validate a voter's data directory, and initialize it if it is empty.

    `new_birth` is the random data directory ID to use for an empty directory. Raises DamagedData
    with advice for the operator.
    """
    lock = lock_directory(path)
    try:
        with _translate_os_errors(path):
            # A process that was killed just after a rename may have left names that a power loss
            # would revert.
            sync_directory(path)
            node_identity = _load_or_create_identity(
                path, cluster=cluster, node=node, voters=voters, new_birth=new_birth
            )
            if not (path / CURRENT).exists():
                _create_first_generation(path, node_identity, bounds)
            generation = _active_generation(path)
            _claim_journal(generation, node_identity)
            _remove_inactive_generations(path, generation)
            return DataDirectory(path, lock, node_identity, generation)
    except BaseException:
        os.close(lock)
        raise


@contextmanager
def _translate_os_errors(path: Path) -> Iterator[None]:
    """Convert an OSError into StorageFull, DiskFailed or DamagedData.

    A full disk may resolve itself, whereas an unreadable file needs an operator.
    """
    try:
        yield
    except OSError as error:
        if error.errno in _DISK_FULL_ERRNOS:
            message = (
                f"the disk that holds {path} is full. Free some space; the node retries "
                "automatically"
            )
            raise StorageFull(message, path=str(path)) from error
        file = error.filename or path
        # An I/O error may be transient, and the next start checks everything again.
        kind = DiskFailed if error.errno == errno.EIO else DamagedData
        raise kind(
            f"cannot use {file}: {error.strerror}. Check its owner, its permissions and its disk",
            file=str(file),
            errno=error.errno,
        ) from error


def _load_or_create_identity(
    path: Path, *, cluster: str, node: str, voters: tuple[str, ...], new_birth: str
) -> Identity:
    if (path / identity_file.FILE).exists():
        node_identity = Identity.load(path)
        formation = node_identity.formation
        may_change = node not in voters or node in node_identity.voters
        is_unbound = not (formation.births or formation.is_formed)
        if may_change and is_unbound and voters != node_identity.voters:
            # No cluster can have formed with a founding voter that has made no promise. It may
            # therefore still join an existing cluster, or found one with other voters.
            node_identity = replace(node_identity, voters=voters)
            node_identity.save(path)
        node_identity.check_matches(path, cluster=cluster, node=node, voters=voters)
        return node_identity
    _require_empty(path)
    node_identity = Identity(cluster, node, voters, new_birth, FormationRecord({}, is_formed=False))
    node_identity.save(path)
    return node_identity


def lock_directory(path: Path) -> int:
    """Lock the directory exclusively until the returned file descriptor is closed.

    Raises DamagedData, naming the process, if another process holds the lock.
    """
    try:
        make_directory(path)
        handle = os.open(path / LOCK, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    except OSError as error:
        if error.errno in (*_DISK_FULL_ERRNOS, errno.EIO):
            with _translate_os_errors(path):
                raise  # possibly transient, as elsewhere in the directory
        raise DamagedData(
            f"cannot write to the data directory {path}: {error.strerror}. Check its "
            "owner, its permissions and whether the file system is mounted read-only",
            file=str(path),
            errno=error.errno,
        ) from error
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        holder = os.pread(handle, 32, 0).decode(errors="replace").strip() or "unknown"
        os.close(handle)
        raise DamagedData(
            f"the data directory {path} is in use by another process (process id "
            f"{holder}). Stop that process first, or give this node its own data directory",
            file=str(path),
            holder=holder,
        ) from None
    # The process ID is for operators and `pod drain`; the lock holds even if a full disk rejects
    # the write. Write before truncating, because a truncated file would need a new block.
    with suppress(OSError):
        written = os.pwrite(handle, f"{os.getpid()}\n".encode(), 0)
        os.ftruncate(handle, written)
    return handle


def _require_empty(path: Path) -> None:
    unexpected = sorted(
        entry.name
        for entry in path.iterdir()
        if entry.name not in _IGNORED_NAMES and not entry.name.startswith(identity_file.FILE)
    )
    if unexpected:
        raise DamagedData(
            f"{path} has no {identity_file.FILE} but is not empty: it contains "
            f"{', '.join(unexpected[:5])}. Restore {identity_file.FILE} from a backup, or give "
            "this node an empty data directory",
            file=str(path / identity_file.FILE),
        )


def _create_first_generation(
    path: Path, node_identity: Identity, limits: RaftLimits | None
) -> None:
    if node_identity.formation.births or node_identity.formation.is_formed:
        raise DamagedData(
            f"{path / CURRENT} is missing although this node is part of a formed cluster, "
            "so its journal is lost. Restore the data directory, or remove this node "
            "from the cluster and join it again with an empty data directory",
            file=str(path / CURRENT),
        )
    # This node never promised to take part, so leftovers of a failed first start are safe to
    # delete.
    shutil.rmtree(path / GENERATIONS, ignore_errors=True)
    (path / GENERATIONS).mkdir(mode=0o700, exist_ok=True)
    first = _generation(path, 1)
    first.journal.mkdir(parents=True)
    files = DiskFiles(first.journal)
    Journal.create(files, bounds=limits)
    files.close()
    sync_directory(first.directory)
    sync_directory(first.directory.parent)
    replace_file(path / CURRENT, b"1\n")


def _active_generation(path: Path) -> Generation:
    text = (path / CURRENT).read_text(errors="replace").strip()
    if not (text.isascii() and text.isdigit()):
        raise DamagedData(
            f"{path / CURRENT} is corrupt: it contains {text[:40]!r} instead of a number. "
            f"If {path / GENERATIONS} contains only one directory, write that directory's "
            "name to the file; otherwise join this node again",
            file=str(path / CURRENT),
        )
    generation = _generation(path, int(text))
    if not generation.journal.is_dir():
        raise DamagedData(
            f"{path / CURRENT} refers to generation {text}, but {generation.journal} is "
            "missing. Restore it, or remove this node from the cluster, empty its data "
            "directory and join it again",
            file=str(generation.journal),
        )
    return generation


def _claim_journal(generation: Generation, node_identity: Identity) -> None:
    """Reject the journal of another voter, whose votes would be mistaken for this node's.

    A journal with no owner is marked as this node's.
    """
    file = generation.journal / OWNER
    this_node = f"node {node_identity.node!r} of cluster {node_identity.cluster!r}"
    owner = file.read_text(encoding="utf-8", errors="replace").strip() if file.exists() else ""
    if owner == this_node:
        return
    if not _OWNER_PATTERN.fullmatch(owner):
        # A full disk must not prevent the node from starting. The next start tries again.
        with suppress(StorageFull), _translate_os_errors(file):
            replace_file(file, f"{this_node}\n".encode())
        return
    raise DamagedData(
        f"{generation.journal} belongs to {owner}, but {identity_file.FILE} belongs to "
        f"{this_node}. "
        "A voter cannot run with a copy of another voter's journal. Restore its own "
        "journal, or remove this node from the cluster, empty its data directory and "
        "join it again. If the journal was not copied and the owner name is garbled, "
        f"delete only {file}",
        file=str(file),
    )


def _generation(path: Path, number: int) -> Generation:
    return Generation(number, path / GENERATIONS / str(number))


def _remove_inactive_generations(path: Path, current: Generation) -> None:
    """Delete every generation except the active one."""
    for folder in (path / GENERATIONS).iterdir():
        if folder != current.directory:
            shutil.rmtree(folder, ignore_errors=True)
