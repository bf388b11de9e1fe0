"""Decompress gzip, zlib, bzip2 and zip in bounded chunks, whatever the compression ratio.

Corrupt or truncated input raises `UnreadableInput`, even if that is only detected at the end.
"""

import bz2
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from io import BytesIO
from typing import Final

from molecule.formats.compression.zip_archives import zip_members
from molecule.formats.records import UnreadableInput

_GZIP: Final = 31
_OUT_BYTES: Final = 256 * 1024
_JOINED_BYTES_MAX: Final = 64 * 1024 * 1024


def join_chunks(chunks: Iterable[bytes], bytes_max: int | None = None) -> bytes:
    """Join all chunks, for formats that need random access.

    Raises `UnreadableInput` if the input exceeds the size limit.
    """
    content, bytes_max = BytesIO(), bytes_max or _JOINED_BYTES_MAX
    for chunk in chunks:
        content.write(chunk)
        if content.tell() > bytes_max:
            raise UnreadableInput(
                f"the file is larger than the limit of {bytes_max} bytes for this format"
            )
    return content.getvalue()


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


def _decompress_zlib(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress exactly one zlib stream."""
    inflate = zlib.decompressobj()
    try:
        for chunk in chunks:
            yield inflate.decompress(chunk, _OUT_BYTES)
            while inflate.unconsumed_tail and not inflate.eof:
                yield inflate.decompress(inflate.unconsumed_tail, _OUT_BYTES)
            if inflate.unused_data:
                break
    except zlib.error as error:
        raise UnreadableInput(f"invalid zlib data: {error}") from None
    if not inflate.eof or inflate.unused_data:
        raise UnreadableInput("the input is not exactly one complete stream")


def _decompress_bzip2(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Decompress one or more concatenated bzip2 streams."""
    inflate = bz2.BZ2Decompressor()
    in_stream = False
    streams = 0
    for chunk in chunks:
        rest = chunk.lstrip(b"\0") if streams and not in_stream else chunk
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
                rest = inflate.unused_data.lstrip(b"\0")
                inflate = bz2.BZ2Decompressor()
                in_stream = False
                streams += 1
    if in_stream:
        raise UnreadableInput("the bzip2 stream is truncated")
    if not streams:
        raise UnreadableInput("invalid bzip2 data: the input is empty")


def _decompress_zip(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Concatenate the files of an archive, to inspect or measure them. See also `zip_records`."""
    for _, content in zip_members(chunks):
        yield from content


_DECOMPRESSORS: Final[Mapping[str, Callable[[Iterable[bytes]], Iterator[bytes]]]] = {
    "gzip": decompress_gzip,
    "zlib": _decompress_zlib,
    "bzip2": _decompress_bzip2,
    "zip": _decompress_zip,
}
