"""The `sql.upsert` operation, which updates existing rows and inserts missing ones."""

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import declared_writes, time_rules
from molecule.connectors.sql.batches import effect_ledger, target_table, writing
from molecule.connectors.sql.batches.target_table import TargetTable, rows_of
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.prepared import table_writes
from molecule.connectors.sql.row_source import RowSource
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind


@operation(
    "sql.upsert",
    Spec(
        title="Insert or update rows",
        search_terms=("merge", "write", "load"),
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
            **target_table.FIELDS,
            **time_rules.FIELDS,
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
class SqlUpsert(time_rules.DateOrderTraits):
    """Updates or inserts rows under a lock, so concurrent writers never insert duplicates."""

    session_state = "generates"
    effect = Effect.IDEMPOTENT
    default_output = "keep"
    writes_batches = True

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        self.declare_dates(config, "values")
        self._source = RowSource(config)
        self._target = TargetTable.of(config, self._source.match)
        self.writes = declared_writes.of_table(
            WriteKind.OVERWRITE, self._target.name, self._source.match
        )
        self._exactly_once = config.boolean("exactly_once")
        self._action = writing.BatchAction(self._target, self._exactly_once)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the row or list of rows."""
        rows, types = self._source.rows(document, context)
        which = (
            f": {len(rows)} rows" if isinstance(rows, list) else f" {self._source.describe(rows)}"
        )
        return Request(f"upsert {self._target.name}{which}", rows, types=types)

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Write all rows in one transaction, unless the effect key was already claimed."""
        if done := await table_writes.write_request(
            client, self._target, request, call, exactly_once=self._exactly_once
        ):
            summary = f"{request.target}: {done.updated or 'inserted'}"
            if isinstance(request.body, list):
                summary = f"{done.sent} rows"
            return Reply(detail=done.write.detail(summary), receipt=done.receipt)
        rows = rows_of(request.body, request.types)
        async with self._target.transaction(client, call, rows) as write:
            connection = write.writer.connection
            if self._exactly_once and not await effect_ledger.claim(client, connection, call):
                write.writer.counts.already_written = len(rows)
                summary = f"{request.target}: already done"
            elif isinstance(request.body, list):
                await writing.write_list(write, rows)
                summary = f"{len(rows)} rows"
            else:
                row = write.fit_row(request.body, request.types)
                await writing.lock_rows(write, rows)
                changed = await write.writer.upsert_row(row, write.match)
                summary = f"{request.target}: {changed or 'inserted'}"
            return Reply(detail=write.detail(summary), receipt=write.writer.receipt(len(rows)))

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the rows of a batch of documents."""
        return self._source.rows_of_batch(rows, context)

    @with_time_rules
    async def perform_rows(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Write the rows of several documents in one transaction."""
        return await self._action.perform(client, rows, call)
