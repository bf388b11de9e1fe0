"""The `sql.insert` operation, which inserts one or more rows per document atomically."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import declared_writes, stored_results, time_rules
from molecule.connectors.sql.batches import effect_ledger, target_table, writing
from molecule.connectors.sql.batches.fitting import TableWrite
from molecule.connectors.sql.batches.target_table import TargetTable, rows_of
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import check_column_name
from molecule.connectors.sql.prepared import table_writes
from molecule.connectors.sql.row_source import RowSource
from molecule.connectors.sql.rows import EXACTLY_ONCE, table_clause
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.connectors.sql.typed_rows import described_row
from molecule.data.rows.row_batches import Rows
from molecule.data.types.field_types import NO_TYPES, FieldTypes, shared_fields
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection


@operation(
    "sql.insert",
    Spec(
        title="Insert rows",
        search_terms=("write", "load"),
        summary="Insert each document as a row, or a list of rows in one transaction.",
        fields={
            "table": Field.text("Table to insert into, as `name` or `schema.name`."),
            "values": Field.mapping(
                "Map of columns to expressions, or one expression that returns a row or "
                "a list of rows. Defaults to the document.",
                required=False,
                or_expression=True,
            ),
            "returning": Field.texts(
                "Columns to output as the database filled them, such as a generated key. "
                "If a list of rows is inserted, the output is a list in the same order.",
                required=False,
            ),
            "exactly_once": EXACTLY_ONCE,
            **target_table.FIELDS,
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit. data: invalid value, "
            "unknown column, or constraint violation. permanent: table not found."
        ),
        across_failover=(
            "With `exactly_once`, the insert is safely retried and `returning` outputs "
            "the same values. Without `exactly_once`, the step is never retried "
            "automatically."
        ),
        example=Example(
            config="""
                type: sql.insert
                connection: warehouse
                table: orders
                values: {customer: name, amount: total}
                returning: id
                output: {into: order}
                exactly_once: true
            """,
            given=({"name": "Ada", "total": 12},),
            gives=(("insert orders", {"customer": "Ada", "amount": 12}),),
        ),
    ),
)
class SqlInsert(time_rules.DateOrderTraits):
    """Inserts rows. Its effect is `once` by default, as a retry would duplicate them."""

    session_state = "generates"
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        self.declare_dates(config, "values")
        self._target = TargetTable.of(config)
        self._returning = tuple(
            check_column_name(name, "returning")
            for name in dict.fromkeys(config.texts("returning"))
        )
        self._source = RowSource(config, has_match=False)
        self.writes = declared_writes.of_table(WriteKind.APPEND, self._target.name)
        self._exactly_once = config.boolean("exactly_once")
        self._action = writing.BatchAction(self._target, self._exactly_once)
        self.effect = Effect.IDEMPOTENT if self._exactly_once else Effect.ONCE
        self.writes_batches = not self._returning

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the row or list of rows."""
        rows, types = self._source.rows(document, context)
        count = f": {len(rows)} rows" if isinstance(rows, list) else ""
        return Request(f"insert {self._target.name}{count}", rows, types=types)

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Insert the rows and return the `returning` columns, or else the row count."""
        rows = rows_of(request.body, request.types)
        result: Any = {"rows": len(rows), "repeated": False}
        types = NO_TYPES
        if not self._returning and (
            done := await table_writes.write_request(
                client, self._target, request, call, exactly_once=self._exactly_once
            )
        ):
            return Reply((result,), done.write.detail(f"{len(rows)} rows"), receipt=done.receipt)
        async with self._target.transaction(client, call, rows) as write:
            connection = write.writer.connection
            if self._exactly_once and not await effect_ledger.claim(client, connection, call):
                write.writer.counts.already_written = len(rows)
                reply = await self._reply_for_repeat(client, connection, call)
                return replace(reply, receipt=write.writer.receipt(len(rows)))
            if self._returning:
                filled, types = await self._insert_returning(write, rows.values(), request.types)
                result = filled if isinstance(request.body, list) else filled[0]
            elif isinstance(request.body, list):
                await writing.write_list(write, rows)
            else:
                await write.writer.insert_row(write.fit_row(request.body, request.types))
            if self._returning and self._exactly_once:
                await stored_results.store_result(
                    client.dialect, connection, call.effect_key, result, types
                )
            receipt = write.writer.receipt(len(rows))
        return Reply((result,), write.detail(f"{len(rows)} rows"), receipt=receipt, types=types)

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the rows of a batch of documents."""
        return self._source.rows_of_batch(rows, context)

    @with_time_rules
    async def perform_rows(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Insert the rows of several documents in one transaction."""
        return await self._action.perform(client, rows, call)

    async def _reply_for_repeat(
        self, client: Sql, connection: "AsyncConnection", call: CallContext
    ) -> Reply:
        detail = "already done"
        if not self._returning:
            return Reply(({"rows": 0, "repeated": True},), detail)
        result, types = await stored_results.load_result(
            client.dialect, connection, call.effect_key
        )
        return Reply((result,), detail, types=types)

    async def _insert_returning(
        self, write: TableWrite, rows: Sequence[Mapping[str, Any]], types: FieldTypes
    ) -> tuple[list[dict[str, Any]], FieldTypes]:
        """Insert one row per statement, because multi-row results have no guaranteed order."""
        results, dialect, columns = [], write.writer.dialect, write.columns_of(self._returning)
        connection, result_types = write.writer.connection, []
        for row in [write.fit_row(row, types, dialect.value) for row in rows]:
            target = table_clause(self._target.name, {*row, *columns})
            wanted = [target.c[name] for name in columns]
            filled = await dialect.insert_row(connection, target, row, wanted)
            result, own = await described_row(connection, filled, dialect, self._returning)
            results.append(result)
            result_types.append(own)
        return results, shared_fields(result_types, results)
