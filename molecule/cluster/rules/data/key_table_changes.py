"""Validate, evaluate and apply changes to key tables.

`table_commands.py` checks who may make a change.

Invariant: each key and each value of a unique key belongs to at most one row, and the rows in
memory stay within their limits.
"""

from collections.abc import Iterator, Mapping
from sys import intern
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import stored_rows
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.key_table import KeyRow, KeyTable, TableName
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.codec import shared_values
from molecule.wire.v1 import commands_pb2 as wire

DONE: Final = "done"
CONFLICT: Final = "conflict"
"""Result when the row does not satisfy the condition of the change."""
TAKEN: Final = "taken"
"""Result when a value of a unique key belongs to another row."""
MISSING: Final = "missing"

_PAGE_ROWS: Final = 250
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
    limit = _memory_limit(state, name, change.key, size_bytes)
    if limit and state.rules_version >= replay_table.KEYED_STORE:
        is_allowed = state.keyed.has_room(1 + len(change.unique)) or find(state, name, change.key)
        limit = "" if is_allowed else "stored_keys_max"
    return Rejected("limit", {"limit": limit}) if limit else None


def _memory_limit(state: ClusterState, name: TableName, key: str, size_bytes: int) -> str:
    """Return the name of the limit that keeps a row out of memory, or an empty string."""
    bounds, table = state.bounds, state.key_tables.get(name)
    existing = table.rows.get(key) if table is not None else None
    if existing is None and table is not None and len(table.rows) >= bounds.table_rows_max:
        return "table_rows_max"
    added_bytes = size_bytes - (existing.size_bytes(key) if existing is not None else 0)
    is_full = state.tables_bytes.get(name.environment, 0) + added_bytes > bounds.tables_bytes_max
    return "tables_bytes_max" if is_full else ""


def find(state: ClusterState, name: TableName, key: str | None) -> KeyRow | None:
    """Return the row with this key, from memory or from the keyed store."""
    table = state.key_tables.get(name)
    if table is None or key is None:
        return None
    row = table.rows.get(key)
    if row is not None or not table.stored_rows:
        return row
    stored = stored_rows.find(state, name, fingerprint(key))
    return stored[1] if stored else None


def key_with(state: ClusterState, name: TableName, unique: tuple[str, str]) -> str | None:
    """Return the key of the row that has this name and value of a unique key."""
    table = state.key_tables.get(name)
    if table is None:
        return None
    key = table.unique_index.get(unique)
    if key is None and unique[0] in table.stored_unique:
        return stored_rows.key_with(state, name, unique)
    return key


def pages(state: ClusterState, name: TableName) -> Iterator[list[tuple[str, KeyRow]]]:
    """Yield all keys and rows of a table in short lists. The state may change between them."""
    rows = list(state.key_tables.get(name, KeyTable()).rows.items())
    for start in range(0, len(rows), _PAGE_ROWS):
        yield rows[start : start + _PAGE_ROWS]
    after = ""
    while page := stored_rows.page(state, name, after=after, limit=_PAGE_ROWS):
        yield page
        after = page[-1][0]


def lookup(state: ClusterState, name: TableName, change: wire.TableChange) -> KeyRow | None:
    """Return the row that a `get` requests, by primary or unique key."""
    key = key_with(state, name, (change.by, change.key)) if change.by else change.key
    return find(state, name, key)


def evaluate(state: ClusterState, name: TableName, change: wire.TableChange) -> tuple[str, str]:
    """Return the result a put or delete would have (`done`, `conflict`, `taken`) and a detail."""
    row = find(state, name, change.key)
    holds: Mapping[str, bool] = {
        "": True,
        "absent": row is None,
        "present": row is not None,
        "equals": row is not None and _has_expected_value(state, row, change),
    }
    if not holds[change.condition]:
        return CONFLICT, "there is a row" if row is not None else "there is no row"
    if change.action == "put":
        for pair in sorted(change.unique.items()):
            if key_with(state, name, pair) not in (None, change.key):
                return TAKEN, f"{pair[0]} belongs to another row"
    return DONE, ""


def _has_expected_value(state: ClusterState, row: KeyRow, change: wire.TableChange) -> bool:
    if row.value == change.expected:
        return True
    return (
        change.condition == "equals"
        and state.rules_version >= shared_values.EQUAL_ROWS_RULES
        and shared_values.canonical(row.value) == shared_values.canonical(change.expected)
    )


def apply_change(
    state: ClusterState, name: TableName, change: wire.TableChange, changes: Changes
) -> None:
    """Apply a put or delete for which `evaluate` returned `done`."""
    changes.dirty.mark("key_tables", join_row_key((*name, change.key)))
    table, key, was_stored = state.key_tables.get(name), change.key, False
    row = _new_row(state, change) if change.action == "put" else None
    size_bytes = row.size_bytes(key) if row is not None else 0
    limit = _memory_limit(state, name, key, size_bytes)
    if state.rules_version >= replay_table.KEY_REMOVALS and _loses_key(state, name, key, row):
        changes.dirty.mark("key_removals", join_row_key(name))
        state.key_removed_at_ms[name] = state.time_ms
    if table is not None and key in table.rows:
        _remove_row(state, name, table, key)
    elif table is not None and table.stored_rows:
        was_stored = stored_rows.remove(state, name, key, changes.dirty)
    # A stored row never returns to memory, where a listing that is under way would miss it.
    if row is not None and (was_stored or limit):
        stored_rows.put(state, name, key, row, changes.dirty)
    elif row is not None:
        put(state, name, key, row)
    elif table is not None and not table.rows and not table.stored_rows:
        del state.key_tables[name]


def _loses_key(state: ClusterState, name: TableName, key: str, row: KeyRow | None) -> bool:
    """Return whether storing `row`, or deleting for None, makes a lookup miss that now succeeds."""
    if row is None:
        return True
    table = state.key_tables.get(name)
    if table is None or not (table.unique_index or table.stored_unique):
        return False
    before = find(state, name, key)
    return before is not None and any(pair not in row.unique for pair in before.unique)


def put(state: ClusterState, name: TableName, key: str, row: KeyRow) -> None:
    """Insert a row into memory under an unused key and update the indexes."""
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
    row = table.rows.pop(key)
    for pair in row.unique:
        del table.unique_index[pair]
    state.tables_bytes[name.environment] -= row.size_bytes(key)
    if not state.tables_bytes[name.environment]:
        del state.tables_bytes[name.environment]


def _new_row(state: ClusterState, change: wire.TableChange) -> KeyRow:
    return KeyRow(
        change.value, tuple(sorted(change.unique.items())), state.time_ms, intern(change.tags)
    )
