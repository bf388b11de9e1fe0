"""Keep the rows of a key table that exceed its share of memory in the keyed store.

Rows and unique keys are stored under digests, so the rows of a table have no meaningful order.
"""

from typing import Final

from molecule.cluster.state import row_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import DirtyMarks
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.key_table import KeyRow, KeyTable, TableName
from molecule.wire.v1 import state_pb2

_ROWS: Final = "row"
_UNIQUE: Final = "unique"
_TABLE_BYTES: Final = 10


def find(state: ClusterState, name: TableName, key_digest: bytes) -> tuple[str, KeyRow] | None:
    """Return the key that has this fingerprint, and its row."""
    value = state.keyed.get(_ROWS, _row_key(state, name, key_digest))
    return None if value is None else _decode(value)


def key_with(state: ClusterState, name: TableName, unique: tuple[str, str]) -> str | None:
    """Return the key of the row that has this name and value of a unique key."""
    key = state.keyed.get(_UNIQUE, _unique_key(state, name, unique))
    return None if key is None else key.decode()


def page(
    state: ClusterState, name: TableName, *, after: str, limit: int
) -> list[tuple[str, KeyRow]]:
    """Return the rows that follow the key `after`, which need not exist, or else the first rows."""
    start = _row_key(state, name, fingerprint(after)) if after else None
    entries = state.keyed.scan(_ROWS, prefix=_prefix(state, name), after=start, limit=limit)
    return [_decode(entry.value) for _, entry in entries]


def put(state: ClusterState, name: TableName, key: str, row: KeyRow, dirty: DirtyMarks) -> None:
    """Insert a row under an unused key."""
    value = row_codec.encode_table_row(TableName("", ""), key, row)
    state.keyed.put(_ROWS, _row_key(state, name, fingerprint(key)), value)
    for pair in row.unique:
        state.keyed.put(_UNIQUE, _unique_key(state, name, pair), key.encode())
    dirty.mark("stored_tables", row_codec.join_row_key(name))
    _count(state, name, key, row, 1)


def remove(state: ClusterState, name: TableName, key: str, dirty: DirtyMarks) -> bool:
    """Remove a row, and return whether it was stored."""
    stored = find(state, name, fingerprint(key))
    if stored is None:
        return False
    state.keyed.delete(_ROWS, _row_key(state, name, fingerprint(key)))
    for pair in stored[1].unique:
        state.keyed.delete(_UNIQUE, _unique_key(state, name, pair))
    dirty.mark("stored_tables", row_codec.join_row_key(name))
    _count(state, name, key, stored[1], -1)
    return True


def _count(state: ClusterState, name: TableName, key: str, row: KeyRow, sign: int) -> None:
    table, size_bytes = state.key_tables.setdefault(name, KeyTable()), sign * row.size_bytes(key)
    table.stored_rows += sign
    table.stored_bytes += size_bytes
    _add(state.stored_tables_bytes, name.environment, size_bytes)
    for unique, _ in row.unique:
        _add(table.stored_unique, unique, sign)


def _add(counts: dict[str, int], name: str, amount: int) -> None:
    if count := counts.pop(name, 0) + amount:
        counts[name] = count


def _decode(value: bytes) -> tuple[str, KeyRow]:
    row = state_pb2.TableRow.FromString(value)
    return row.key, row_codec.decode_table_row(row)


def _prefix(state: ClusterState, name: TableName) -> bytes:
    return state.keyed.digest(row_codec.join_row_key(name).encode())[:_TABLE_BYTES]


def _row_key(state: ClusterState, name: TableName, key_digest: bytes) -> bytes:
    return _prefix(state, name) + state.keyed.digest(key_digest)


def _unique_key(state: ClusterState, name: TableName, unique: tuple[str, str]) -> bytes:
    return state.keyed.digest(row_codec.join_row_key((*name, *unique)).encode())
