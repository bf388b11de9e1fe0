"""Insert or upsert many rows in PostgreSQL with one statement.

Each column is sent as one array, and each value is cast as if it had been sent alone. Unlike
`COPY`, this needs no staging table, and works on views and under row-level security.

Invariant: if several rows of an upsert have the same `match` values, the last one wins.
"""

import asyncio
import re
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.batches.tables import converted_column
from molecule.connectors.sql.dialects.postgresql_parameters import quoted_name
from molecule.connectors.sql.dialects.postgresql_types import PostgresqlType
from molecule.connectors.sql.dialects.postgresql_values import INTEGER_TYPES, as_text
from molecule.model.encoding.columns import Column, Kind
from molecule.model.encoding.rows import Rows

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_ON_LOOP_ROWS_MAX: Final = 200
_LOCK: Final = """
    SELECT pg_advisory_xact_lock(hashtextextended(name, 0))
    FROM unnest(CAST(:names AS text[])) AS name
"""
# The aliases contain a space, so they cannot collide with a table or column name.
_INSERT: Final = """
    INSERT INTO {table} ({columns}) SELECT {casts} FROM ({sent}) AS "as sent"
"""
_MERGE: Final = """
    WITH "the given" AS MATERIALIZED (
        SELECT {casts}, row_number() OVER () AS "its place" FROM ({sent}) AS "as sent"
    ), "the replaced" AS MATERIALIZED (
        SELECT "its place" FROM (
            SELECT "its place", lead(1) OVER (PARTITION BY {match} ORDER BY "its place") AS "a twin"
            FROM "the given"
        ) AS "the ranked" WHERE "a twin" IS NOT NULL
    ), "the changed" AS (
        UPDATE {table} AS "the kept" SET {changes} FROM "the given"
        WHERE {same} AND "its place" NOT IN (SELECT "its place" FROM "the replaced")
        RETURNING "its place"
    )
    INSERT INTO {table} ({columns})
    SELECT {columns} FROM "the given" WHERE "its place" NOT IN (
        SELECT "its place" FROM "the changed" UNION SELECT "its place" FROM "the replaced"
    )
"""
_QUOTED_VALUE: Final = re.compile(r'"([^"]*)"(?: is out of range.*)?$')
_FAILING_KEY: Final = re.compile(r"(?:Failing row contains |\)=)\(([^,)]*)")


async def lock_rows(connection: "AsyncConnection", names: Sequence[str]) -> None:
    """Take the advisory lock of each name, in the given order to avoid deadlocks."""
    from sqlalchemy import text

    await connection.execute(text(_LOCK), {"names": list(names)})


async def write(
    connection: "AsyncConnection",
    table: str,
    match: Sequence[str],
    rows: Rows,
    declared: Mapping[str, PostgresqlType],
) -> None:
    """Upsert rows that all have the same declared columns, or insert them if `match` is empty."""
    columns = rows.columns or {}

    def convert() -> list[list[Any]]:
        return [_array(name, column, declared[name]) for name, column in columns.items()]

    arrays = convert() if len(rows) <= _ON_LOOP_ROWS_MAX else await asyncio.to_thread(convert)
    driver: Any = (await connection.get_raw_connection()).driver_connection
    # An unnamed statement is planned for the actual length of the arrays.
    statement = await driver.prepare(_statement(table, match, columns, declared), name="")
    await statement.fetch(*arrays)


def suspected_row(error: BaseException, rows: Rows) -> int | None:
    """Return the first row that has the value which the server's error quotes, if any."""
    found = _FAILING_KEY.search(getattr(error, "detail", None) or "") or _QUOTED_VALUE.search(
        getattr(error, "message", None) or ""
    )
    for column in (rows.columns or {}).values() if found else ():
        text = found[1] if found else ""
        value = int(text) if column.kind is Kind.INTEGER and text.isdecimal() else text
        if column.values.count(value) == 1:
            return column.values.index(value)
    return None


def _is_integer(column: Column, type_: PostgresqlType) -> bool:
    return column.kind is Kind.INTEGER and type_.name in INTEGER_TYPES


def _array(name: str, column: Column, type_: PostgresqlType) -> list[Any]:
    if _is_integer(column, type_) or (column.kind is Kind.TEXT and not type_.is_json):
        return column.values
    return converted_column(column, lambda value: as_text(name, value, type_))


def _statement(
    table: str,
    match: Sequence[str],
    columns: Mapping[str, Column],
    declared: Mapping[str, PostgresqlType],
) -> str:
    """Build the statement. The table and column names must be validated identifiers."""
    sent = ", ".join(
        f'unnest(${number}::{"int8" if _is_integer(column, declared[name]) else "text"}[]) "{name}"'
        for number, (name, column) in enumerate(columns.items(), 1)
    )
    rest = [name for name in columns if name not in match] or list(columns)
    return (_MERGE if match else _INSERT).format(
        table=quoted_name(table),
        sent=f"SELECT {sent}",
        casts=", ".join(
            f'CAST("{name}" AS {declared[name].cast_target}) "{name}"' for name in columns
        ),
        columns=", ".join(f'"{name}"' for name in columns),
        match=", ".join(f'"{name}"' for name in match),
        changes=", ".join(f'"{name}" = "the given"."{name}"' for name in rest),
        same=" AND ".join(f'"the kept"."{name}" = "the given"."{name}"' for name in match),
    )
