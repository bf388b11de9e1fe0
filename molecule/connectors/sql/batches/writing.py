"""Write many rows in one transaction, for `sql.insert`, `sql.upsert` and the other writes."""

import zlib
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, Final

from molecule.component.batches.contract import blame_row, refuse_batches
from molecule.component.contract import CallContext
from molecule.connectors.sql.batches import effect_ledger, postgresql_writes, tables
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import ColumnType, check_columns, split_table_name
from molecule.connectors.sql.dialects.mysql import Mysql
from molecule.connectors.sql.dialects.postgresql import Postgresql
from molecule.connectors.sql.rows import table_clause
from molecule.model.encoding.rows import Rows
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_LOCK_SLOTS: Final = 256
"""The number of locks per table that rows are hashed to, which limits how many locks one
transaction takes.
"""
_VALUES_MAX: Final = 1_000
"""The maximum number of values per INSERT statement. Databases accept some tens of thousands, but
building the statement blocks the event loop.
"""


@asynccontextmanager
async def batch_transaction(
    client: Sql, rows: Rows, call: CallContext, *, table: str, exactly_once: bool
) -> AsyncIterator[tuple["AsyncConnection", Rows]]:
    """Start the transaction of a batch, and provide the rows that have not been written before.

    `table` is empty if it is not known. An error gets the index of the row that it names, if any.
    """
    suspect: int | None = None
    try:
        async with client.write_transaction(call) as connection:
            dialect = client.dialect
            if isinstance(dialect, Mysql) and not await dialect.can_roll_back(connection, table):
                raise refuse_batches("the table may have no transactions")
            new = await effect_ledger.claim_rows(client, connection, call) if exactly_once else None
            try:
                yield connection, rows if new is None else rows.where(new)
            except StepError as error:
                if new is not None and not all(new):
                    blame_row(error, None)
                raise
            except Exception as error:
                suspect = postgresql_writes.suspected_row(error, rows)
                raise
    except StepError as error:
        if suspect is not None:
            blame_row(error, suspect)
        raise


async def insert_rows(client: Sql, connection: "AsyncConnection", table: str, rows: Rows) -> None:
    """Insert valid rows in order."""
    await _write(client, connection, table, (), rows)


async def upsert_rows(
    client: Sql, connection: "AsyncConnection", table: str, match: Sequence[str], rows: Rows
) -> None:
    """Upsert valid rows in order, under locks, so concurrent writers never insert duplicates."""
    names = lock_names(table, match, rows)
    if isinstance(client.dialect, Postgresql):
        await postgresql_writes.lock_rows(connection, names)
    else:
        for name in names:
            await client.dialect.lock_row(connection, name)
    await _write(client, connection, table, match, rows)


def lock_names(table: str, match: Sequence[str], rows: Rows) -> list[str]:
    """Return the locks that cover the rows, in the order in which all writers take them."""
    # Leave out the schema, so that writers exclude each other however they name the table.
    _, name = split_table_name(table)
    slots = set(range(_LOCK_SLOTS))
    if len(rows) < _LOCK_SLOTS:
        keys = (" ".join((name, *(f"{at}={row[at]}" for at in match))) for row in rows.values())
        slots = {zlib.crc32(key.encode()) % _LOCK_SLOTS for key in keys}
    return sorted(f"upsert {name} {slot}" for slot in slots)


async def _write(
    client: Sql, connection: "AsyncConnection", table: str, match: Sequence[str], rows: Rows
) -> None:
    declared = await client.columns(connection, table)
    for offset, alike in tables.with_same_columns(rows) if rows else ():
        for start, part in tables.with_distinct_keys(alike, match):
            try:
                check_columns(part.names or (), declared)
                await _write_part(client, connection, table, match, part, declared=declared)
            except StepError as error:
                row = error.facts.get("row", 0)
                blame_row(error, offset + start + (row if isinstance(row, int) else 0))
                raise


async def _write_part(
    client: Sql,
    connection: "AsyncConnection",
    table: str,
    match: Sequence[str],
    rows: Rows,
    *,
    declared: Mapping[str, ColumnType],
) -> None:
    if isinstance(client.dialect, Postgresql):
        await postgresql_writes.write(connection, table, match, rows, declared)
        return
    converted = [client.convert_row(declared, row) for row in rows.values()]
    if match:
        for row in converted:
            await upsert_row(connection, table, match, row)
        return
    target = table_clause(table, converted[0])
    size = max(1, _VALUES_MAX // len(converted[0]))
    for start in range(0, len(converted), size):
        if connection.dialect.supports_multivalues_insert:
            await connection.execute(target.insert().values(converted[start : start + size]))
        else:
            await connection.execute(target.insert(), converted[start : start + size])


async def upsert_row(
    connection: "AsyncConnection", table: str, match: Sequence[str], columns: Mapping[str, Any]
) -> int:
    """Update the matching rows and return their number, or insert the row and return 0."""
    from sqlalchemy import func, select

    target = table_clause(table, columns)
    where = [target.c[name] == columns[name] for name in match]
    rest = {name: value for name, value in columns.items() if name not in match}
    changed = await connection.execute(target.update().where(*where).values(rest or dict(columns)))
    count = changed.rowcount
    if count < 0:  # The server reported no count, as SQL Server does after SET NOCOUNT ON.
        matching = select(func.count()).select_from(target).where(*where)
        count = (await connection.execute(matching)).scalar_one()
    if count == 0:
        await connection.execute(target.insert().values(dict(columns)))
    return count
