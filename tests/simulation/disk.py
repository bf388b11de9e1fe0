"""A simulated disk that separates the page cache from what survives a power loss.

Invariant: after a power loss, a file contains what was synced plus any part of the later writes. A
directory has its entries as of some moment at or after its last sync.
"""

import enum
import errno
import posixpath
import random
from collections import Counter
from dataclasses import dataclass, field

_FLIP = 0x41
_SECTOR_BYTES = 512


class Killed(BaseException):
    """Raised through the calling code when the process dies during a disk operation."""


class Survival(enum.Enum):
    """How much unsynced data survives a power loss."""

    NOTHING = "nothing"
    PREFIX = "prefix"
    SOME = "some"
    SECTORS = "sectors"
    """Any sectors of a write survive, for example its end without its start."""


RANDOM_SURVIVALS = (Survival.NOTHING, Survival.PREFIX, Survival.SOME)
"""The values that random runs choose from. Adding one would change the run of every seed."""


@dataclass(slots=True)
class _Change:
    """A write that is not durable yet. If `data` is None, it resizes the file to `offset` bytes."""

    offset: int
    data: bytes | None


@dataclass(slots=True)
class Inode:
    """One file. Only its disk may change it."""

    data: bytearray = field(default_factory=bytearray)
    durable: bytearray = field(default_factory=bytearray)
    pending: list[_Change] = field(default_factory=list)
    settled: int = 0

    def written(self) -> int:
        """Return the number of changes ever made to the file."""
        return self.settled + len(self.pending)


@dataclass(slots=True)
class _NameChange:
    """A directory change that links a path to an inode, or unlinks it if the inode is None."""

    path: str
    inode: Inode | None
    first_of_two: bool = False


@dataclass(frozen=True, slots=True)
class PendingSync:
    """A sync in progress, which covers the first `written` changes of the file."""

    inode: Inode
    written: int


@dataclass(slots=True)
class DiskProfile:
    """The range of sync times of a disk. A fault may change it temporarily."""

    sync_min_s: float = 0.0002
    sync_max_s: float = 0.002


class Disk:
    """Files by absolute path. A write is visible immediately and durable once synced."""

    def __init__(self, rng: random.Random, profile: DiskProfile) -> None:
        self._rng = rng
        self.profile = profile
        self._names: dict[str, Inode] = {}
        self._durable_names: dict[str, Inode] = {}
        self._pending_names: list[_NameChange] = []
        self.is_full = False
        self.is_failing = False
        self.forgets_failed = False
        """As on Linux, the data of a failed sync stays readable but no later sync persists it."""
        self.dies_after: int | None = None
        self.is_dead = False
        self.errors: Counter[int] = Counter()
        """The errors raised so far, counted by errno."""
        self.deaths = 0
        """How often a process died during an operation."""

    # Reads never fail in this model. Corruption is injected into the bytes instead.

    def exists(self, path: str) -> bool:
        return path in self._names

    def is_durable(self, path: str) -> bool:
        """Return whether this path and all writes to it would survive a power loss."""
        inode = self._durable_names.get(path)
        if inode is None or inode.pending:
            return False
        return not self.forgets_failed or inode.data == inode.durable

    def paths(self, folder: str) -> list[str]:
        """Return the sorted paths of all files below a directory."""
        prefix = folder.rstrip("/") + "/"
        return sorted(path for path in self._names if path.startswith(prefix))

    def read(self, path: str) -> bytes:
        return bytes(self._inode(path).data)

    def size(self, path: str) -> int:
        return len(self._inode(path).data)

    def create(self, path: str) -> None:
        """Create an empty file, or truncate an existing one as mode "wb" does."""
        self._step()
        if path in self._names:
            self._change(self._names[path], _Change(0, None))
        else:
            self._rename(path, Inode())

    def write(self, path: str, offset: int, data: bytes) -> None:
        """Overwrite or extend a file. If the process is killed, a prefix of the data is written."""
        inode = self._inode(path)
        if self.is_full and offset + len(data) > len(inode.data):
            self._fail(errno.ENOSPC)
        try:
            self._step()
        except Killed:
            torn = data[: self._rng.randrange(len(data) + 1)]
            self._change(inode, _Change(offset, torn))
            raise
        self._change(inode, _Change(offset, data))

    def truncate(self, path: str, size: int) -> None:
        """Truncate a file to `size`, or extend it with zeros."""
        inode = self._inode(path)
        if self.is_full and size > len(inode.data):
            self._fail(errno.ENOSPC)
        self._step()
        self._change(inode, _Change(size, None))

    def rename(self, source: str, target: str) -> None:
        """Rename a file atomically, replacing any file at `target`."""
        self._step()
        inode = self._inode(source)
        self._rename(source, None, first_of_two=True)
        self._rename(target, inode)

    def remove(self, path: str) -> None:
        self._step()
        self._inode(path)
        self._rename(path, None)

    def sync(self, path: str) -> None:
        """Make all writes to this file durable, but not its directory entry."""
        self.finish_sync(self.begin_sync(path))

    def begin_sync(self, path: str) -> PendingSync:
        """Start a sync, recording which changes it covers."""
        inode = self._inode(path)
        return PendingSync(inode, inode.written())

    def finish_sync(self, syncing: PendingSync) -> None:
        """Make the changes that a sync covers durable, or raise EIO if the disk is failing."""
        self._step()
        if self.is_failing and not self.forgets_failed:
            self._fail(errno.EIO)
        inode = syncing.inode
        # Another sync of the same file may have finished in the meantime.
        count = max(0, syncing.written - inode.settled)
        done, inode.pending = inode.pending[:count], inode.pending[count:]
        inode.settled += len(done)
        if self.is_failing:
            self._fail(errno.EIO)
        for change in done:
            _write(inode.durable, change)

    def sync_folder(self, folder: str) -> None:
        """Make this directory's entries durable, along with all earlier directory changes."""
        self._step()
        if self.is_failing:
            self._fail(errno.EIO)
        folder = folder.rstrip("/")
        last = -1
        for position, change in enumerate(self._pending_names):
            if posixpath.dirname(change.path) == folder:
                last = position
        if last >= 0 and self._pending_names[last].first_of_two:
            last += 1
        self._settle_names(last + 1)

    def sync_delay_s(self) -> float:
        """Return how long the next sync takes."""
        profile = self.profile
        return profile.sync_min_s + (profile.sync_max_s - profile.sync_min_s) * self._rng.random()

    # Fault injection.

    def lose_power(self, survival: Survival) -> None:
        """Discard unsynced changes, except those that the kernel had already written back."""
        names = self._pending_names
        keep = 0 if survival is Survival.NOTHING else self._rng.randrange(len(names) + 1)
        if keep and names[keep - 1].first_of_two:
            keep += 1
        self._settle_names(keep)
        self._pending_names = []
        self._names = dict(self._durable_names)
        for path in sorted(self._names):
            self._lose_writes(self._names[path], survival)

    def revive(self) -> None:
        """Make the disk usable by a restarted process."""
        self.is_dead = False
        self.dies_after = None

    def flip(self, path: str, offset: int) -> None:
        """Corrupt one byte durably."""
        inode = self._inode(path)
        for content in (inode.data, inode.durable):
            if offset < len(content):
                content[offset] ^= _FLIP

    def image(self) -> dict[str, bytes]:
        """Return a copy of all visible file contents, for `restore`."""
        return {path: bytes(inode.data) for path, inode in self._names.items()}

    def restore(self, image: dict[str, bytes]) -> None:
        """Durably replace the contents of the disk with an image."""
        self._names = {
            path: Inode(bytearray(data), bytearray(data)) for path, data in image.items()
        }
        self._durable_names = dict(self._names)
        self._pending_names = []

    def _lose_writes(self, inode: Inode, survival: Survival) -> None:
        pending, inode.pending = inode.pending, []
        if not pending and not self.forgets_failed:
            return
        inode.settled += len(pending)
        if survival is Survival.PREFIX:
            keep = self._rng.randrange(len(pending) + 1)
            for change in pending[:keep]:
                _write(inode.durable, change)
            if keep < len(pending):
                self._tear(inode, pending[keep])
        elif survival is Survival.SOME:
            for change in pending:
                if self._rng.random() < 0.5:
                    _write(inode.durable, change)
        elif survival is Survival.SECTORS:
            for change in pending:
                self._leave_sectors(inode, change)
        inode.data = bytearray(inode.durable)

    def _leave_sectors(self, inode: Inode, change: _Change) -> None:
        if change.data is None:
            _write(inode.durable, change)
            return
        first, end = change.offset, change.offset + len(change.data)
        while first < end:
            last = min(end, first - first % _SECTOR_BYTES + _SECTOR_BYTES)
            if self._rng.random() < 0.5:
                data = change.data[first - change.offset : last - change.offset]
                _write(inode.durable, _Change(first, data))
            first = last

    def _tear(self, inode: Inode, change: _Change) -> None:
        if change.data:
            torn = change.data[: self._rng.randrange(len(change.data))]
            _write(inode.durable, _Change(change.offset, torn))

    def _inode(self, path: str) -> Inode:
        inode = self._names.get(path)
        if inode is None:
            raise FileNotFoundError(errno.ENOENT, "no such file on the simulated disk", path)
        return inode

    def _change(self, inode: Inode, change: _Change) -> None:
        _write(inode.data, change)
        inode.pending.append(change)

    def _rename(self, path: str, inode: Inode | None, *, first_of_two: bool = False) -> None:
        change = _NameChange(path, inode, first_of_two)
        _name(self._names, change)
        self._pending_names.append(change)

    def _settle_names(self, count: int) -> None:
        done, self._pending_names = self._pending_names[:count], self._pending_names[count:]
        for change in done:
            _name(self._durable_names, change)

    def _step(self) -> None:
        """Count one mutating operation, and raise `Killed` before it if a kill is due."""
        if self.is_dead:
            raise Killed
        if self.dies_after is not None:
            self.dies_after -= 1
            if self.dies_after < 0:
                self.is_dead = True
                self.deaths += 1
                raise Killed

    def _fail(self, code: int) -> None:
        self.errors[code] += 1
        raise OSError(code, errno.errorcode[code])


def _write(content: bytearray, change: _Change) -> None:
    offset, data = change.offset, change.data
    size = len(content)
    if data is None:
        if offset < size:
            del content[offset:]
        elif offset > size:
            content.extend(bytes(offset - size))
        return
    if offset > size:
        content.extend(bytes(offset - size))
    content[offset : offset + len(data)] = data


def _name(names: dict[str, Inode], change: _NameChange) -> None:
    if change.inode is None:
        names.pop(change.path, None)
    else:
        names[change.path] = change.inode
