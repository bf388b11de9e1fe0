"""The `sql.upsert` operation, which updates existing rows and inserts missing ones."""

import zlib
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects import postgresql_bulk_upsert
from molecule.connectors.sql.dialects.base import ColumnType, check_columns, split_table_name
from molecule.connectors.sql.dialects.postgresql import Postgresql
from molecule.connectors.sql.rows import MatchedRow, table_clause
from molecule.model.document import Document
from molecule.model.effect import Effect

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_LOCK_SLOTS: Final = 256
"""The number of locks per table that rows are hashed to, which limits how many locks one
transaction takes.
"""


@operation(
    "sql.upsert",
    Spec(
        summary="Update or insert a row, or a list of rows, for each document.",
        fields={
            "table": Field.text("Table to write to, as `name` or `schema.name`."),
            "match": Field.texts("Columns that identify a row. No unique constraint is required."),
            "values": Field.mapping(
                "Map of columns to expressions, or one expression that returns a row or "
                "a list of rows. Defaults to the document.",
                required=False,
                or_expression=True,
            ),
            "exactly_once": Field.boolean(
                "Record the write's idempotency key (the effect key) in the database, in "
                "the same transaction as the write, so that a retry cannot overwrite "
                "later changes."
            ),
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit. data: invalid value "
            "or unknown column. permanent: table not found, or a rejected statement."
        ),
        across_failover=(
            "The same row is written again with the same `match` values, so the result is the same."
        ),
        example=Example(
            config="""
                type: sql.upsert
                connection: warehouse
                table: late_flights
                match: [flight]
                exactly_once: true
            """,
            given=({"flight": "UA15", "minutes": 42},),
            gives=(("upsert late_flights flight=UA15", {"flight": "UA15", "minutes": 42}),),
        ),
    ),
)
class SqlUpsert:
    """Updates or inserts rows under a lock, so concurrent writers never insert duplicates."""

    effect = Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self._row = MatchedRow(config)
        self._exactly_once = config.boolean("exactly_once")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the row or list of rows."""
        rows = self._row.full_rows(document, context)
        if isinstance(rows, list):
            return Request(f"upsert {self._row.table}: {len(rows)} rows", rows)
        return Request(f"upsert {self._row.describe(rows)}", rows)

    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Write all rows in one transaction, unless the effect key was already claimed."""
        is_list = isinstance(request.body, list)
        rows: list[dict[str, Any]] = request.body if is_list else [request.body]
        async with client.write_transaction(call) as connection:
            declared = await client.columns(connection, self._row.table)
            for row in rows:
                check_columns(row, declared)
            if self._exactly_once and not await client.claim_effect_key(
                connection, call.effect_key
            ):
                return Reply(detail=f"{request.target}: already done")
            locks = sorted({self._lock_name(row) for row in rows})
            if is_list and isinstance(client.dialect, Postgresql):
                await postgresql_bulk_upsert.lock_rows(connection, locks)
                await postgresql_bulk_upsert.upsert_rows(
                    connection, self._row.table, self._row.match, rows, declared
                )
                return Reply(detail=f"{len(rows)} rows")
            for name in locks:
                await client.dialect.lock_row(connection, name)
            changed = [await self._write(client, connection, declared, row) for row in rows]
        return Reply(
            detail=f"{len(rows)} rows"
            if is_list
            else f"{request.target}: {changed[0] or 'inserted'}"
        )

    def _lock_name(self, row: Mapping[str, Any]) -> str:
        # Leave out the schema, so that writers exclude each other however they name the table.
        _, table = split_table_name(self._row.table)
        slot = zlib.crc32(self._row.describe(row, table).encode()) % _LOCK_SLOTS
        return f"upsert {table} {slot}"

    async def _write(
        self,
        client: Sql,
        connection: "AsyncConnection",
        declared: Mapping[str, ColumnType],
        row: Mapping[str, Any],
    ) -> int:
        """Update the matching rows and return their number, or insert the row and return 0."""
        from sqlalchemy import func, select

        columns = client.convert_row(declared, row)
        match, target = self._row.match, table_clause(self._row.table, row)
        where = [target.c[name] == columns[name] for name in match]
        rest = {name: value for name, value in columns.items() if name not in match}
        changed = await connection.execute(target.update().where(*where).values(rest or columns))
        count = changed.rowcount
        if count < 0:  # The server reported no count, as SQL Server does after SET NOCOUNT ON.
            matching = select(func.count()).select_from(target).where(*where)
            count = (await connection.execute(matching)).scalar_one()
        if count == 0:
            await connection.execute(target.insert().values(columns))
        return count
