"""Read and write the OpenPGP packets that hold keys (RFC 9580, sections 3 and 4).

Malformed input raises `ValueError`.
"""

from collections.abc import Iterator
from typing import Final

PUBLIC_KEY_SESSION: Final = 1
PASSPHRASE_SESSION: Final = 3
SECRET_KEY_TAGS: Final = (5, 7)
_NEW_FORMAT: Final = 0x40
_TWO_BYTE_LENGTHS: Final = range(192, 224)
_FOUR_BYTE_LENGTH: Final = 255
_INDETERMINATE_LENGTH: Final = 3


class Reader:
    """A position in the body of a packet."""

    def __init__(self, content: bytes) -> None:
        self._content = content
        self.offset = 0

    def take(self, count: int) -> bytes:
        """Return the next bytes."""
        self.offset += count
        if self.offset > len(self._content):
            raise ValueError("a packet is truncated")
        return self._content[self.offset - count : self.offset]

    def number(self, size: int = 1) -> int:
        """Return an unsigned integer of a fixed size."""
        return int.from_bytes(self.take(size))

    def counted(self) -> bytes:
        """Return a field that starts with its size."""
        return self.take(self.number())

    def mpi(self) -> bytes:
        """Return the digits of a multiprecision integer."""
        return self.take((self.number(2) + 7) // 8)

    def rest(self) -> bytes:
        """Return all remaining bytes."""
        return self.take(len(self._content) - self.offset)


def mpi(value: int) -> bytes:
    """Return a multiprecision integer."""
    return value.bit_length().to_bytes(2) + value.to_bytes((value.bit_length() + 7) // 8)


def checksum(content: bytes) -> bytes:
    """Return the two bytes that follow a session key or an unprotected secret key."""
    return (sum(content) % 65_536).to_bytes(2)


def packet(tag: int, body: bytes) -> bytes:
    """Return a packet with its header."""
    return bytes([0xC0 | tag, _FOUR_BYTE_LENGTH]) + len(body).to_bytes(4) + body


def split(content: bytes) -> Iterator[tuple[int, bytes, int]]:
    """Yield each packet's tag, body and end offset, up to the first one of unknown length."""
    reader = Reader(content)
    while reader.offset < len(content):
        first = reader.number()
        if first & _NEW_FORMAT:
            tag, length = first & 0x3F, reader.number()
            if length == _FOUR_BYTE_LENGTH:
                length = reader.number(4)
            elif length in _TWO_BYTE_LENGTHS:
                start = _TWO_BYTE_LENGTHS.start
                length = ((length - start) << 8) + reader.number() + start
            elif length >= _TWO_BYTE_LENGTHS.stop:
                return
        elif first & 3 == _INDETERMINATE_LENGTH:
            return
        else:
            tag, length = (first >> 2) & 0x0F, reader.number(1 << (first & 3))
        yield tag, reader.take(length), reader.offset
