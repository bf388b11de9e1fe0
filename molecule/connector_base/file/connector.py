"""Paths, metadata, limits and errors that all file connections share.

Invariant: no path escapes the root, whether through `..`, a link or an absolute name. No path
reaches the node's own files, wherever the root is. A checked path is used only through a
`PinnedFolder`, so a link that appears after the check is not followed.
"""

import asyncio
import errno
import os
import stat
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from molecule.component.spec import Field
from molecule.connector_base.file.directories import (
    PinnedFolder,
    sync_parents,
)
from molecule.connector_base.support.node_files import NODE
from molecule.expression.expression import data_error
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError

_BYTES_MAX: Final = 1024 * 1024 * 1024
FILE_BYTES_DEFAULT: Final = 64 * 1024 * 1024
_RECORD_BYTES_MAX: Final = 64 * 1024 * 1024
_RECORD_BYTES_DEFAULT: Final = 1024 * 1024

SIZE_LIMIT_FIELDS: Final[Mapping[str, Field]] = {
    "file_bytes_max": Field.integer(
        "Maximum size in bytes of a file that is read. The default does not limit a read step "
        "that outputs one document per record.",
        default=FILE_BYTES_DEFAULT,
        minimum=1,
        maximum=_BYTES_MAX,
    ),
    "record_bytes_max": Field.integer(
        "Maximum size in bytes of one record in a file. Longer records are invalid.",
        default=_RECORD_BYTES_DEFAULT,
        minimum=1,
        maximum=_RECORD_BYTES_MAX,
    ),
}
"""The size limit fields that all file connections share."""


class FileLocked(OSError):
    """Another program is using the file. The request had no effect, and the session is intact."""


class SizeLimits(Protocol):
    """The file and record size limits of a connection."""

    file_bytes_max: int
    record_bytes_max: int


class RootFolder:
    """A folder of the node that resolves the paths under it."""

    def __init__(self, root: Path) -> None:
        self.root = root

    async def test(self) -> str:
        """Check that the folder is readable, and report whether it is writable."""
        return await asyncio.to_thread(self._check_access)

    def _check_access(self) -> str:
        try:
            with os.scandir(self.real_root) as entries:
                next(entries, None)
        except OSError as error:
            raise as_step_error(error, str(self.root)) from None
        may_write = os.access(self.root, os.W_OK | os.X_OK)
        return f"{self.root} is readable" + (" and writable" if may_write else " but not writable")

    @property
    def real_root(self) -> Path:
        """The root with symlinks resolved. Raises `PermissionError` if it belongs to the node."""
        return NODE.checked(Path(os.path.realpath(self.root)))

    def resolve(self, name: str) -> Path:
        """Return the real path of `name` under the root, with all symlinks resolved.

        Raises a data error if the path escapes the root, and `PermissionError` if it belongs to the
        node.
        """
        check_name(name)
        root = os.path.realpath(self.root).rstrip("/") + "/"
        path = os.path.realpath(root + name)
        if path == root or not path.startswith(root):
            raise data_error(f"path: {name} is outside the connection root", field="path")
        return NODE.checked(Path(path))

    def resolve_entry(self, name: str) -> Path:
        """Return the path of `name`, resolving symlinks in all but its last component."""
        check_name(name)
        folder, _, last = name.rpartition("/")
        return NODE.checked((self.resolve(folder) if folder else self.real_root) / last)

    def create_folder(self, resolved: Path) -> PinnedFolder:
        """Return the folder of a resolved path, and create it if it is missing."""
        try:
            return PinnedFolder(resolved.parent)
        except FileNotFoundError:
            self.require_root("root")
            return PinnedFolder(resolved.parent, create=True)

    def require_root(self, setting: str) -> Path:
        """Return the real root. Raises `StepError` if it is missing.

        The root is never created, because that would replace an unmounted share by a local folder.
        """
        root = self.real_root
        try:
            root.stat()
        except FileNotFoundError:
            raise StepError(
                f"the folder {self.root} does not exist on this node; create or mount it on every "
                f"node, or correct the connection's `{setting}`",
                error_class=ErrorClass.PERMANENT,
                error_code="not_found",
            ) from None
        return root

    def sync_entry(self, resolved: Path) -> None:
        """Make the name of a resolved path durable."""
        sync_parents(resolved, Path(os.path.realpath(self.root)))


@dataclass(frozen=True, slots=True)
class FileInfo:
    """The metadata of one directory entry."""

    name: str
    size: int
    modified_ns: int
    is_file: bool = True
    """False for folders, links and other entries that are not regular files."""

    @classmethod
    def from_stat(cls, name: str, status: os.stat_result) -> FileInfo:
        """Build the metadata of a local file from its `stat` result."""
        return cls(name, status.st_size, status.st_mtime_ns, stat.S_ISREG(status.st_mode))

    @property
    def stamp(self) -> str:
        """A version marker that distinguishes files of the same name, equal on all nodes."""
        return f"{self.size}-{self.modified_ns}"


def check_name(name: str) -> None:
    """Raise a data error if `name` is absolute, malformed, or has a `.` or `..` part."""
    parts = name.split("/")
    if (
        not name
        or name.startswith("/")
        or "\0" in name
        or {"..", "."} & set(parts)
        or not parts[-1]
    ):
        raise data_error(
            f"path: {name[:120]!r} is not a valid path relative to the connection root",
            field="path",
        )


def not_a_file_error(name: str) -> StepError:
    """Return the error for a path that is not a regular file."""
    return StepError(
        f"{name}: not a regular file", error_class=ErrorClass.PERMANENT, error_code="not_allowed"
    )


def as_step_error(error: OSError, name: str) -> StepError:
    """Classify a file system error as a `StepError`."""
    message = f"{name}: {error.strerror or str(error) or 'timed out'}"
    if isinstance(error, FileNotFoundError):
        return StepError(message, error_class=ErrorClass.PERMANENT, error_code="not_found")
    if isinstance(error, PermissionError | IsADirectoryError | NotADirectoryError):
        return StepError(message, error_class=ErrorClass.PERMANENT, error_code="not_allowed")
    if error.errno == errno.EXDEV:
        return StepError(message, error_class=ErrorClass.PERMANENT, error_code="another_disk")
    blame = Blame.OVERLOAD if error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EROFS) else None
    return StepError(
        message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="storage"
    ).blaming(blame)
