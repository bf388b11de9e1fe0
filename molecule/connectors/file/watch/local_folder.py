"""Access a watched folder on the local file system."""

import asyncio
import os
import signal
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import BinaryIO, Final

from molecule.connector_base.file.directories import sync_folder
from molecule.connector_base.file.watch.folder_scanner import FileChanged, FileVersion
from molecule.connector_base.support.node_files import NODE
from molecule.model.errors import NotFound

_NETWORK_FILE_SYSTEMS: Final = frozenset({"nfs", "nfs4", "cifs", "smb3"})


class LocalFolder:
    """A `WatchedFolder` on the local file system.

    Symbolic links are ignored, and moves and writes are synced to survive a power loss. The node's
    own files are not listed, and accessing one raises `PermissionError`.
    """

    def __init__(self, root: Path) -> None:
        self._root = root

    async def files(self, folder: str = "") -> Mapping[str, FileVersion]:
        """Return the files directly in `folder`."""
        return await asyncio.to_thread(_files, self._root / folder)

    async def hidden_names(self, prefix: str) -> list[str]:
        """Return the names in the root that start with `prefix`."""
        return [name for name in await self.files() if name.startswith(prefix)]

    async def stat(self, name: str) -> FileVersion | None:
        """Return the current version of a file, or None if it does not exist."""
        return await asyncio.to_thread(_stat, self._root / name)

    async def open(self, name: str) -> BinaryIO:
        """Open the file itself, without making a copy."""
        return await asyncio.to_thread(_open, self._root / name)

    async def has_writer(self, name: str) -> bool:
        """Return True if a program on this machine is known to have the file open for writing."""
        return await asyncio.to_thread(_has_writer, self._root / name)

    async def write(self, name: str, content: bytes) -> None:
        """Write a file under a temporary name, then rename it."""
        await asyncio.to_thread(_write, self._root, name, content)

    async def move(self, name: str, to: str, version: FileVersion | None) -> None:
        """Rename a file immediately after checking that it is unchanged."""
        await asyncio.to_thread(_move, self._root, name, to, version)

    async def delete(self, name: str) -> None:
        """Delete a file if it exists."""
        await asyncio.to_thread(_delete, self._root / name)


def _files(folder: Path) -> dict[str, FileVersion]:
    try:
        hidden = NODE.names_in(NODE.checked(folder))
        paths = [path for path in folder.iterdir() if path.name not in hidden]
    except OSError as error:
        message = f"the watched folder {folder} cannot be listed: {error.strerror}"
        raise NotFound(message) from None
    versions = {path.name: _stat(path) for path in paths}
    return {name: version for name, version in versions.items() if version is not None}


def _stat(path: Path) -> FileVersion | None:
    try:
        status = path.lstat()
    except FileNotFoundError:
        return None
    if not stat.S_ISREG(status.st_mode):
        return None
    # Use ctime as the arrival time: a copy may keep its original's mtime, but ctime cannot be set.
    return FileVersion(status.st_size, status.st_mtime_ns, str(status.st_ino), status.st_ctime_ns)


def _open(path: Path) -> BinaryIO:
    # The path was a regular file when it was listed. A writer to this folder must not be able to
    # redirect it with a symbolic link since then, or to block this thread with a pipe.
    flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK
    return os.fdopen(os.open(NODE.checked(path), flags), "rb")


def _has_writer(path: Path) -> bool:
    """Try to take a read lease, which Linux refuses while the file is open for writing."""
    import fcntl

    try:
        with _open(path) as file:
            # A writer that arrives during the lease causes a signal, and the default one is fatal.
            fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_UNLCK)
    except BlockingIOError:
        # A network file system also refuses a lease that its server has not granted.
        return not _is_on_network(path.parent)
    except OSError:
        pass  # Only the file's owner, or a process with `CAP_LEASE`, may ask.
    return False


def _is_on_network(folder: Path) -> bool:
    number = folder.stat().st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    mounts = Path("/proc/self/mountinfo").read_text(errors="replace").splitlines()
    return any(
        line.split()[2] == device and line.partition(" - ")[2].split()[0] in _NETWORK_FILE_SYSTEMS
        for line in mounts
    )


def _delete(path: Path) -> None:
    NODE.checked(path).unlink(missing_ok=True)


def _destination(root: Path, name: str) -> Path:
    """Return the path of a new file, and create its folders. A missing root is an error."""
    path = NODE.checked(root / name)
    root.stat()
    path.parent.mkdir(parents=True, exist_ok=True)
    return path


def _write(root: Path, name: str, content: bytes) -> None:
    path = _destination(root, name)
    partial = path.with_name(f"{path.name}.part")
    with partial.open("wb") as out:
        out.write(content)
        out.flush()
        os.fsync(out.fileno())
    partial.replace(path)
    sync_folder(path.parent)


def _move(root: Path, name: str, new_name: str, version: FileVersion | None) -> None:
    path = NODE.checked(root / name)
    to = _destination(root, new_name)
    if version is not None and _stat(path) != version:
        raise FileChanged
    try:
        path.replace(to)
    except FileNotFoundError:
        raise FileChanged from None
    sync_folder(to.parent)
    sync_folder(path.parent)
