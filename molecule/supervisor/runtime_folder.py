"""Manage a node's private temporary folder, which holds its Unix socket.

A supervisor holds a lock in its folder while it runs. The kernel releases the lock when the
supervisor is killed, so another process can tell that the folder is abandoned and delete it. This
module uses only the standard library.
"""

import contextlib
import hashlib
import os
import shutil
import stat
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

_LOCK: Final = "lock"


def socket_folder(data: str) -> Path:
    """Return a private (0700) folder for this node's Unix socket, creating it if needed.

    The folder is in the user's runtime directory, to stay within the 107-byte limit on socket
    paths. Its name is derived from the data directory, so a restart reuses whatever a killed node
    left. Raises `PermissionError` if another user owns it.
    """
    name = hashlib.sha256(str(Path(data).resolve()).encode()).hexdigest()[:16]
    folder = _parent(os.environ) / f"{_prefix()}{name}"
    while True:
        with contextlib.suppress(FileExistsError):
            folder.mkdir(mode=0o700)
        # Another starting node may delete an existing folder as abandoned at any moment.
        with contextlib.suppress(FileNotFoundError):
            if not _is_own_folder(folder):
                message = (
                    f"{folder} belongs to another user or is not a directory; remove it or set "
                    "XDG_RUNTIME_DIR"
                )
                raise PermissionError(message)
            folder.chmod(0o700)
            return folder


@contextlib.contextmanager
def claimed(data: str) -> Iterator[Path]:
    """Provide the node's folder, and delete abandoned folders before and its own afterwards."""
    folder, lock = _lock_folder(data)
    try:
        remove_abandoned()
        yield folder
    finally:
        os.close(lock)
        remove_abandoned()


def remove_abandoned(environ: Mapping[str, str] = os.environ) -> None:
    """Delete this user's node folders whose supervisors have ended.

    A folder without a lock file is kept, because its supervisor may be about to lock it.
    """
    for folder in _parent(environ).glob(f"{_prefix()}*"):
        with contextlib.suppress(OSError):
            if _is_own_folder(folder):
                _remove_if_unlocked(folder)


def _lock_folder(data: str) -> tuple[Path, int]:
    """Create and lock the folder, again if another process deletes it as abandoned in between."""
    import fcntl  # Clients import this module, also on Windows.

    while True:
        folder = socket_folder(data)
        try:
            lock = os.open(folder / _LOCK, os.O_RDWR | os.O_CREAT, 0o600)
        except FileNotFoundError:
            continue
        # The lock is shared, because the data directory's own lock reports a second node.
        fcntl.flock(lock, fcntl.LOCK_SH)
        if os.fstat(lock).st_nlink:
            return folder, lock
        os.close(lock)


def _remove_if_unlocked(folder: Path) -> None:
    import fcntl  # Clients import this module, also on Windows.

    with (folder / _LOCK).open("r+b") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if not os.fstat(lock.fileno()).st_nlink:
            return
        for path in folder.iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            elif path.name != _LOCK:
                path.unlink()
        # The lock goes last: until then, a starting supervisor waits and creates nothing here.
        (folder / _LOCK).unlink()
        folder.rmdir()


def _is_own_folder(folder: Path) -> bool:
    status = folder.lstat()
    return stat.S_ISDIR(status.st_mode) and status.st_uid == os.getuid()


def _parent(environ: Mapping[str, str]) -> Path:
    return Path(environ.get("XDG_RUNTIME_DIR") or tempfile.gettempdir())


def _prefix() -> str:
    return f"molecule-{os.getuid()}-"
