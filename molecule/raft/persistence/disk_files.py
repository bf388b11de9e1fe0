"""The journal directory on a real disk, and helpers for durable file operations.

`DiskFiles` implements `ports.Files`. The driver's threads use it, with at most one thread per file
at a time. A segment gets its final name only when it is fully allocated, and every directory entry
is synced before anything relies on it.
"""

import contextlib
import os
from pathlib import Path
from typing import Final

_CHUNK_BYTES: Final = 1024 * 1024
_UNFINISHED: Final = ".new"


class DiskFiles:
    """A flat directory of journal files, which stay open until `close` is called."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._open: dict[str, int] = {}
        for left_over in directory.glob(f"*{_UNFINISHED}"):
            left_over.unlink()

    def names(self) -> list[str]:
        """Sync the directory and return the sorted names of all fully allocated files.

        A previous process may have been killed between naming a file and syncing the directory.
        """
        sync_directory(self._directory)
        return sorted(path.name for path in self._directory.iterdir())

    def read(self, name: str) -> bytes:
        """Return the contents of a file."""
        return (self._directory / name).read_bytes()

    def allocate(self, name: str, size_bytes: int) -> None:
        """Create a zero-filled file, so that later writes need only a cheap data sync."""
        unfinished = self._directory / f"{name}{_UNFINISHED}"
        zeros = bytes(_CHUNK_BYTES)
        try:
            with unfinished.open("wb") as file:
                for offset in range(0, size_bytes, _CHUNK_BYTES):
                    file.write(zeros[: min(_CHUNK_BYTES, size_bytes - offset)])
                file.flush()
                os.fsync(file.fileno())
            unfinished.rename(self._directory / name)
        except OSError:
            unfinished.unlink(missing_ok=True)
            raise
        sync_directory(self._directory)

    def write(self, name: str, offset: int, data: bytes) -> None:
        """Overwrite the bytes at `offset`, continuing after partial writes."""
        file = self._file(name)
        rest = memoryview(data)
        while rest:
            written = os.pwrite(file, rest, offset)
            rest, offset = rest[written:], offset + written

    def sync(self, name: str) -> None:
        """Sync only the file's data, because its size never changes after allocation."""
        os.fdatasync(self._file(name))

    def remove(self, name: str) -> None:
        """Close and durably delete a file."""
        file = self._open.pop(name, None)
        if file is not None:
            os.close(file)
        (self._directory / name).unlink(missing_ok=True)
        sync_directory(self._directory)

    def close(self) -> None:
        """Close all files."""
        for file in self._open.values():
            os.close(file)
        self._open.clear()

    def _file(self, name: str) -> int:
        file = self._open.get(name)
        if file is None:
            file = self._open[name] = os.open(self._directory / name, os.O_RDWR | os.O_CLOEXEC)
        return file


def sync_directory(directory: Path) -> None:
    """Make the entries of a directory durable."""
    handle = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def make_directory(path: Path) -> None:
    """Create a directory and its missing parents, and make its name durable.

    The parent is synced even if the directory exists, because a previous process may have been
    killed before it could sync.
    """
    missing = [directory for directory in (path, *path.parents) if not directory.exists()]
    for directory in reversed(missing):
        directory.mkdir(exist_ok=True)
        sync_directory(directory.parent)
    if not missing:
        # A process that cannot read the parent directory did not create this one.
        with contextlib.suppress(PermissionError):
            sync_directory(path.parent)


def replace_file(path: Path, content: bytes) -> None:
    """Atomically and durably replace the contents of a file."""
    new = path.with_name(path.name + _UNFINISHED)
    with new.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    new.rename(path)
    sync_directory(path.parent)
