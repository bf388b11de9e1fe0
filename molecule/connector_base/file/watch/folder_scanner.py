"""Find stable files in a watched folder of any kind, and read them."""

import asyncio
import contextlib
import hashlib
import io
import os
import sys
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from types import TracebackType
from typing import BinaryIO, Final, Protocol, Self

from molecule.connector_base.file.watch.encrypted_copy import EncryptedCopy
from molecule.connector_base.support.lenient_utf8 import escape_invalid_bytes
from molecule.model.errors import StorageFull

_CHUNK_BYTES: Final = 256 * 1024


class FileChanged(Exception):
    """The file was modified, replaced or removed after it was listed."""


class FileTooLarge(Exception):
    """The file is too large to copy. The message names the limit."""


@dataclass(frozen=True, slots=True)
class FileVersion:
    """The metadata that distinguishes two versions of a file."""

    size: int
    modified_ns: int
    mark: str = ""
    """An additional identifier from the storage, such as an inode or ETag."""
    arrived_ns: int = field(default=0, compare=False)
    """When the file arrived in the folder, if the storage records that apart from `modified_ns`."""

    @property
    def came_at_ms(self) -> int:
        """The arrival time of the file in Unix milliseconds."""
        return (self.arrived_ns or self.modified_ns) // 1_000_000


class WatchedFolder(Protocol):
    """A folder on this machine, on a server or in an object store.

    Names are relative to the folder and use `/` as the separator. Methods raise `OSError` for a
    problem with one file, and `MoleculeError` if the folder is unreachable. In that case the
    trigger fails, reports why and restarts after a pause.
    """

    async def files(self, folder: str = "") -> Mapping[str, FileVersion]:
        """Return the files directly in `folder` by name. Raises `NotFound` if it is missing."""
        ...

    async def hidden_names(self, prefix: str) -> list[str]:
        """Return the names in the root that start with `prefix`, which starts with a dot."""
        ...

    async def stat(self, name: str) -> FileVersion | None:
        """Return the current version of a file, or None if it does not exist."""
        ...

    async def open(self, name: str) -> BinaryIO:
        """Open the file, or a local copy, for repeated reading from the start.

        Raises `FileTooLarge` if a copy would exceed the size limit.
        """
        ...

    async def write(self, name: str, content: bytes) -> None:
        """Write a small file atomically. Its name may end in `.part` until it is complete."""
        ...

    async def move(self, name: str, to: str, version: FileVersion | None) -> None:
        """Move a file, creating the target folder and replacing any file of that name.

        Raises `FileChanged` if the file no longer matches `version`, unless that is None.
        """
        ...

    async def delete(self, name: str) -> None:
        """Delete a file if it exists."""
        ...


@dataclass(frozen=True, slots=True)
class StableFile:
    """A file that has stopped changing."""

    name: str
    version: FileVersion
    digest: str = ""
    """The SHA-256 of the content in hex; empty until the file was read."""

    @property
    def display_name(self) -> str:
        """The file name, with bytes that are not valid UTF-8 escaped."""
        return escape_invalid_bytes(self.name)


@dataclass(slots=True)
class OpenFile:
    """A file that is open for reading. Its methods block, and are for one thread at a time."""

    file: BinaryIO
    source: StableFile
    state: tuple[int, int]
    size: int
    """The number of bytes that the digest covers."""

    @classmethod
    def from_file(cls, file: BinaryIO, source: StableFile) -> OpenFile:
        """Wrap an open file, reading it once to compute its digest."""
        state = _size_and_mtime(file)
        digest = _digest(_chunks(file))
        return cls(file, replace(source, digest=digest), state, file.tell())

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self.file.close()

    def chunks(self, size: int | None = None) -> Iterator[bytes]:
        """Yield the content that the digest covers, or only its first `size` bytes."""
        return _chunks(self.file, self.size if size is None else size)

    def digest_of_first(self, size: int) -> str:
        """Return the digest of the first `size` bytes."""
        return _digest(self.chunks(size))

    def ends(self, size: int) -> tuple[bytes, bytes]:
        """Return the first and the last `size` bytes that the digest covers."""
        size = min(size, self.size)
        self.file.seek(0)
        head = self.file.read(size)
        self.file.seek(self.size - size)
        return head, self.file.read(size)

    def check_unchanged(self) -> None:
        """Raise `FileChanged` if the file changed after it was opened. A copy never changes."""
        if _size_and_mtime(self.file) != self.state:
            raise FileChanged

    def has_same_start(self) -> bool:
        """Return whether the content that was read is intact, as after a `touch` or an append."""
        return self.digest_of_first(self.size) == self.source.digest


@dataclass(slots=True)
class FolderScanner:
    """Tracks how long each file in a folder has been unchanged, and caches its digest."""

    folder: WatchedFolder
    stable_ms: int
    seen: dict[str, tuple[FileVersion, int]] = field(default_factory=dict)
    digests: dict[str, StableFile] = field(default_factory=dict)
    failed_before: set[str] = field(default_factory=set)
    """Digests of files that arrived a second time and had failed executions the first time."""
    growing: set[str] = field(default_factory=set)
    """The names of the files whose writer has paused before."""
    _postponed: dict[str, FileVersion] = field(default_factory=dict)

    def stable_files(
        self,
        listed: Mapping[str, FileVersion],
        matches: Callable[[str], bool],
        *,
        now_ms: int,
        by_age: bool,
    ) -> list[StableFile]:
        """Return the matching files that have been unchanged for `stable_ms`, in order.

        `now_ms` is the time at which the listing finished. The listing may be out of date by then,
        so `open` checks each version again.
        """
        present = {
            name: version
            for name, version in listed.items()
            if matches(name) and not name.startswith(".")
        }
        self.growing.intersection_update(present)
        self.growing.update(
            name
            for name, (version, _) in self.seen.items()
            if name in present and 0 < version.size < present[name].size
        )
        self._postponed = {name: one for name, one in self._postponed.items() if name in present}
        self.seen = {
            name: self.seen[name] if self._is_unchanged(name, version) else (version, now_ms)
            for name, version in present.items()
        }
        self.digests = {name: self.digests[name] for name in present if name in self.digests}
        stable = [
            self._with_cached_digest(StableFile(name, version))
            for name, (version, at_ms) in self.seen.items()
            if now_ms - at_ms >= self.stable_ms
        ]
        return sorted(
            stable, key=lambda file: (file.version.modified_ns if by_age else 0, file.name)
        )

    async def open(self, file: StableFile) -> OpenFile | None:
        """Open a file, or return None if it is missing or changed.

        Raises `FileTooLarge` if the file cannot be copied, and `OSError` if it cannot be read.
        """
        with contextlib.ExitStack() as unless_returned:
            try:
                opened = unless_returned.enter_context(await self.folder.open(file.name))
                content = await asyncio.to_thread(OpenFile.from_file, opened, file)
            except FileNotFoundError:
                return None
            except FileTooLarge:
                if await self.folder.stat(file.name) != file.version:
                    return None
                raise
            if await self.folder.stat(file.name) != file.version:
                return None
            unless_returned.pop_all()
        self.digests[file.name] = content.source
        return content

    def identify_unread(self, file: StableFile) -> StableFile:
        """Identify a file without reading it: return it with a digest of its name and metadata."""
        # The digest names a stored group, so this text must not change between releases.
        identity = (
            f"{file.display_name}\nLook(size={file.version.size!r}, "
            f"modified_ns={file.version.modified_ns!r}, "
            f"mark={file.version.mark!r}, came_ns={file.version.arrived_ns!r})"
        )
        identified = replace(file, digest=hashlib.sha256(identity.encode()).hexdigest())
        self.digests[file.name] = identified
        return identified

    def postpone(self, file: StableFile, delay_ms: int) -> bool:
        """Require a longer time without changes; return False if this version has had that time."""
        if self._postponed.get(file.name) == file.version:
            return False
        self._postponed[file.name] = file.version
        self.growing.add(file.name)
        self.seen[file.name] = (file.version, self.seen[file.name][1] + delay_ms)
        return True

    def check_later(self, file: StableFile, at_ms: int) -> None:
        """Leave a file alone until this time, unless it changes."""
        self.seen[file.name] = (file.version, at_ms)

    def forget(self, name: str) -> None:
        """Stop tracking a file that was moved."""
        self.seen.pop(name, None)
        self.digests.pop(name, None)
        self.growing.discard(name)

    def _is_unchanged(self, name: str, version: FileVersion) -> bool:
        return name in self.seen and self.seen[name][0] == version

    def _with_cached_digest(self, file: StableFile) -> StableFile:
        cached = self.digests.get(file.name)
        return cached if cached is not None and cached.version == file.version else file


async def copy_to_temp_file(chunks: AsyncIterator[bytes]) -> BinaryIO:
    """Copy remote content to an anonymous, encrypted temporary file that lasts until closed.

    Raises `StorageFull` if the disk is full. Errors from `chunks` propagate.
    """
    copy = EncryptedCopy(await asyncio.to_thread(tempfile.TemporaryFile))
    try:
        async for chunk in chunks:
            await asyncio.to_thread(_add, copy, chunk)
        copy.seek(0)
    except BaseException:
        # Closing flushes the buffer, which may fail again.
        with contextlib.suppress(OSError):
            copy.close()
        raise
    return io.BufferedReader(copy)


def _add(copy: EncryptedCopy, chunk: bytes) -> None:
    try:
        copy.append(chunk)
    except OSError as error:
        directory = tempfile.gettempdir()
        raise StorageFull(f"cannot copy a watched file to {directory}: {error.strerror}") from None


async def digest_at(folder: WatchedFolder, name: str) -> str:
    """Return a file's digest, or "" if the file is missing, forbidden or too large to read.

    Raises `OSError` for other errors, which may be transient.
    """
    if await folder.stat(name) is None:
        return ""
    try:
        with await folder.open(name) as file:
            return await asyncio.to_thread(_digest, _chunks(file))
    except FileNotFoundError, PermissionError, FileTooLarge:
        return ""


def _chunks(file: BinaryIO, size: int = sys.maxsize) -> Iterator[bytes]:
    """Yield the first `size` bytes. Several of these iterators may read one file in turns."""
    offset = 0
    while offset < size:
        file.seek(offset)
        chunk = file.read(min(_CHUNK_BYTES, size - offset))
        if not chunk:
            return
        offset += len(chunk)
        yield chunk


def _digest(chunks: Iterator[bytes]) -> str:
    digest = hashlib.sha256()
    for chunk in chunks:
        digest.update(chunk)
    return digest.hexdigest()


def _size_and_mtime(file: BinaryIO) -> tuple[int, int]:
    status = os.fstat(file.fileno())
    return status.st_size, status.st_mtime_ns
