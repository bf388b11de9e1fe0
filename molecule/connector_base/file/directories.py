"""Directory helpers: pin a folder, rename without overwriting, and make entries durable."""

import ctypes
import errno
import os
import weakref
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

_AT_FDCWD: Final = -100
"""The kernel's marker for paths that are relative to the working directory."""
_RENAME_NOREPLACE: Final = 1
_FILE_MODE: Final = 0o666
_UNSUPPORTED_ERRNOS: Final = frozenset({errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP})


class PinnedFolder:
    """An open folder, which a symbolic link that is swapped in later cannot redirect.

    `path` leads to the folder for as long as this object is referenced. There is no `close`,
    because a thread that has timed out may still be using it.
    """

    def __init__(self, real_path: Path, *, create: bool = False) -> None:
        """Open a path that has no links. Raises `NotADirectoryError` if it now has one."""
        handle = _pin("/")
        for name in real_path.parts[1:]:
            try:
                inner = _open_folder(handle, name, create=create)
            finally:
                os.close(handle)
            handle = inner
        weakref.finalize(self, os.close, handle)
        self.path = Path(f"/proc/self/fd/{handle}")


def _pin(name: str, parent: int | None = None) -> int:
    return os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=parent)


def _open_folder(parent: int, name: str, *, create: bool) -> int:
    try:
        return _pin(name, parent)
    except FileNotFoundError:
        if not create:
            raise
    with suppress(FileExistsError):
        os.mkdir(name, dir_fd=parent)
    return _pin(name, parent)


def open_no_follow(path: str | Path, flags: int) -> int:
    """Open a file like `os.open`, unless its last component is a symbolic link."""
    return os.open(path, flags | os.O_NOFOLLOW, _FILE_MODE)


def rename_no_replace(source: Path, target: Path) -> None:
    """Rename a file, raising `FileExistsError` if the target exists. Free of races."""
    if _try_renameat2(source, target):
        return
    # Between these two calls the file has both names. A retry must recognize that state.
    os.link(source, target, follow_symlinks=False)
    source.unlink()


@cache
def _c_library() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)


def _try_renameat2(source: Path, target: Path) -> bool:
    """Rename atomically with `renameat2`; return False if it is unsupported, as on NFS."""
    rename = getattr(_c_library(), "renameat2", None)
    if rename is None:
        return False
    names = (_AT_FDCWD, os.fsencode(source), _AT_FDCWD, os.fsencode(target))
    if rename(*names, _RENAME_NOREPLACE) == 0:
        return True
    error_number = ctypes.get_errno()
    if error_number in _UNSUPPORTED_ERRNOS:
        return False
    raise OSError(error_number, os.strerror(error_number))


def sync_parents(path: Path, root: Path) -> None:
    """Sync each directory from the file's parent up to `root`.

    An earlier attempt may have created any of them.
    """
    for folder in path.parents:
        sync_folder(folder)
        if folder == root:
            return


def sync_folder(folder: Path) -> None:
    """Flush the added and removed entries of a directory to disk."""
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
