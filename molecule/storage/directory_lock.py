"""An exclusive lock that lets only one process use a directory.

The kernel holds the lock (`flock`) and releases it however the process ends. The file's contents
only show operators which process holds it. A leftover lock file is harmless.
"""

import contextlib
import fcntl
import os
from pathlib import Path
from typing import Self

from molecule.model.errors import DamagedData, DiskFailed, StorageFull
from molecule.storage.schema import translate_error


class DirectoryLock:
    """An exclusive lock on a directory, held from `acquire` until `release` or process exit."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor: int | None = descriptor

    @classmethod
    def acquire(cls, folder: Path, name: str = "LOCK") -> Self:
        """Acquire the lock without waiting.

        Raises `DamagedData`, which names the process that holds the lock or the problem with the
        directory.
        """
        path = folder / name
        try:
            descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            translated = translate_error(path, error)
            if isinstance(translated, (StorageFull, DiskFailed)):
                raise translated from error  # possibly transient; the node retries
            raise DamagedData(
                f"cannot use {folder}: {error.strerror}; it must be a directory that this "
                "user can write to, on a disk that is not mounted read-only",
                path=str(folder),
            ) from error
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            holder = os.read(descriptor, 32).decode(errors="replace").strip() or "unknown"
            os.close(descriptor)
            raise DamagedData(
                f"{folder} is in use by process {holder}; stop that process first, or "
                "give this node its own data directory",
                path=str(folder),
                holder=holder,
            ) from error
        # The process ID is only for operators. The lock holds even if a full disk rejects the
        # write.
        with contextlib.suppress(OSError):
            os.ftruncate(descriptor, 0)
            os.pwrite(descriptor, f"{os.getpid()}\n".encode(), 0)
        return cls(descriptor)

    def release(self) -> None:
        """Release the lock. Calling it twice is safe."""
        if self._descriptor is not None:
            os.close(self._descriptor)
            self._descriptor = None
