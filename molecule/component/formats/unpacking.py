"""Decompress gzip, bzip2 and zip in bounded chunks, whatever the compression ratio.

Corrupt or truncated input raises `UnreadableInput`, even if that is only detected at the end.
"""

import bz2
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from molecule.component.formats.records import Unreadable

_GZIP: Final = 31
_DEFLATE: Final = -15
_OUT_BYTES: Final = 256 * 1024
_GATHERED_BYTES_MAX: Final = 64 * 1024 * 1024

_LOCAL: Final = struct.Struct("<5H3I2H")
"""The local file header of a zip member, after its signature."""
_MEMBER: Final = b"PK\3\4"
_FOLDER: Final = b"/"
_DIRECTORY: Final = b"PK\1\2"
_DESCRIPTOR: Final = b"PK\7\x08"
_IS_ENCRYPTED: Final = 1
_SIZES_FOLLOW: Final = 8
_STORED: Final = 0
_DEFLATED: Final = 8
_SIZE_ELSEWHERE: Final = 0xFFFFFFFF


def gathered(chunks: Iterable[bytes]) -> bytes:
    """Join all chunks, for formats that need random access.

    Raises `UnreadableInput` if the input exceeds the size limit.
    """
    content = bytearray()
    for chunk in chunks:
        content += chunk
        if len(content) > _GATHERED_BYTES_MAX:
            raise Unreadable(
                f"the file is larger than the limit of {_GATHERED_BYTES_MAX} bytes for this format"
            )
    return bytes(content)


def unpacked(chunks: Iterable[bytes], compression: str) -> Iterable[bytes]:
    """Return the decompressed chunks. Iterating over them may raise `UnreadableInput`."""
    unpack = _UNPACKING.get(compression)
    return unpack(chunks) if unpack else chunks


def unzipped(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress a gzip stream of one or more members, in bounded chunks."""
    inflate = zlib.decompressobj(_GZIP)
    seen = False
    members = 0
    for chunk in chunks:
        # Zero padding may follow a member and may span chunk boundaries.
        rest = chunk.lstrip(b"\0") if members and not seen else chunk
        while rest:
            seen = True
            try:
                piece = inflate.decompress(rest, _OUT_BYTES)
            except zlib.error as error:
                raise Unreadable(f"invalid gzip data: {error}") from None
            if piece:
                yield piece
            rest = inflate.unconsumed_tail
            if inflate.eof:
                rest = inflate.unused_data.lstrip(b"\0")
                inflate = zlib.decompressobj(_GZIP)
                seen = False
                members += 1
    if not seen and not members:
        raise Unreadable("invalid gzip data: the input is empty")
    if seen:
        rest = inflate.flush()
        if not inflate.eof:
            raise Unreadable("the gzip stream is truncated")
        yield rest


def _from_bzip2(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress one or more concatenated bzip2 streams."""
    inflate = bz2.BZ2Decompressor()
    seen = False
    streams = 0
    for chunk in chunks:
        rest = chunk
        while rest or (seen and not inflate.needs_input):
            seen = True
            try:
                piece = inflate.decompress(rest, _OUT_BYTES)
            except OSError as error:
                raise Unreadable(f"invalid bzip2 data: {error}") from None
            if piece:
                yield piece
            rest = b""
            if inflate.eof:
                rest = inflate.unused_data
                inflate = bz2.BZ2Decompressor()
                seen = False
                streams += 1
    if seen:
        raise Unreadable("the bzip2 stream is truncated")
    if not streams:
        raise Unreadable("invalid bzip2 data: the input is empty")


class _Ahead:
    """Reads a chosen number of bytes at a time from a stream of chunks."""

    def __init__(self, chunks: Iterable[bytes]) -> None:
        self._chunks = iter(chunks)
        self._waiting = b""

    def take(self, length: int) -> bytes:
        """Return exactly `length` bytes. Raises `UnreadableInput` if fewer remain."""
        while len(self._waiting) < length:
            chunk = next(self._chunks, None)
            if chunk is None:
                raise Unreadable("the zip archive is truncated")
            self._waiting += chunk
        taken, self._waiting = self._waiting[:length], self._waiting[length:]
        return taken

    def some(self, length: int) -> bytes:
        """Return between 1 and `length` bytes, depending on how many are buffered."""
        first = self.take(1)
        more, self._waiting = self._waiting[: length - 1], self._waiting[length - 1 :]
        return first + more

    def give_back(self, rest: bytes) -> None:
        """Push bytes back so that they are read next."""
        self._waiting = rest + self._waiting


def _from_zip(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress a zip archive that contains one file.

    The archive is streamed, so only the signature of its central directory is checked.
    """
    source = _Ahead(chunks)
    while True:
        if source.take(len(_MEMBER)) != _MEMBER:
            raise Unreadable("the input is not a zip archive, or the archive is empty")
        head = source.take(_LOCAL.size)
        _, flags, method, _, _, crc, size, _, name_length, more_length = _LOCAL.unpack(head)
        name = source.take(name_length)
        source.take(more_length)
        # Skip directory entries: they have no content, and the file follows them.
        if size or flags & _SIZES_FOLLOW or not name.endswith(_FOLDER):
            break
    if flags & _IS_ENCRYPTED:
        raise Unreadable("encrypted zip archives are not supported")
    found = 0
    if method == _DEFLATED:
        pieces = _inflated(source)
    elif method == _STORED and not flags & _SIZES_FOLLOW and size != _SIZE_ELSEWHERE:
        pieces = _stored(source, size)
    else:
        raise Unreadable(
            "the zip archive uses an unsupported compression method or variant (method "
            f"{method}); use deflate"
        )
    for piece in pieces:
        found = zlib.crc32(piece, found)
        yield piece
    after = source.take(4)
    if flags & _SIZES_FOLLOW:
        crc_bytes = source.take(4) if after == _DESCRIPTOR else after
        crc = int.from_bytes(crc_bytes, "little")
        # Two sizes follow, of four bytes each, or eight in a Zip64 archive.
        after = source.take(12)[8:]
        if after not in {_DIRECTORY, _MEMBER}:
            after = source.take(8)[4:]
    if found != crc:
        raise Unreadable("the zip archive is corrupt: the checksum does not match")
    if after != _DIRECTORY:
        raise Unreadable("the zip archive must contain exactly one file")


def _inflated(source: _Ahead) -> Iterator[bytes]:
    inflate = zlib.decompressobj(_DEFLATE)
    while not inflate.eof:
        rest = source.some(_OUT_BYTES)
        while rest and not inflate.eof:
            try:
                piece = inflate.decompress(rest, _OUT_BYTES)
            except zlib.error as error:
                raise Unreadable(f"the zip archive is corrupt: {error}") from None
            if piece:
                yield piece
            rest = inflate.unconsumed_tail
    source.give_back(inflate.unused_data)


def _stored(source: _Ahead, size: int) -> Iterator[bytes]:
    while size:
        piece = source.some(min(size, _OUT_BYTES))
        size -= len(piece)
        yield piece


_UNPACKING: Final[Mapping[str, Callable[[Iterable[bytes]], Iterator[bytes]]]] = {
    "gzip": unzipped,
    "bzip2": _from_bzip2,
    "zip": _from_zip,
}
