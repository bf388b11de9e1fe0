"""Read the existing rows of a table in key order, one batch per transaction."""

from dataclasses import replace
from typing import Any

from molecule.connectors.sql.cdc import event_types
from molecule.connectors.sql.cdc.catalog import Table
from molecule.connectors.sql.cdc.position import BATCH_BYTES, Batch, Position
from molecule.connectors.sql.cdc.session import Session, quote
from molecule.connectors.sql.dialects.postgresql.results import document_value
from molecule.data.rows import json_nulls
from molecule.model.codec.payload import encode_value


async def read_chunk(session: Session, table: Table, position: Position, rows_max: int) -> Batch:
    """Return the rows after `position`. An empty batch moves on to the next table."""
    if position.snapshot_oid != table.oid:
        position = replace(position, snapshot_oid=table.oid, snapshot_after=None, planned_key=None)
    planned = position.planned_key
    values: list[dict[str, Any]] = []
    size, last_key = 0, None
    statement, arguments = _query(table, position, rows_max)
    async for page in session.pages(statement, *arguments):
        for key_texts, *cells in page:
            converted = (json_nulls.converted(cell, document_value) for cell in cells)
            row = dict(zip(table.columns, converted, strict=True))
            values.append(_document(table, row))
            size, last_key = size + len(encode_value(row)), key_texts
            if size >= BATCH_BYTES and not planned:
                break
        if size >= BATCH_BYTES and not planned:
            break
    last_key = planned or last_key
    if last_key is None:
        following = replace(position, snapshot_oid=table.oid + 1, snapshot_after=None)
        return Batch([], position, following)
    after = replace(
        position, snapshot_after=last_key, planned_key=None, batches=position.batches + 1
    )
    plan = replace(position, planned_key=last_key)
    types = [event_types.settle_nulls(value, table.event_types) for value in values]
    return Batch(values, plan, after, types)


def _document(table: Table, row: dict[str, Any]) -> dict[str, Any]:
    return {
        "op": "snapshot",
        "table": table.name,
        "key": {name: row[name] for name in table.key if name in row},
        "row": row,
        "old": None,
        "unchanged": [],
        "lsn": None,
        "committed_at": None,
    }


def _query(table: Table, position: Position, rows_max: int) -> tuple[str, list[str]]:
    key = ", ".join(map(quote, table.key))
    conditions = [f"({table.row_filter or 'true'})"]
    arguments: list[str] = []
    for operator, bound in ((">", position.snapshot_after), ("<=", position.planned_key)):
        if bound is not None:
            types = enumerate(table.key.values(), start=len(arguments) + 1)
            casts = ", ".join(f"CAST(${number}::text AS {type_})" for number, type_ in types)
            conditions.append(f"({key}) {operator} ({casts})")
            arguments += bound
    key_texts = ", ".join(f"{quote(name)}::text" for name in table.key)
    order = ", ".join(f"t.{quote(name)}" for name in table.key)
    statement = (
        f"SELECT ARRAY[{key_texts}], {', '.join(map(quote, table.columns))} "  # noqa: S608 - quoted names from the catalog
        f"FROM {table.source} t WHERE {' AND '.join(conditions)} ORDER BY {order} "
        f"LIMIT {'ALL' if position.planned_key else rows_max}"
    )
    return statement, arguments
