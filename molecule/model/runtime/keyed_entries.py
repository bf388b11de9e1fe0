"""The entries of the keyed store, and the interface through which their disk copy is read."""

import struct
from typing import Final, NamedTuple, Protocol, Self

TABLE: Final = "keyed"
"""The snapshot table of the entries. A row's key is the entry's full key in hexadecimal."""
_HEAD: Final = struct.Struct(">qH")

Expiry = tuple[int, bytes]
"""An expiry time and the full key of its entry."""


class Entry(NamedTuple):
    """The value of a key, with its expiry time and the execution that it belongs to, if any."""

    value: bytes
    expires_at_ms: int = 0
    owner: str = ""

    def encode(self) -> bytes:
        """Return the value of the entry's snapshot row."""
        owner = self.owner.encode()
        return _HEAD.pack(self.expires_at_ms, len(owner)) + owner + self.value

    @classmethod
    def decode(cls, row: bytes) -> Self:
        """Reverse `encode`."""
        expires_at_ms, length = _HEAD.unpack_from(row)
        end = _HEAD.size + length
        return cls(row[end:], expires_at_ms, row[_HEAD.size : end].decode())


class KeyedDisk(Protocol):
    """The entries as of some flush, by full key. Expired entries are included."""

    def read(self, key: bytes) -> Entry | None:
        """Return one entry."""
        ...

    def between(self, start: bytes, end: bytes, limit: int) -> list[tuple[bytes, Entry]]:
        """Return the first entries from `start` and before `end`, in key order."""
        ...

    def expiring(self, after: Expiry, before_ms: int, limit: int) -> list[Expiry]:
        """Return the first expiry times in a range, in order."""
        ...

    def owned_by(self, owner: str) -> list[bytes]:
        """Return the keys of an owner's entries."""
        ...
