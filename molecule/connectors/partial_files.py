"""Store a download in a temporary file, so that a later attempt can resume it.

The partial file is hidden next to its target. Its name is derived from the effect key and the
content's `ETag`, so a retry finds it, requests only the rest, and never mixes two versions.

Invariant: if a thread of an earlier attempt resumes late, it either writes bytes that are already
there or finds its file deleted.
"""

import base64
import hashlib
import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from molecule.connectors.file import File, as_step_error
from molecule.connectors.file_folders import make_root, sync_names

_KEYED_LENGTH: Final = 16
_VERSION_LENGTH_MAX: Final = 100
_READ_BYTES: Final = 1024 * 1024
_END: Final = ".part"
_NOTHING: Final = "~"
"""The prefix of names that have no version. It is not a base64 character."""
_CHANCE_BYTES: Final = 8
_MODE: Final = 0o666


@dataclass(slots=True)
class PartialFile:
    """An incomplete download. Its methods block, raise `StepError` and are not thread-safe."""

    target: Path
    root: Path
    stem: str
    """The common prefix of this effect's temporary file names."""
    path: Path
    version: str = ""
    """The `ETag` of the content. If empty, the download cannot be resumed."""
    size_bytes: int = 0
    is_joined: bool = False
    """Whether the file contains bytes from an earlier attempt."""
    _digest: Any = field(default_factory=hashlib.sha256)

    @classmethod
    def of(cls, client: File, name: str, key: str) -> "PartialFile":
        """Return the download that an earlier attempt left, or an empty one.

        Raises `OSError`.
        """
        make_root(client.real_root)
        target = client.below(name)
        target.parent.mkdir(parents=True, exist_ok=True)
        keyed = hashlib.sha256(f"{key}\0{name}".encode()).hexdigest()[:_KEYED_LENGTH]
        stem = f".{keyed}-"
        found = cls(target, client.real_root, stem, target.parent / f"{stem}{_NOTHING}{_END}")
        for path in found._left():
            version = _version_of(path.name.removeprefix(stem).removesuffix(_END))
            if version and not found.version:
                found.path, found.version, found.is_joined = path, version, True
                found._read()
            else:
                path.unlink(missing_ok=True)
        return found

    @property
    def sha256(self) -> str:
        """The hex SHA-256 digest of the bytes written so far."""
        return str(self._digest.hexdigest())

    def begin(self, version: str) -> None:
        """Start downloading `version` from its first byte, and delete other versions."""
        with self._on_disk():
            name = _name_of(version) if version else ""
            self.version = version if name else ""
            name = name or f"{_NOTHING}{secrets.token_hex(_CHANCE_BYTES)}"
            path = self.target.parent / f"{self.stem}{name}{_END}"
            for other in self._left():
                if other != path:
                    other.unlink(missing_ok=True)
            self.path, self.size_bytes, self._digest = path, 0, hashlib.sha256()
            self.is_joined = False
            # Do not truncate, because an earlier attempt may still be writing the same bytes.
            os.close(os.open(path, os.O_WRONLY | os.O_CREAT, _MODE))

    def add(self, content: bytes) -> None:
        """Append `content` to the file."""
        with self._on_disk():
            with self.path.open("r+b") as file:
                file.seek(self.size_bytes)
                file.write(content)
            self._digest.update(content)
            self.size_bytes += len(content)

    def drop(self) -> None:
        """Delete all temporary files of this download."""
        with self._on_disk():
            for path in self._left():
                path.unlink(missing_ok=True)

    def sync(self) -> None:
        """Truncate the completed file to its size and flush it to disk."""
        with self._on_disk(), self.path.open("r+b") as file:
            file.truncate(self.size_bytes)
            os.fsync(file.fileno())

    def rename(self) -> None:
        """Rename the file to its target. Call this immediately after the fencing check."""
        with self._on_disk():
            self.path.replace(self.target)

    def sync_names(self) -> None:
        """Make the rename durable."""
        with self._on_disk():
            sync_names(self.target, self.root)

    @contextmanager
    def _on_disk(self) -> Iterator[None]:
        """Classify any `OSError` as a disk error, so it is not mistaken for a network error."""
        try:
            yield
        except OSError as error:
            raise as_step_error(error, self.target.name) from None

    def _left(self) -> list[Path]:
        return sorted(
            path
            for path in self.target.parent.iterdir()
            if path.name.startswith(self.stem) and path.name.endswith(_END)
        )

    def _read(self) -> None:
        with self.path.open("rb") as file:
            while piece := file.read(_READ_BYTES):
                self._digest.update(piece)
                self.size_bytes += len(piece)


def _name_of(version: str) -> str:
    """Encode `version` for use in a file name, or return "" if it is too long."""
    if len(version) > _VERSION_LENGTH_MAX:
        return ""
    return base64.urlsafe_b64encode(version.encode()).decode()


def _version_of(name: str) -> str:
    try:
        return base64.urlsafe_b64decode(name.encode()).decode() if name[:1] != _NOTHING else ""
    except ValueError:
        return ""
