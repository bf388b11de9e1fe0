"""The `sql.insert` operation, which inserts one or more rows per document atomically."""

from dataclasses import replace

from molecule.component.config import Config
from molecule.component.contract import Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, ReturnedColumns
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.sql import declared_writes, table_rules, time_rules
from molecule.connectors.sql.bulk import target_table
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.writing import Written
from molecule.connectors.sql.dialects.base import check_column_name
from molecule.connectors.sql.row_source import RowSource
from molecule.connectors.sql.rows import EXACTLY_ONCE
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.write_operation import TableWriteOperation
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind


@operation(
    "sql.insert",
    Spec(
        title="Insert rows",
        main_fields=("values", "create", "new_columns", "exactly_once"),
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
                "Columns to add to the document as the database filled them, such as a generated "
                "key. If a list of rows is inserted, the result is a list in the same order.",
                required=False,
            ),
            "exactly_once": EXACTLY_ONCE,
            **target_table.FIELDS,
            **table_rules.FIELDS,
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
class SqlInsert(TableWriteOperation, standard=True):
    """Inserts rows. Its effect is `once` by default, as a retry would duplicate them."""

    path_settings = ()

    def __init__(self, config: Config) -> None:
        super().__init__(config, RowSource(config, has_match=False))
        self._returning = tuple(
            check_column_name(name, "returning")
            for name in dict.fromkeys(config.texts("returning"))
        )
        self.data_flow = DataFlow(reads_document=not config.has("values"))
        self.writes = declared_writes.of_rows(WriteKind.APPEND, self._target, self._source)
        self.effect = Effect.IDEMPOTENT if self._exactly_once else Effect.ONCE
        self.returns_results = bool(self._returning)
        self.returned_columns = (
            ReturnedColumns(frozenset(self._returning)) if self._returning else None
        )
        self.writes_in_order = not self._returning
        self.shares_intents = True

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the row or list of rows."""
        rows, types = self._source.rows(document, context)
        count = f": {len(rows)} rows" if isinstance(rows, list) else ""
        return Request(f"insert {self._target.name}{count}", rows, types=types)

    async def _apply(self, write: TableWrite, rows: Rows) -> list[TypedResult] | None:
        if not self._returning:
            return await super()._apply(write, rows)
        returned = dict(zip(self._returning, write.columns_of(self._returning), strict=True))
        return await write.writer.insert_returning(await write.fit(rows), returned)

    def _reply(self, request: Request, written: Written, /) -> Reply:
        """Return the `returning` columns, or else the number of rows that were sent."""
        sent = len(request.body) if isinstance(request.body, list) else 1
        reply = super()._reply(request, written._replace(changed=0 if written.is_repeat else sent))
        if not self._returning:
            return reply
        ((value, types),) = written.results
        return replace(reply, values=(value,), types=types)
