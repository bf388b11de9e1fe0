"""Model the contents of a disk after a crash, from a trace of file operations.

A killed process leaves everything that it wrote. A power loss leaves the synced data plus whatever
the kernel happened to write back: contents without directory entries, entries without contents, or
a later write without an earlier one.

Invariant: file contents are durable only after the file is synced, and a name is durable only after
its directory is synced.
"""

import posixpath
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from chaos.crashpoints.strace_parser import (
    Create,
    MakeFolder,
    Operation,
    ProgressMarker,
    Remove,
    Rename,
    Sync,
    Truncate,
    Write,
)

KILLED: Final = "killed"
POWER_LOST: Final = "power lost"
Change = Write | Truncate
IGNORED_SUFFIXES: Final = ("-shm",)
"""SQLite's shared-memory file, which is recreated when the database is opened after a crash."""


@dataclass(slots=True)
class _File:
    """An inode: its contents as processes see them, and as of the last sync."""

    seen: bytes = b""
    synced: bytes = b""
    changes: list[Change] = field(default_factory=list)
    """The changes since the last sync, oldest first."""


Entry = _File | None
"""The target of a directory entry: a file, or None for a directory."""


@dataclass(frozen=True, slots=True)
class DiskImage:
    """The files and directories that a crash left."""

    kind: str
    detail: str
    files: Mapping[str, bytes]
    folders: frozenset[str]

    @property
    def key(self) -> tuple[frozenset[tuple[str, bytes]], frozenset[str]]:
        """A value that is equal for images with identical contents."""
        return frozenset(self.files.items()), self.folders


class DiskModel:
    """A model of a script's directory, updated by one traced operation at a time."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._seen: dict[str, Entry] = {}
        self._synced: dict[str, Entry] = {}

    def apply(self, operation: Operation) -> bool:
        """Apply an operation and return whether it changed what a crash could leave."""
        match operation:
            case ProgressMarker():
                return False
            case Create(path) | Write(path) | Truncate(path) if path.endswith(IGNORED_SUFFIXES):
                return False
            case Create(path, empties):
                return self._create(path, empties=empties)
            case Write(path) | Truncate(path):
                file = self._file(path)
                file.seen = _apply_change(file.seen, operation)
                file.changes.append(operation)
            case Sync(path):
                return self._sync(path)
            case Rename(source, target):
                # Directory renames are not modelled, because their contents would have to move too.
                if self._seen[source] is None:
                    raise IsADirectoryError(source)
                self._seen[target] = self._seen.pop(source)
            case Remove(path):
                return self._seen.pop(path, self) is not self
            case MakeFolder(path):
                self._seen[path] = None
        return True

    def images(self, last: Operation) -> Iterator[DiskImage]:
        """Yield the images that a crash right after the operation `last` could leave.

        For a write, this includes a crash in the middle of the write.
        """
        yield self._image(KILLED, self._seen, lambda file: file.seen)
        yield self._image(POWER_LOST, self._synced, lambda file: file.synced)
        yield self._image("names early", self._seen, lambda file: file.synced)
        yield self._image("contents early", self._synced, lambda file: file.seen)
        if isinstance(last, Write) and not last.path.endswith(IGNORED_SUFFIXES):
            yield from self._write_images(last)

    def _write_images(self, last: Write) -> Iterator[DiskImage]:
        file, size = self._file(last.path), len(last.data)
        before = _apply_changes(file.synced, file.changes[:-1])
        for length in sorted({1, size // 2, size - 1} - {0}):
            part = Write(last.path, last.offset, last.data[:length])
            detail = f"{length} of {size} bytes"
            seen = {id(file): _apply_change(before, part)}
            yield self._image(
                "killed in a write", self._seen, lambda one: one.seen, other=seen, detail=detail
            )
            alone = {id(file): _apply_change(file.synced, part)}
            yield self._image(
                "part of a write early",
                self._synced,
                lambda one: one.synced,
                other=alone,
                detail=detail,
            )
        alone = {id(file): _apply_change(file.synced, last)}
        yield self._image("one write early", self._synced, lambda one: one.synced, other=alone)

    def _image(
        self,
        kind: str,
        names: Mapping[str, Entry],
        read: Callable[[_File], bytes],
        *,
        other: Mapping[int, bytes] | None = None,
        detail: str = "",
    ) -> DiskImage:
        """Build an image. `other` overrides the contents of some files, keyed by `id`."""
        instead = other or {}
        reached = {
            self._relative(name): entry
            for name, entry in names.items()
            if self._is_reachable(name, names)
        }
        files = {
            name: instead[id(entry)] if id(entry) in instead else read(entry)
            for name, entry in reached.items()
            if entry is not None
        }
        folders = frozenset(name for name, entry in reached.items() if entry is None)
        return DiskImage(kind, detail, files, folders)

    def _is_reachable(self, name: str, names: Mapping[str, Entry]) -> bool:
        parent = posixpath.dirname(name)
        while parent != self._folder:
            if parent not in names:
                return False
            parent = posixpath.dirname(parent)
        return True

    def _relative(self, name: str) -> str:
        return name.removeprefix(f"{self._folder}/")

    def _create(self, path: str, *, empties: bool) -> bool:
        if path not in self._seen:
            self._seen[path] = _File()
            return True
        if empties:
            return self.apply(Truncate(path, 0))
        return False

    def _sync(self, path: str) -> bool:
        if path.endswith(IGNORED_SUFFIXES):
            return False
        entry = None if path == self._folder else self._seen[path]
        if entry is not None:
            entry.synced, entry.changes = entry.seen, []
            return True
        inside = {name for name in (*self._seen, *self._synced) if posixpath.dirname(name) == path}
        for name in inside:
            if name in self._seen:
                self._synced[name] = self._seen[name]
            else:
                del self._synced[name]
        return True

    def _file(self, path: str) -> _File:
        entry = self._seen[path]
        if entry is None:
            raise IsADirectoryError(path)
        return entry


def _apply_change(content: bytes, change: Change) -> bytes:
    if isinstance(change, Truncate):
        return content[: change.size].ljust(change.size, b"\0")
    start = content[: change.offset].ljust(change.offset, b"\0")
    return start + change.data + content[change.offset + len(change.data) :]


def _apply_changes(content: bytes, changes: list[Change]) -> bytes:
    for change in changes:
        content = _apply_change(content, change)
    return content
