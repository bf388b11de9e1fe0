"""Read the keys to remove and the current rows from a work order.

An order has them as compressed `pages` of columns, or has the events in `changes`.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from molecule.data.lists.list_builder import BATCH_ROWS
from molecule.data.rows.columns import Column, Kind
from molecule.model.codec.payload import encode_value
from molecule.model.runtime.replicated_tables import TableState
from molecule.model.types.field_types import not_null

Page = Mapping[str, Column]


def pack(operation: str, page: Page, count: int) -> dict[str, Any]:
    """Return one of the `pages` of an order. Its columns enter a batch without being decoded."""
    columns = [
        [name, one.compressed, one.size_bytes, one.kind.value, one.declared, one.mixed]
        for name, one in page.items()
    ]
    return {"op": operation, "count": count, "columns": columns}


def count(order: Mapping[str, Any]) -> int:
    """Return the number of changes in an order."""
    return sum(int(page["count"]) for page in order.get("pages", ())) + len(
        order.get("changes", ())
    )


def pages(order: Mapping[str, Any], table: TableState) -> Iterator[tuple[str, Page]]:
    """Yield each page after its operation. A key occurs once, and a `delete` has only the key."""
    return map(_unpack, order["pages"]) if "pages" in order else _of_events(order, table)


def _unpack(packed: Mapping[str, Any]) -> tuple[str, Page]:
    page = {}
    for name, content, size_bytes, kind, declared, mixed in packed["columns"]:
        page[name] = Column.from_compressed(content, size_bytes, Kind(kind), declared)
        page[name].mixed = mixed
    return packed["op"], page


def _of_events(order: Mapping[str, Any], table: TableState) -> Iterator[tuple[str, Page]]:
    latest: dict[bytes, tuple[str, dict[str, Any], Sequence[str]]] = {}
    for event in order["changes"]:
        row = event["row"]
        if old := event["old"]:
            latest[encode_value([old[name] for name in table.key])] = "delete", old, ()
        if row is not None:
            key = encode_value([row[name] for name in table.key])
            latest[key] = event["op"], row, event.get("json_nulls", ())
    types = table.columns
    for operation in ("delete", "insert", "update"):
        rows = [one[1:] for one in latest.values() if one[0] == operation]
        names = table.key if operation == "delete" else list(types)
        for start in range(0, len(rows), BATCH_ROWS):
            page = rows[start : start + BATCH_ROWS]
            yield operation, {name: _column(page, name, types[name]) for name in names}


def _column(
    rows: Sequence[tuple[dict[str, Any], Sequence[str]]], name: str, declared: str
) -> Column:
    types = [not_null("jsonb") if name in nulls else declared for _, nulls in rows]
    return Column.of_typed([row[name] for row, _ in rows], types)
