"""Build JSON views of key tables and pages of their rows."""

import heapq
from collections.abc import Mapping
from typing import Any, Final

from molecule.cluster.rules.data import stored_rows
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.key_table import KeyRow, KeyTable, TableName
from molecule.model.codec import lossless_json

View = Mapping[str, Any]

_STORED: Final = "~stored-row~"
"""Precedes the key in a cursor that has passed the rows in memory."""


def list_tables(state: ClusterState, environment: str) -> list[View]:
    """Return an environment's non-empty tables, or all if `environment` is empty."""
    return [
        table_view(name, state.key_tables[name])
        for name in sorted(state.key_tables)
        if environment in ("", name.environment)
    ]


def table_view(name: TableName, key_table: KeyTable) -> View:
    """Return the name, row count and unique keys of one table."""
    return {
        "environment": name.environment,
        "table": name.table,
        "rows": len(key_table.rows) + key_table.stored_rows,
        "unique": sorted({*(one for one, _ in key_table.unique_index), *key_table.stored_unique}),
    }


def list_rows(
    state: ClusterState, name: TableName, *, after: str, limit: int
) -> tuple[list[View], str | None]:
    """Return up to `limit` rows after the cursor `after`, and the cursor of the next page.

    The rows in memory come first, ordered by key.
    """
    rows, is_past_memory = state.key_tables[name].rows, after.startswith(_STORED)
    later = () if is_past_memory else (key for key in rows if key > after)
    page = [(key, rows[key]) for key in heapq.nsmallest(limit + 1, later)]
    last_stored = after.removeprefix(_STORED) if is_past_memory else ""
    page += stored_rows.page(state, name, after=last_stored, limit=limit + 1 - len(page))
    views = [row_view(key, row) for key, row in page[:limit]]
    if len(page) <= limit:
        return views, None
    last = page[limit - 1][0]
    return views, last if last in rows else _STORED + last


def row_view(key: str, key_row: KeyRow) -> View:
    """Return the view of one row, including its value."""
    return {
        "key": key,
        "value": lossless_json.loads_stored(key_row.value),
        "unique": dict(key_row.unique),
        "changed_at_ms": key_row.changed_at_ms,
    }
