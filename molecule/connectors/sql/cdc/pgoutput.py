"""Parse the messages of PostgreSQL's `pgoutput` plugin, protocol version 1.

The module is pure. Column values stay in PostgreSQL's text form.
"""

import struct
from dataclasses import dataclass
from typing import Final

_UNIX_MS_OF_2000: Final = 946_684_800_000
_NULL, _UNCHANGED = b"nu"
_OPERATIONS: Final = {b"I": "insert", b"U": "update", b"D": "delete"}
_IGNORED: Final = (b"O", b"Y")
"""Origin and type messages."""

Texts = dict[int, str | None]
"""Column values by column index. Unchanged TOAST columns are absent."""


@dataclass(frozen=True, slots=True)
class Begin:
    """The start of a transaction, with the position and time of its commit record."""

    commit_lsn: int
    committed_at_ms: int
    transaction_id: int


@dataclass(frozen=True, slots=True)
class Commit:
    """The end of a transaction. Decoding from `end_lsn` continues with the next transaction."""

    end_lsn: int


@dataclass(frozen=True, slots=True)
class Column:
    """A published column. `is_identity` means that it is part of the replica identity."""

    name: str
    type_oid: int
    type_modifier: int
    is_identity: bool


@dataclass(frozen=True, slots=True)
class Relation:
    """The definition of a table at the time of the changes that follow."""

    oid: int
    name: str
    has_full_identity: bool
    columns: tuple[Column, ...]


@dataclass(frozen=True, slots=True)
class RowChange:
    """An insert, update or delete of one row, or the truncation of one table."""

    operation: str
    oid: int
    old: Texts | None = None
    new: Texts | None = None


Message = Begin | Commit | Relation | RowChange


def parse(data: bytes) -> list[Message]:
    """Return the content of one message. A truncation yields one change for each table."""
    kind = data[:1]
    if kind in _OPERATIONS:
        return [_row_change(_OPERATIONS[kind], data)]
    if kind == b"B":
        commit_lsn, microseconds, transaction_id = struct.unpack_from("!QqI", data, 1)
        return [Begin(commit_lsn, microseconds // 1000 + _UNIX_MS_OF_2000, transaction_id)]
    if kind == b"C":
        return [Commit(struct.unpack_from("!Q", data, 10)[0])]
    if kind == b"R":
        return [_relation(data)]
    if kind == b"T":
        (count,) = struct.unpack_from("!I", data, 1)
        return [RowChange("truncate", oid) for oid in struct.unpack_from(f"!{count}I", data, 6)]
    if kind in _IGNORED:
        return []
    raise ValueError(f"unknown pgoutput message type {kind!r}")


def _row_change(operation: str, data: bytes) -> RowChange:
    (oid,) = struct.unpack_from("!I", data, 1)
    old, new, offset = None, None, 5
    if data[offset] in b"KO":
        old, offset = _tuple(data, offset + 1)
    if operation != "delete":
        new, offset = _tuple(data, offset + 1)
    return RowChange(operation, oid, old, new)


def _tuple(data: bytes, offset: int) -> tuple[Texts, int]:
    (count,) = struct.unpack_from("!H", data, offset)
    offset += 2
    texts: Texts = {}
    for index in range(count):
        kind = data[offset]
        offset += 1
        if kind == _NULL:
            texts[index] = None
        elif kind != _UNCHANGED:
            start = offset + 4
            offset = start + int.from_bytes(data[offset:start], "big")
            texts[index] = data[start:offset].decode()
    return texts, offset


def _relation(data: bytes) -> Relation:
    (oid,) = struct.unpack_from("!I", data, 1)
    schema, offset = _string(data, 5)
    table, offset = _string(data, offset)
    identity, count = struct.unpack_from("!cH", data, offset)
    offset += 3
    columns = []
    for _ in range(count):
        is_identity = bool(data[offset] & 1)
        name, offset = _string(data, offset + 1)
        type_oid, modifier = struct.unpack_from("!Ii", data, offset)
        offset += 8
        columns.append(Column(name, type_oid, modifier, is_identity))
    return Relation(oid, f"{schema}.{table}", identity == b"f", tuple(columns))


def _string(data: bytes, offset: int) -> tuple[str, int]:
    end = data.index(0, offset)
    return data[offset:end].decode(), end + 1
