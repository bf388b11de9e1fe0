"""Build JSON views of key tables and pages of their rows, ordered by key."""

import heapq
from collections.abc import Mapping
from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.key_table import KeyRow, KeyTable, TableName
from molecule.data.codec import lossless_json

View = Mapping[str, Any]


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
        "rows": len(key_table.rows),
        "unique": sorted({unique for unique, _ in key_table.unique_index}),
    }


def list_rows(key_table: KeyTable, *, after: str, limit: int) -> tuple[list[View], str | None]:
    """Return up to `limit` rows after the key `after`, and the cursor of the next page."""
    keys = heapq.nsmallest(limit + 1, (key for key in key_table.rows if key > after))
    page = keys[:limit]
    return [row_view(key, key_table.rows[key]) for key in page], page[-1] if len(
        keys
    ) > limit else None


def row_view(key: str, key_row: KeyRow) -> View:
    """Return the view of one row, including its value."""
    return {
        "key": key,
        "value": lossless_json.loads_stored(key_row.value),
        "unique": dict(key_row.unique),
        "changed_at_ms": key_row.changed_at_ms,
    }
