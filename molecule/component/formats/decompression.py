"""Decompress gzip, bzip2 and zip in bounded chunks, whatever the compression ratio.

Corrupt or truncated input raises `UnreadableInput`, even if that is only detected at the end.
"""

import bz2
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from molecule.component.formats.records import UnreadableInput

_GZIP: Final = 31
_DEFLATE: Final = -15
_OUT_BYTES: Final = 256 * 1024
_JOINED_BYTES_MAX: Final = 64 * 1024 * 1024

_LOCAL_HEADER: Final = struct.Struct("<5H3I2H")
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


def join_chunks(chunks: Iterable[bytes]) -> bytes:
    """Join all chunks, for formats that need random access.

    Raises `UnreadableInput` if the input exceeds the size limit.
    """
    content = bytearray()
    for chunk in chunks:
        content += chunk
        if len(content) > _JOINED_BYTES_MAX:
            raise UnreadableInput(
                f"the file is larger than the limit of {_JOINED_BYTES_MAX} bytes for this format"
            )
    return bytes(content)


def decompress(chunks: Iterable[bytes], compression: str) -> Iterable[bytes]:
    """Return the decompressed chunks. Iterating over them may raise `UnreadableInput`."""
    unpack = _DECOMPRESSORS.get(compression)
    return unpack(chunks) if unpack else chunks


def decompress_gzip(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress a gzip stream of one or more members, in bounded chunks."""
    inflate = zlib.decompressobj(_GZIP)
    in_stream = False
    members = 0
    for chunk in chunks:
        # Zero padding may follow a member and may span chunk boundaries.
        rest = chunk.lstrip(b"\0") if members and not in_stream else chunk
        while rest:
            in_stream = True
            try:
                piece = inflate.decompress(rest, _OUT_BYTES)
            except zlib.error as error:
                raise UnreadableInput(f"invalid gzip data: {error}") from None
            if piece:
                yield piece
            rest = inflate.unconsumed_tail
            if inflate.eof:
                rest = inflate.unused_data.lstrip(b"\0")
                inflate = zlib.decompressobj(_GZIP)
                in_stream = False
                members += 1
    if not in_stream and not members:
        raise UnreadableInput("invalid gzip data: the input is empty")
    if in_stream:
        rest = inflate.flush()
        if not inflate.eof:
            raise UnreadableInput("the gzip stream is truncated")
        yield rest


def _decompress_bzip2(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress one or more concatenated bzip2 streams."""
    inflate = bz2.BZ2Decompressor()
    in_stream = False
    streams = 0
    for chunk in chunks:
        rest = chunk
        while rest or (in_stream and not inflate.needs_input):
            in_stream = True
            try:
                piece = inflate.decompress(rest, _OUT_BYTES)
            except OSError as error:
                raise UnreadableInput(f"invalid bzip2 data: {error}") from None
            if piece:
                yield piece
            rest = b""
            if inflate.eof:
                rest = inflate.unused_data
                inflate = bz2.BZ2Decompressor()
                in_stream = False
                streams += 1
    if in_stream:
        raise UnreadableInput("the bzip2 stream is truncated")
    if not streams:
        raise UnreadableInput("invalid bzip2 data: the input is empty")


class _ChunkReader:
    """Reads a chosen number of bytes at a time from a stream of chunks."""

    def __init__(self, chunks: Iterable[bytes]) -> None:
        self._chunks = iter(chunks)
        self._buffer = b""

    def take(self, length: int) -> bytes:
        """Return exactly `length` bytes. Raises `UnreadableInput` if fewer remain."""
        while len(self._buffer) < length:
            chunk = next(self._chunks, None)
            if chunk is None:
                raise UnreadableInput("the zip archive is truncated")
            self._buffer += chunk
        taken, self._buffer = self._buffer[:length], self._buffer[length:]
        return taken

    def take_up_to(self, length: int) -> bytes:
        """Return between 1 and `length` bytes, depending on how many are buffered."""
        first = self.take(1)
        more, self._buffer = self._buffer[: length - 1], self._buffer[length - 1 :]
        return first + more

    def push_back(self, rest: bytes) -> None:
        """Push bytes back so that they are read next."""
        self._buffer = rest + self._buffer


def _decompress_zip(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress a zip archive that contains one file.

    The archive is streamed, so only the signature of its central directory is checked.
    """
    source = _ChunkReader(chunks)
    while True:
        if source.take(len(_MEMBER)) != _MEMBER:
            raise UnreadableInput("the input is not a zip archive, or the archive is empty")
        head = source.take(_LOCAL_HEADER.size)
        _, flags, method, _, _, crc, size, _, name_length, extra_length = _LOCAL_HEADER.unpack(head)
        name = source.take(name_length)
        source.take(extra_length)
        # Skip directory entries: they have no content, and the file follows them.
        if size or flags & _SIZES_FOLLOW or not name.endswith(_FOLDER):
            break
    if flags & _IS_ENCRYPTED:
        raise UnreadableInput("encrypted zip archives are not supported")
    actual_crc = 0
    if method == _DEFLATED:
        pieces = _read_deflated(source)
    elif method == _STORED and not flags & _SIZES_FOLLOW and size != _SIZE_ELSEWHERE:
        pieces = _read_stored(source, size)
    else:
        raise UnreadableInput(
            "the zip archive uses an unsupported compression method or variant (method "
            f"{method}); use deflate"
        )
    for piece in pieces:
        actual_crc = zlib.crc32(piece, actual_crc)
        yield piece
    after = source.take(4)
    if flags & _SIZES_FOLLOW:
        crc_bytes = source.take(4) if after == _DESCRIPTOR else after
        crc = int.from_bytes(crc_bytes, "little")
        # Two sizes follow, of four bytes each, or eight in a Zip64 archive.
        after = source.take(12)[8:]
        if after not in {_DIRECTORY, _MEMBER}:
            after = source.take(8)[4:]
    if actual_crc != crc:
        raise UnreadableInput("the zip archive is corrupt: the checksum does not match")
    if after != _DIRECTORY:
        raise UnreadableInput("the zip archive must contain exactly one file")


def _read_deflated(source: _ChunkReader) -> Iterator[bytes]:
    inflate = zlib.decompressobj(_DEFLATE)
    while not inflate.eof:
        rest = source.take_up_to(_OUT_BYTES)
        while rest and not inflate.eof:
            try:
                piece = inflate.decompress(rest, _OUT_BYTES)
            except zlib.error as error:
                raise UnreadableInput(f"the zip archive is corrupt: {error}") from None
            if piece:
                yield piece
            rest = inflate.unconsumed_tail
    source.push_back(inflate.unused_data)


def _read_stored(source: _ChunkReader, size: int) -> Iterator[bytes]:
    while size:
        piece = source.take_up_to(min(size, _OUT_BYTES))
        size -= len(piece)
        yield piece


_DECOMPRESSORS: Final[Mapping[str, Callable[[Iterable[bytes]], Iterator[bytes]]]] = {
    "gzip": decompress_gzip,
    "bzip2": _decompress_bzip2,
    "zip": _decompress_zip,
}
