"""Access a watched folder on the local file system."""

import asyncio
import os
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import BinaryIO

from molecule.connectors.file_folders import sync_folder
from molecule.connectors.node_files import NODE
from molecule.model.errors import NotFound
from molecule.triggers.watched_files import Changed, Look


class LocalFolder:
    """A `WatchedFolder` on the local file system.

    Symbolic links are ignored, and moves and writes are synced to survive a power loss. The node's
    own files are not listed, and accessing one raises `PermissionError`.
    """

    def __init__(self, root: Path) -> None:
        self._root = root

    async def files(self, folder: str = "") -> Mapping[str, Look]:
        """Return the files directly in `folder`."""
        return await asyncio.to_thread(_files, self._root / folder)

    async def look(self, name: str) -> Look | None:
        """Return the current version of a file, or None if it does not exist."""
        return await asyncio.to_thread(_look, self._root / name)

    async def open(self, name: str) -> BinaryIO:
        """Open the file itself, without making a copy."""
        return await asyncio.to_thread(_open, self._root / name)

    async def write(self, name: str, content: bytes) -> None:
        """Write a file under a temporary name, then rename it."""
        await asyncio.to_thread(_write, self._root / name, content)

    async def move(self, name: str, to: str, look: Look) -> None:
        """Rename a file immediately after checking that it is unchanged."""
        await asyncio.to_thread(_move, self._root / name, self._root / to, look)

    async def delete(self, name: str) -> None:
        """Delete a file if it exists."""
        await asyncio.to_thread(_delete, self._root / name)


def _files(folder: Path) -> dict[str, Look]:
    try:
        hidden = NODE.names_in(NODE.checked(folder))
        paths = [path for path in folder.iterdir() if path.name not in hidden]
    except OSError as error:
        message = f"the watched folder {folder} cannot be listed: {error.strerror}"
        raise NotFound(message) from None
    looks = {path.name: _look(path) for path in paths}
    return {name: look for name, look in looks.items() if look is not None}


def _look(path: Path) -> Look | None:
    try:
        found = path.lstat()
    except FileNotFoundError:
        return None
    if not stat.S_ISREG(found.st_mode):
        return None
    # Use ctime as the arrival time: a copy may keep its original's mtime, but ctime cannot be set.
    return Look(found.st_size, found.st_mtime_ns, str(found.st_ino), found.st_ctime_ns)


def _open(path: Path) -> BinaryIO:
    # The path was a regular file when it was listed. A writer to this folder must not be able to
    # redirect it with a symbolic link since then, or to block this thread with a pipe.
    flags = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK
    return os.fdopen(os.open(NODE.checked(path), flags), "rb")


def _delete(path: Path) -> None:
    NODE.checked(path).unlink(missing_ok=True)


def _write(path: Path, content: bytes) -> None:
    NODE.checked(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    waiting = path.with_name(f"{path.name}.part")
    with waiting.open("wb") as out:
        out.write(content)
        out.flush()
        os.fsync(out.fileno())
    waiting.replace(path)
    sync_folder(path.parent)


def _move(path: Path, to: Path, look: Look) -> None:
    NODE.checked(path)
    NODE.checked(to)
    to.parent.mkdir(parents=True, exist_ok=True)
    if _look(path) != look:
        raise Changed
    try:
        path.replace(to)
    except FileNotFoundError:
        raise Changed from None
    sync_folder(to.parent)
    sync_folder(path.parent)
