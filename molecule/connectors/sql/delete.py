"""The `sql.delete` operation."""

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import declared_writes, time_rules
from molecule.connectors.sql.batches import effect_ledger, writing
from molecule.connectors.sql.batches.target_table import TargetTable, rows_of
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import check_table_name
from molecule.connectors.sql.row_source import RowSource
from molecule.connectors.sql.rows import EXACTLY_ONCE
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind


@operation(
    "sql.delete",
    Spec(
        title="Delete rows",
        summary="Delete the rows that match each document.",
        fields={
            "table": Field.text("Table to delete from, as `name` or `schema.name`."),
            "match": Field.texts(
                "Columns that identify the rows to delete. The document, or `values` if set, "
                "must supply a non-null value for each column."
            ),
            "values": Field.mapping(
                "Map of columns to expressions, used instead of the document's fields.",
                required=False,
            ),
            "exactly_once": EXACTLY_ONCE,
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit. data: missing match "
            "value, unknown column, or constraint violation. permanent: table not found."
        ),
        across_failover=(
            "The deletion is repeated. A matching row written in the meantime is also "
            "deleted, unless `exactly_once` is set."
        ),
        example=Example(
            config="{type: sql.delete, connection: warehouse, table: late_flights, match: flight}",
            given=({"flight": "UA15", "minutes": 42},),
            gives=(("delete late_flights flight=UA15", {"flight": "UA15"}),),
        ),
    ),
)
class SqlDelete(Capabilities):
    """Deletes matching rows. It never runs without a condition or with a missing value."""

    effect = Effect.IDEMPOTENT
    default_output = "keep"
    writes_batches = True

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        # A key must find the row that a write with `rounding: allow` has stored for it.
        self._target = TargetTable(check_table_name(config.text("table")), rounding="allow")
        self._source = RowSource(config)
        self.writes = declared_writes.of_table(
            WriteKind.DELETE, self._target.name, self._source.match
        )
        self._exactly_once = config.boolean("exactly_once")
        self._action = writing.BatchAction(self._target, self._exactly_once, deletes=True)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the values of the `match` columns."""
        key, types = self._source.key(document, context)
        return Request(f"delete {self._target.name} {self._source.describe(key)}", key, types=types)

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Return the number of deleted rows, or 0 if the effect key was already claimed."""
        keys = rows_of(request.body, request.types)
        async with self._target.transaction(client, call, keys) as write:
            connection = write.writer.connection
            if self._exactly_once and not await effect_ledger.claim(client, connection, call):
                write.writer.counts.already_written = 1
                receipt = write.writer.receipt(1, deletes=True)
                return Reply(({"rows": 0, "repeated": True},), "already done", receipt=receipt)
            rows = await write.writer.delete_row(write.fit_row(request.body, request.types))
            receipt = write.writer.receipt(1, deletes=True)
        return Reply(({"rows": rows, "repeated": False},), f"{rows} rows", receipt=receipt)

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the keys of a batch of documents."""
        return self._source.keys_of_batch(rows, context)

    @with_time_rules
    async def perform_rows(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Delete the rows of several documents in one transaction."""
        return await self._action.perform(client, rows, call)
