"""Read the existing rows of a table in key order, one batch per query and without locks."""

import asyncio
import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import aiomysql

from molecule.connectors.sql.cdc import event_types
from molecule.connectors.sql.cdc._binlog import catalog, history
from molecule.connectors.sql.cdc._binlog.catalog import Table
from molecule.connectors.sql.cdc._binlog.changes import document
from molecule.connectors.sql.cdc._binlog.position import BinlogPosition
from molecule.connectors.sql.cdc._binlog.rows import Row
from molecule.connectors.sql.cdc._binlog.server import Session, quote
from molecule.connectors.sql.cdc.position import BATCH_BYTES, Batch
from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.dialects.document_values import to_document_value
from molecule.connectors.sql.dialects.mysql.values import is_printed_rounded
from molecule.data.rows import json_nulls
from molecule.model.codec.payload import encode_value

_SORTED_AS_NUMBER: Final = re.compile(r"(?:tiny|small|medium|big)?int|decimal|year|bit|enum|set")


async def check_table(session: Session, table: Table) -> list[str]:
    """Return a table's key. Raises `StepError` if the table cannot be copied."""
    await session.fetch_with(f"SELECT ON {table}", f"SELECT * FROM {table.quoted} LIMIT 0")  # noqa: S608 - a quoted name
    key = await catalog.read_key(session, table)
    if not key:
        raise setup_error(
            f"table {table} has no primary key; add one, or set `snapshot: false`", "no_key"
        )
    return key


async def read_chunk(
    session: Session, table: Table, position: BinlogPosition, rows_max: int
) -> Batch | None:
    """Return the rows after `position`, or None at the end of the table."""
    key = await check_table(session, table)
    columns = await catalog.read_columns(session, table)
    definitions = [f"{name} {columns[name]}" for name in key]
    if (position.snapshot_table, position.snapshot_key) != (str(table), definitions):
        position = replace(
            leave_table(position), snapshot_table=str(table), snapshot_key=definitions
        )
    planned = position.planned_key
    literals = [_literal(name, *columns[name]) for name in key]
    values = [
        f"{quote(name)} + 0e0" if is_printed_rounded(declared) else quote(name)
        for name, (declared, _) in columns.items()
    ]
    statement = (
        f"SELECT {', '.join([*literals, *values])} FROM {table.quoted} "  # noqa: S608 - quoted names from the catalog
        f"WHERE {_beyond(key, '>', position.snapshot_after)} AND {_beyond(key, '<=', planned)} "
        f"ORDER BY {', '.join(map(quote, key))} LIMIT {2**63 if planned else rows_max}"
    )
    documents: list[Row] = []
    size, last_key = 0, planned
    async with asyncio.timeout(session.timeout_s):
        # After a failure the connection is discarded, and closing the cursor would read from it.
        cursor = await session.driver.cursor(aiomysql.SSCursor)
        await cursor.execute(statement)
        while (planned or size < BATCH_BYTES) and (cells := await cursor.fetchone()):
            kept = (json_nulls.converted(cell, to_document_value) for cell in cells[len(key) :])
            row = dict(zip(columns, kept, strict=True))
            documents.append(document("snapshot", str(table), key, row))
            size, last_key = size + len(encode_value(row)), planned or list(cells[: len(key)])
        await cursor.close()
    if last_key is None:
        return None
    position = replace(position, seen=str(await history.executed(session)))
    after = replace(
        position, snapshot_after=last_key, planned_key=None, batches=position.batches + 1
    )
    types = event_types.of_columns(
        (name, event_types.mysql_type(declared)) for name, (declared, _) in columns.items()
    )
    plan = replace(position, planned_key=last_key)
    return Batch(
        documents, plan, after, [event_types.settle_nulls(one, types) for one in documents]
    )


def leave_table(position: BinlogPosition) -> BinlogPosition:
    """Return a position outside any table. It never reuses the number of a planned batch."""
    return replace(
        position,
        snapshot_table=None,
        snapshot_key=None,
        snapshot_after=None,
        planned_key=None,
        batches=position.batches + bool(position.planned_key),
    )


def _literal(name: str, declared: str, collation: str | None) -> str:
    """Return an expression for a key value's SQL literal, which compares as the column sorts.

    A literal is a number or a hexadecimal string, so a row's text never becomes SQL.
    """
    column = quote(name)
    if _SORTED_AS_NUMBER.match(declared):
        return f"CAST({column} + 0 AS CHAR)"
    if declared.startswith(("float", "double")):
        return f"CAST({column} + 0e0 AS CHAR)"
    if collation or "binary" in declared or "blob" in declared:
        charset = (collation or "binary").partition("_")[0]
        return f"CONCAT('_{charset} X''', HEX({column}), '''')"
    return f"CONCAT('_utf8mb4 X''', HEX(CAST({column} AS CHAR)), '''')"


def _beyond(key: Sequence[str], operator: str, bound: Sequence[str] | None) -> str:
    """Compare a key column by column, because a comparison of rows would not use the index."""
    if bound is None:
        return "TRUE"
    column, value = quote(key[0]), bound[0]
    if len(key) == 1:
        return f"{column} {operator} {value}"
    rest = _beyond(key[1:], operator, bound[1:])
    return f"({column} {operator[0]} {value} OR {column} = {value} AND {rest})"
