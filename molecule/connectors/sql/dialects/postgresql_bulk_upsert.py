"""Upsert a list of rows in PostgreSQL with one statement per batch.

The rows are sent as one JSON string, which the database expands into table rows. Each value is cast
as if it had been sent alone, and the statement is the same for any number of rows.

Invariant: if several rows have the same `match` values, the last one wins.
"""

from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final

import orjson

from molecule.connectors.sql.dialects.postgresql_parameters import quoted_name
from molecule.connectors.sql.dialects.postgresql_types import PostgresqlType
from molecule.connectors.sql.dialects.postgresql_values import as_text

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_ROWS_MAX: Final = 1_000
"""The maximum number of rows per statement, because encoding the rows blocks the event loop."""
_LOCK: Final = """
    SELECT pg_advisory_xact_lock(hashtextextended(name, 0))
    FROM unnest(CAST(:names AS text[])) AS name
"""
# The aliases contain a space, so they cannot collide with a table or column name.
_MERGE: Final = """
    WITH "as sent" AS (
        SELECT *, row_number() OVER () AS "its place"
        FROM json_populate_recordset(
            (SELECT "a row" FROM {table} AS "a row" LIMIT 0), CAST(:rows AS json)
        )
    ), "the given" AS MATERIALIZED (
        SELECT DISTINCT ON ({match}) {columns} FROM "as sent" ORDER BY {match}, "its place" DESC
    ), "the changed" AS (
        UPDATE {table} AS "the kept" SET {changes} FROM "the given" WHERE {same_kept}
        RETURNING {given_match}
    )
    INSERT INTO {table} ({columns})
    SELECT {columns} FROM "the given"
    WHERE NOT EXISTS (SELECT 1 FROM "the changed" WHERE {same_changed})
"""


async def lock_rows(connection: "AsyncConnection", names: Sequence[str]) -> None:
    """Take the advisory lock of each name, in the given order to avoid deadlocks."""
    from sqlalchemy import text

    await connection.execute(text(_LOCK), {"names": list(names)})


async def upsert_rows(
    connection: "AsyncConnection",
    table: str,
    match: Sequence[str],
    rows: Sequence[Mapping[str, Any]],
    declared: Mapping[str, PostgresqlType],
) -> None:
    """Upsert rows whose columns are all in `declared`.

    Raises a data error that names the offending field.
    """
    from sqlalchemy import text

    for names, group in groupby(rows, frozenset):
        statement = text(_build_statement(table, match, sorted(names)))
        json_rows = [_as_json(row, declared) for row in group]
        for start in range(0, len(json_rows), _ROWS_MAX):
            batch = orjson.dumps(json_rows[start : start + _ROWS_MAX]).decode()
            await connection.execute(statement, {"rows": batch})


def _build_statement(table: str, match: Sequence[str], names: Sequence[str]) -> str:
    """Build the upsert statement. All arguments must be validated identifiers."""
    rest = [name for name in names if name not in match] or names

    def same(other: str) -> str:
        return " AND ".join(f'"{other}"."{name}" = "the given"."{name}"' for name in match)

    return _MERGE.format(
        table=quoted_name(table),
        match=", ".join(f'"{name}"' for name in match),
        columns=", ".join(f'"{name}"' for name in names),
        changes=", ".join(f'"{name}" = "the given"."{name}"' for name in rest),
        given_match=", ".join(f'"the given"."{name}"' for name in match),
        same_kept=same("the kept"),
        same_changed=same("the changed"),
    )


def _as_json(row: Mapping[str, Any], declared: Mapping[str, PostgresqlType]) -> dict[str, Any]:
    """Convert each value to a string, as for a single row, but embed JSON columns as is."""
    converted: dict[str, Any] = {}
    for name, value in row.items():
        text = as_text(name, value, declared[name])
        is_json = text is not None and declared[name].is_json
        converted[name] = orjson.Fragment(text) if is_json and text else text
    return converted
