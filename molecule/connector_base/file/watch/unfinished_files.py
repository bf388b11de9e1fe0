"""Recognize a file that its writer has not finished, although it has stopped changing.

An uncompressed text that ends in NUL bytes is preallocated, and waits until it is filled. A file
waits for `PATIENCE_MS` if it is empty or ends in a block of NUL bytes. So does one whose last line
has no end, if it has grown before or its size is a multiple of a block.
"""

import asyncio
import errno
import re
import zlib
from collections.abc import Iterable
from contextlib import suppress
from typing import Final, Protocol, runtime_checkable

from molecule.connector_base.file.connector import FileLocked
from molecule.connector_base.file.watch.folder_scanner import FolderScanner, OpenFile, StableFile
from molecule.formats import records
from molecule.formats.reading import read

PATIENCE_MS: Final = 30_000
"""How much longer than `stable_for` a file must be unchanged if it seems to be cut off."""
_BLOCK_BYTES: Final = 512
"""The buffers of programs and of SFTP clients are multiples of this size."""
_LINE_FORMATS: Final = frozenset({"csv", "json_lines", "fixed_width", "hl7"})
_MAY_BE_EMPTY: Final = frozenset({"text", "bytes"})
_UNPADDED_FORMATS: Final = frozenset({"csv", "json", "json_lines", "hl7", "mt940", "text"})
"""A file of any other format may rightly end in NUL bytes."""
_WIDE_MARKS: Final = (b"\xff\xfe", b"\xfe\xff", b"\0\0\xfe\xff")
_BINARY: Final = re.compile(rb"[\x00-\x08]")
_COLUMNS_MAX: Final = 4
_TEMPORARY: Final = re.compile(
    r"^~\$|\.(?:(?:file)?part|partial|(?:cr|op)?download|te?mp|uploading|_copying_)$", re.IGNORECASE
)


@runtime_checkable
class ShowsWriters(Protocol):
    """A `WatchedFolder` that can see which files are open, although it can still read them."""

    async def has_writer(self, name: str) -> bool:
        """Return True if a program is known to have the file open for writing."""
        ...


def is_temporary(name: str, pattern: str) -> bool:
    """Return whether a name marks a running upload or a lock, and `pattern` does not ask for it."""
    return any(mark.lower() not in pattern.lower() for mark in _TEMPORARY.findall(name))


async def has_writer(scanner: FolderScanner, file: StableFile, now_ms: int) -> bool:
    """Return whether a file is still open. Raises `FileLocked` once that has lasted for long."""
    folder = scanner.folder
    if not (isinstance(folder, ShowsWriters) and await folder.has_writer(file.name)):
        return False
    if now_ms - scanner.seen[file.name][1] > scanner.stable_ms + PATIENCE_MS:
        raise FileLocked(errno.EBUSY, "another program still has it open for writing")
    return True


async def must_wait(
    scanner: FolderScanner, content: OpenFile, options: records.ReadOptions, now_ms: int
) -> bool:
    """Return whether a file's content shows that its writer may continue.

    Raises `FileLocked` for a preallocated text file that has stayed unfilled for long.
    """
    file = content.source
    head, tail = await asyncio.to_thread(content.ends, _BLOCK_BYTES)
    is_unfilled = _is_unfilled(head, tail, options)
    grew = file.name in scanner.growing
    if not (is_unfilled or _seems_cut_off(content.size, tail, options, grew=grew)):
        return False
    if scanner.postpone(file, PATIENCE_MS):
        return True
    if is_unfilled:
        # Filling a file changes no size, and some servers show its time only to the minute.
        scanner.check_later(file, now_ms + PATIENCE_MS)
        raise FileLocked(errno.EBUSY, "it ends in NUL bytes, which its writer has not replaced yet")
    return False


def _is_unfilled(head: bytes, tail: bytes, options: records.ReadOptions) -> bool:
    """Return whether a text ends in NUL characters, which no finished one does."""
    if options.format not in _UNPADDED_FORMATS or options.compression != "none":
        return False
    if options.charset in ("utf-16", "utf-32") or head.startswith(_WIDE_MARKS):
        return tail.endswith(bytes(4))
    # A binary file of another format must fail with the reader's message.
    return tail.endswith(b"\0") and not _BINARY.search(head.rstrip(b"\0"))


def _seems_cut_off(size: int, tail: bytes, options: records.ReadOptions, *, grew: bool) -> bool:
    """Return whether a file is empty, or ends in zeros or where a writer may have paused.

    Many complete files lack the last line end, so that alone is no reason to wait.
    """
    if not size:
        return options.format not in _MAY_BE_EMPTY
    if tail == bytes(_BLOCK_BYTES):
        return True
    has_lines = (
        options.format in _LINE_FORMATS
        and options.compression == "none"
        and options.charset not in records.TRANSCODED_CHARSETS
    )
    return has_lines and (grew or not size % _BLOCK_BYTES) and not tail.endswith((b"\r", b"\n"))


def column_checksums(columns: Iterable[str]) -> list[int]:
    """Return the checksums by which `lacks_header` recognizes a header."""
    return [_checksum(name) for name in list(columns)[:_COLUMNS_MAX]]


def lacks_header(content: OpenFile, options: records.ReadOptions, earlier: list[int]) -> bool:
    """Return whether a file has none of the first columns of an earlier one. Blocks."""
    with suppress(records.UnreadableInput):
        next(read(content.chunks(), options), None)
        columns = options.report.columns
        return bool(columns) and set(earlier).isdisjoint(map(_checksum, columns))
    return False


def _checksum(name: str) -> int:
    return zlib.crc32(name.casefold().encode(errors="surrogatepass"))
