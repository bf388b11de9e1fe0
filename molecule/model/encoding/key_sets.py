"""The format of a key set: fixed-size entries, divided into stored parts by their key.

An entry is a key and a value of 16 bytes each. Keys are digests, and the number of parts is a power
of two, so the first bits of a key are the index of its part.
"""

import hashlib
import struct
from collections.abc import Iterable, Iterator
from typing import Final

KEY_BYTES: Final = 16
ENTRY_BYTES: Final = 2 * KEY_BYTES
PARTS_MAX: Final = 1 << 16
_ENTRY: Final = struct.Struct("16s16s")

SETS: Final = "sets"
"""The answer to a claim whose key the worker must first look up in key sets."""
COMPLETED: Final = "completed"
RUNNING: Final = "running"
STOPPING: Final = "stopping"
"""The states of an execution that holds a claim. A stopping one will release it."""


def digest(content: bytes) -> bytes:
    """Return the key or value that stands for some content."""
    return hashlib.blake2b(content, digest_size=KEY_BYTES).digest()


def digests(contents: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the `digest` of each content."""
    empty = hashlib.blake2b(digest_size=KEY_BYTES)
    for content in contents:
        state = empty.copy()  # This is faster than creating one.
        state.update(content)
        yield state.digest()


def claim_key(environment: str, scope: str, key: str) -> bytes:
    """Return the digest of a `dedup` key."""
    return digest(f"{environment}\0{scope}\0{key}".encode())


def part_of(key: bytes, parts: int) -> int:
    """Return the index of the part that may hold a key."""
    return (key[0] << 8 | key[1]) * parts >> 16


def encode(entries: Iterable[tuple[bytes, bytes]]) -> bytes:
    """Return the content of a part."""
    return b"".join(map(b"".join, entries))


def decode(content: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Reverse `encode`."""
    return _ENTRY.iter_unpack(content)


def find(content: bytes, key: bytes) -> bytes | None:
    """Return the value of a key in a part."""
    at = content.find(key)
    while at > 0 and at % ENTRY_BYTES:
        at = content.find(key, at + 1)
    return None if at < 0 else content[at + KEY_BYTES : at + ENTRY_BYTES]
