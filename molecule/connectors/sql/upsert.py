"""The `sql.upsert` operation, which updates existing rows and inserts missing ones."""

from typing import TYPE_CHECKING, Any

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql.batches import effect_ledger, writing
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import check_columns
from molecule.connectors.sql.rows import MatchedRow
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.encoding.rows import Rows

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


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
    writes_batches = True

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
            if self._exactly_once and not await effect_ledger.claim(client, connection, call):
                return Reply(detail=f"{request.target}: already done")
            if is_list:
                await self._upsert(client, connection, Rows.of_values(rows))
                return Reply(detail=f"{len(rows)} rows")
            table, match = self._row.table, self._row.match
            (lock,) = writing.lock_names(table, match, Rows.of_values(rows))
            await client.dialect.lock_row(connection, lock)
            converted = client.convert_row(declared, rows[0])
            changed = await writing.upsert_row(connection, table, match, converted)
        return Reply(detail=f"{request.target}: {changed or 'inserted'}")

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the rows that a batch of documents writes."""
        return self._row.of_batch(rows, context)

    async def perform_rows(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Write the rows of several documents in one transaction."""
        async with writing.batch_transaction(
            client, rows, call, table=self._row.table, exactly_once=self._exactly_once
        ) as (connection, new):
            await self._upsert(client, connection, new)
        return Reply()

    async def _upsert(self, client: Sql, connection: "AsyncConnection", rows: Rows) -> None:
        await writing.upsert_rows(client, connection, self._row.table, self._row.match, rows)
