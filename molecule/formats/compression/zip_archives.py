"""Read the members of a zip archive as a stream, in bounded chunks.

Members are read in the order in which they are stored. The central directory is at the end of an
archive, so only its signature is checked.
"""

import fnmatch
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.formats.records import (
    ReadOptions,
    ReadReport,
    ReadResult,
    UnreadableInput,
)
from molecule.model.errors import InvalidConfig

MEMBERS: Final = Field.text(
    "Name pattern of the files to read from a zip archive, such as `*.csv`. Default: all files.",
    required=False,
)
_DEFLATE: Final = -15
_OUT_BYTES: Final = 256 * 1024
_LOCAL_HEADER: Final = struct.Struct("<5H3I2H")
"""The local file header of a member, after its signature."""
_MEMBER: Final = b"PK\3\4"
_DIRECTORY: Final = b"PK\1\2"
_DESCRIPTOR: Final = b"PK\7\x08"
_DESCRIPTOR_START: Final = struct.Struct("<4s2I")
"""The signature, checksum and low 32 bits of the size in a data descriptor."""
_IS_ENCRYPTED: Final = 1
_SIZES_FOLLOW: Final = 8
_STORED: Final = 0
_DEFLATED: Final = 8
_ZIP64_SIZE: Final = 0xFFFFFFFF
_ZIP64_FIELD: Final = 1
_METADATA_FILES: Final = frozenset({".ds_store", "thumbs.db", "desktop.ini"})
_NAMES_SHOWN: Final = 10


class _UnreadableArchive(UnreadableInput):
    """The archive itself cannot be read further, as opposed to the content of one member."""


def members_pattern(config: Config, compression_field: str = "compression") -> str:
    """Return the value of the `members` field, or "" if it is unset. Raises `InvalidConfig`."""
    pattern = config.optional_text("members") or ""
    if pattern and config.text(compression_field) != "zip":
        raise InvalidConfig(f"members: requires `{compression_field}: zip`")
    return pattern


def is_data_file(name: str) -> bool:
    """Return False for a folder, and for the metadata that macOS and Windows add to archives."""
    *folders, file = name.replace("\\", "/").split("/")
    is_metadata = "__MACOSX" in folders or file.startswith("._") or file.lower() in _METADATA_FILES
    return bool(file) and not is_metadata


def is_selected(name: str, pattern: str) -> bool:
    """Return whether a member matches `pattern`. A pattern without `/` ignores folders."""
    path = name.replace("\\", "/")
    return not pattern or fnmatch.fnmatchcase(
        path if "/" in pattern else path.rpartition("/")[2], pattern
    )


def describe_no_match(names: list[str], pattern: str) -> str:
    """Explain why an archive with the data files `names` has nothing to read."""
    if not names:
        return "the zip archive contains no files"
    shown = ", ".join(names[:_NAMES_SHOWN]) + (", ..." if len(names) > _NAMES_SHOWN else "")
    return f"no file in the zip archive matches `members: {pattern}`; it contains {shown}"


def zip_records(
    chunks: Iterable[bytes],
    options: ReadOptions,
    read: Callable[[Iterable[bytes], ReadOptions], Iterator[ReadResult]],
) -> Iterator[ReadResult]:
    """Read each selected member as a file of its own, numbering the records consecutively.

    If a member is unreadable, `UnreadableInput` is raised after the remaining members.
    """
    number, members, first_error = 0, 0, ""
    for name, content in zip_members(chunks, options.members):
        members += 1
        report, first = ReadReport(), number
        try:
            member = replace(options, compression="none", report=report, reopen=None)
            for record in read(content, member):
                number = first + record.number + 1
                yield replace(record, number=number - 1, member=name)
        except _UnreadableArchive:
            raise
        except UnreadableInput as error:
            first_error = first_error or f"{name}: {error}"
        _merge_report(options.report, report, name)
    if first_error:
        hint = "; to skip files of the archive, set `members`" if members > 1 else ""
        raise UnreadableInput(first_error + hint)


def _merge_report(whole: ReadReport, part: ReadReport, name: str) -> None:
    for settings, added in ((whole.detected, part.detected), (whole.layout, part.layout)):
        for key, value in added.items():
            settings.setdefault(key, value)
    for warning in part.warnings:
        whole.warn(f"{name}: {warning}")


def zip_members(
    chunks: Iterable[bytes], pattern: str = ""
) -> Iterator[tuple[str, Iterator[bytes]]]:
    """Yield the name and content of each data file that matches `pattern`.

    A content is valid until the next member is requested. Raises `UnreadableInput`.
    """
    source = _ChunkReader(chunks)
    if source.peek(len(_MEMBER)) != _MEMBER:
        raise _UnreadableArchive("the input is not a zip archive, or the archive is empty")
    skipped: list[str] = []
    has_match = False
    while (signature := source.take(len(_MEMBER))) == _MEMBER:
        header = _read_header(source)
        if is_data_file(header.name) and is_selected(header.name, pattern):
            has_match = True
            content = _read_content(source, header)
            yield header.name, content
        else:
            if is_data_file(header.name) and len(skipped) <= _NAMES_SHOWN:
                skipped.append(header.name)
            has_size = not header.flags & _SIZES_FOLLOW
            content = (
                _read_stored(source, header.size) if has_size else _read_content(source, header)
            )
        for _ in content:
            pass
    if signature != _DIRECTORY:
        raise _UnreadableArchive(f"the zip archive is corrupt after {header.name}")
    if not has_match:
        raise _UnreadableArchive(describe_no_match(skipped, pattern))


class _ChunkReader:
    """Reads a chosen number of bytes at a time from a stream of chunks."""

    def __init__(self, chunks: Iterable[bytes]) -> None:
        self._chunks = iter(chunks)
        self._buffer = bytearray()

    def peek(self, length: int, at_least: int | None = None) -> bytes:
        """Return up to `length` bytes without consuming them.

        Raises `UnreadableInput` if fewer than `at_least` remain, which defaults to `length`.
        """
        while len(self._buffer) < (length if at_least is None else at_least):
            chunk = next(self._chunks, None)
            if chunk is None:
                raise _UnreadableArchive("the zip archive is truncated")
            self._buffer += chunk
        return bytes(self._buffer[:length])

    def take(self, length: int, at_least: int | None = None) -> bytes:
        """Consume and return the bytes that `peek` returns."""
        taken = self.peek(length, at_least)
        del self._buffer[: len(taken)]
        return taken


@dataclass(frozen=True, slots=True)
class _Header:
    name: str
    flags: int
    method: int
    crc: int
    size: int
    """The compressed size."""


def _read_header(source: _ChunkReader) -> _Header:
    fields = _LOCAL_HEADER.unpack(source.take(_LOCAL_HEADER.size))
    _, flags, method, _, _, crc, size, _, name_length, extra_length = fields
    raw_name, extra = source.take(name_length), source.take(extra_length)
    while size == _ZIP64_SIZE and extra:
        kind, length = (int.from_bytes(extra[at : at + 2], "little") for at in (0, 2))
        if kind == _ZIP64_FIELD:
            size = int.from_bytes(extra[12:20], "little")
        extra = extra[4 + length :]
    return _Header(decode_name(raw_name), flags, method, crc, size)


def decode_name(raw: bytes) -> str:
    """Decode a member's name. macOS writes UTF-8 without setting the flag that declares it."""
    try:
        return raw.decode()
    except UnicodeDecodeError:
        return raw.decode("cp437")


def _read_content(source: _ChunkReader, header: _Header) -> Iterator[bytes]:
    """Yield a member's decompressed content, and verify its checksum."""
    if header.flags & _IS_ENCRYPTED:
        raise _UnreadableArchive(f"{header.name}: encrypted zip archives are not supported")
    has_descriptor = header.flags & _SIZES_FOLLOW
    if header.method == _DEFLATED:
        pieces = _read_deflated(source, header.name)
    elif header.method == _STORED:
        pieces = (
            _read_until_descriptor(source) if has_descriptor else _read_stored(source, header.size)
        )
    else:
        raise _UnreadableArchive(
            f"{header.name}: the zip archive uses an unsupported compression method or variant "
            f"(method {header.method}); use deflate"
        )
    actual_crc = 0
    for piece in pieces:
        actual_crc = zlib.crc32(piece, actual_crc)
        yield piece
    if actual_crc != (_read_descriptor(source) if has_descriptor else header.crc):
        raise _UnreadableArchive(
            f"{header.name}: the zip archive is corrupt: the checksum does not match"
        )


def _read_descriptor(source: _ChunkReader) -> int:
    """Consume the data descriptor after a member's content, and return its checksum."""
    crc = source.take(4)
    if crc == _DESCRIPTOR:
        crc = source.take(4)
    # Two sizes follow, of four bytes each, or eight in a Zip64 archive.
    source.take(8)
    if source.peek(4) not in {_DIRECTORY, _MEMBER}:
        source.take(8)
    return int.from_bytes(crc, "little")


def _read_deflated(source: _ChunkReader, name: str) -> Iterator[bytes]:
    inflate = zlib.decompressobj(_DEFLATE)
    while not inflate.eof:
        packed = source.peek(_OUT_BYTES // 16, 1)
        try:
            piece = inflate.decompress(packed, _OUT_BYTES)
        except zlib.error as error:
            raise _UnreadableArchive(f"{name}: the zip archive is corrupt: {error}") from None
        source.take(len(packed) - len(inflate.unused_data or inflate.unconsumed_tail))
        if piece:
            yield piece


def _read_stored(source: _ChunkReader, size: int) -> Iterator[bytes]:
    while size:
        piece = source.take(min(size, _OUT_BYTES), 1)
        size -= len(piece)
        yield piece


def _read_until_descriptor(source: _ChunkReader) -> Iterator[bytes]:
    """Yield stored content of unknown size. It ends at a descriptor with its checksum and size."""
    crc = size = 0
    length = _DESCRIPTOR_START.size
    while source.peek(length) != _DESCRIPTOR_START.pack(_DESCRIPTOR, crc, size & _ZIP64_SIZE):
        ahead = source.peek(_OUT_BYTES // 16, length)
        end = ahead.find(_DESCRIPTOR, 1)
        piece = source.take(end if end > 0 else len(ahead) - len(_DESCRIPTOR))
        crc, size = zlib.crc32(piece, crc), size + len(piece)
        yield piece
