"""Compress and decompress the blocks of an Avro file, within a size limit."""

import bz2
import lzma
import zlib
from collections.abc import Callable
from typing import Any, Final, NamedTuple

import cramjam

from molecule.formats.codecs.errors import Undecodable

BLOCK_BYTES_MAX: Final = 128 * 1024 * 1024
_TOO_LARGE: Final = f"it is truncated, or expands to more than {BLOCK_BYTES_MAX} bytes"
_RAW_DEFLATE: Final = -15


class Compression(NamedTuple):
    """The two functions of a codec."""

    compress: Callable[[bytes], Any]
    expand: Callable[[bytes], bytes]

    def decompress(self, block: bytes) -> bytes:
        """Return the content of a block. Raises `Undecodable`."""
        try:
            return self.expand(block)
        except (
            Undecodable,
            OSError,
            zlib.error,
            lzma.LZMAError,
            cramjam.DecompressionError,
        ) as error:
            raise Undecodable(f"the block cannot be decompressed: {error}") from None


def _expand(decompressor: Any, block: bytes) -> bytes:
    content: bytes = decompressor.decompress(block, BLOCK_BYTES_MAX)
    if not decompressor.eof:
        raise Undecodable(_TOO_LARGE)
    return content


def _expand_snappy(block: bytes) -> bytes:
    if cramjam.snappy.decompress_raw_len(block[:-4]) > BLOCK_BYTES_MAX:
        raise Undecodable(_TOO_LARGE)
    content = bytes(cramjam.snappy.decompress_raw(block[:-4]))
    if zlib.crc32(content).to_bytes(4) != block[-4:]:
        raise Undecodable("its checksum is wrong")
    return content


def _expand_zstandard(block: bytes) -> bytes:
    # A frame need not state its size, and only a fixed buffer limits the library's output.
    size = min(max(len(block) * 16, 2**18), BLOCK_BYTES_MAX)
    while True:
        content = bytearray(size)
        try:
            return bytes(content[: cramjam.zstd.decompress_into(block, content)])
        except cramjam.DecompressionError:
            if size == BLOCK_BYTES_MAX:
                raise
        size = min(size * 8, BLOCK_BYTES_MAX)


COMPRESSIONS: Final = {
    "null": Compression(bytes, bytes),
    "deflate": Compression(
        lambda content: zlib.compress(content, wbits=_RAW_DEFLATE),
        lambda block: _expand(zlib.decompressobj(_RAW_DEFLATE), block),
    ),
    "snappy": Compression(
        lambda content: (
            bytes(cramjam.snappy.compress_raw(content)) + zlib.crc32(content).to_bytes(4)
        ),
        _expand_snappy,
    ),
    "zstandard": Compression(cramjam.zstd.compress, _expand_zstandard),
    "bzip2": Compression(bz2.compress, lambda block: _expand(bz2.BZ2Decompressor(), block)),
    "xz": Compression(
        lzma.compress,
        lambda block: _expand(lzma.LZMADecompressor(memlimit=BLOCK_BYTES_MAX), block),
    ),
}
