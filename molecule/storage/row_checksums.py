"""Per-row checksums that detect bit flips on disk. All functions are pure.

SQLite checks the structure of its pages, but not the values in them. Without a checksum, a changed
value would be loaded and this voter's state would diverge from the others.
"""

from collections.abc import Sequence
from typing import Any, Final
from zlib import crc32

CHECKSUMMED_TABLES: Final = frozenset({"snapshot", "payloads", "timeline", "dead_letters", "keyed"})
"""The tables whose last column is the checksum of the other columns.

`history` is not listed, because its checksum also covers the related rows in `history_track`.
"""


def checksum(values: Sequence[str | bytes | int | None]) -> int:
    """Return the checksum of a row's column values, in order."""
    # This detects accidents, not tampering: anyone who can write the file can write the checksum.
    return crc32(b"\0".join(v if isinstance(v, bytes) else repr(v).encode() for v in values))


def snapshot_checksum(table: str, key: bytes, value: bytes) -> int:
    """Return the `checksum` of a snapshot row. Knowing the column types makes this faster."""
    return crc32(b"\0".join((repr(table).encode(), key, value)))


def body_checksum(row: tuple[Any, ...]) -> int:
    """Return the `checksum` of a row in which the last column, and no other, holds bytes."""
    return crc32(row[-1], crc32(("%r\0" * (len(row) - 1) % row[:-1]).encode()))


def payload_checksum(row: tuple[str, str, bytes | None, str | None, int]) -> int:
    """Return the `checksum` of a payload row."""
    execution, slot, inline, digest, size_bytes = row
    if inline is None or digest is not None:
        return checksum(row)
    return crc32(b"%b%b\0None\0%d" % (f"{execution!r}\0{slot!r}\0".encode(), inline, size_bytes))


def is_intact(row: Sequence[Any]) -> bool:
    """Return whether a row matches the checksum in its last column.

    A row with a None checksum predates checksums in its table, and is accepted.
    """
    return row[-1] is None or bool(checksum(row[:-1]) == row[-1])


def with_track(row: Sequence[Any], track: Sequence[Sequence[str]]) -> tuple[Any, ...]:
    """Return a history row followed by its business keys (`track`), as input to its checksum."""
    return (*row, *(part for pair in track for part in pair))
