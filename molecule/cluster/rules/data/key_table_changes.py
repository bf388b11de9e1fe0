"""Validate, evaluate and apply changes to key tables.

`table_commands.py` checks who may make a change.

Invariant: each key and each value of a unique key belongs to at most one row, and row counts and
sizes stay within their limits.
"""

from collections.abc import Mapping
from sys import intern
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.key_table import KeyRow, KeyTable, TableName
from molecule.cluster.state.row_codec import join_row_key
from molecule.wire.v1 import commands_pb2 as wire

DONE: Final = "done"
CONFLICT: Final = "conflict"
"""Result when the row does not satisfy the condition of the change."""
TAKEN: Final = "taken"
"""Result when a value of a unique key belongs to another row."""
MISSING: Final = "missing"

_ACTIONS: Final = ("get", "put", "delete")
_CONDITIONS: Final = ("", "absent", "present", "equals")


def validate(
    state: ClusterState, name: TableName, change: wire.TableChange, *, may_read: bool
) -> Rejected | None:
    """Return a rejection if a key table change is malformed or exceeds a limit.

    The change's `if` condition is not evaluated against the row here.
    """
    if change.action not in _ACTIONS or (change.action == "get" and not may_read):
        return Rejected("invalid", {"field": "action"})
    for field, is_bad in (
        ("table", not name.table),
        ("key", not change.key),
        ("if", change.condition not in _CONDITIONS),
        ("value", change.action == "put" and not change.value),
    ):
        if is_bad:
            return Rejected("invalid", {"field": field})
    return _check_limits(state, name, change) if change.action == "put" else None


def _check_limits(
    state: ClusterState, name: TableName, change: wire.TableChange
) -> Rejected | None:
    bounds = state.bounds
    size_bytes = _new_row(state, change).size_bytes(change.key)
    if size_bytes > bounds.table_row_bytes_max:
        return Rejected("limit", {"limit": "table_row_bytes_max"})
    table = state.key_tables.get(name)
    existing = table.rows.get(change.key) if table is not None else None
    if existing is None and table is not None and len(table.rows) >= bounds.table_rows_max:
        return Rejected("limit", {"limit": "table_rows_max"})
    added_bytes = size_bytes - (existing.size_bytes(change.key) if existing is not None else 0)
    if state.tables_bytes.get(name.environment, 0) + added_bytes > bounds.tables_bytes_max:
        return Rejected("limit", {"limit": "tables_bytes_max"})
    return None


def lookup(state: ClusterState, name: TableName, change: wire.TableChange) -> KeyRow | None:
    """Return the row that a `get` requests, by primary or unique key."""
    table = state.key_tables.get(name)
    if table is None:
        return None
    key = table.unique_index.get((change.by, change.key)) if change.by else change.key
    return table.rows.get(key) if key is not None else None


def evaluate(state: ClusterState, name: TableName, change: wire.TableChange) -> tuple[str, str]:
    """Return the result a put or delete would have (`done`, `conflict`, `taken`) and a detail."""
    table = state.key_tables.get(name) or KeyTable()
    row = table.rows.get(change.key)
    holds: Mapping[str, bool] = {
        "": True,
        "absent": row is None,
        "present": row is not None,
        "equals": row is not None and row.value == change.expected,
    }
    if not holds[change.condition]:
        return CONFLICT, "there is a row" if row is not None else "there is no row"
    if change.action == "put":
        for pair in sorted(change.unique.items()):
            if table.unique_index.get(pair, change.key) != change.key:
                return TAKEN, f"{pair[0]} belongs to another row"
    return DONE, ""


def apply_change(
    state: ClusterState, name: TableName, change: wire.TableChange, changes: Changes
) -> None:
    """Apply a put or delete for which `evaluate` returned `done`."""
    changes.dirty.mark("key_tables", join_row_key((*name, change.key)))
    table = state.key_tables.get(name)
    if table is not None:
        _remove_row(state, name, table, change.key)
    if change.action == "put":
        put(state, name, change.key, _new_row(state, change))
    elif table is not None and not table.rows:
        del state.key_tables[name]


def put(state: ClusterState, name: TableName, key: str, row: KeyRow) -> None:
    """Insert a row under an unused key and update the indexes."""
    table = state.key_tables.setdefault(name, KeyTable())
    table.rows[key] = row
    table.unique_index.update(dict.fromkeys(row.unique, key))
    count = state.tables_bytes.get(name.environment, 0)
    state.tables_bytes[name.environment] = count + row.size_bytes(key)


def lookup_facts(row: KeyRow | None) -> Mapping[str, str]:
    """Return the result fields of a key table `get`: the result code and the row's value."""
    if row is None:
        return {"answer": MISSING}
    return {"answer": DONE, "value": row.value} | ({"tags": row.tags} if row.tags else {})


def _remove_row(state: ClusterState, name: TableName, table: KeyTable, key: str) -> None:
    row = table.rows.pop(key, None)
    if row is None:
        return
    for pair in row.unique:
        del table.unique_index[pair]
    state.tables_bytes[name.environment] -= row.size_bytes(key)
    if not state.tables_bytes[name.environment]:
        del state.tables_bytes[name.environment]


def _new_row(state: ClusterState, change: wire.TableChange) -> KeyRow:
    return KeyRow(
        change.value, tuple(sorted(change.unique.items())), state.time_ms, intern(change.tags)
    )
