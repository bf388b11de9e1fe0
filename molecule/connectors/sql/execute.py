"""The `sql.execute` operation, which runs a statement that modifies data."""

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import UNDECLARED
from molecule.connectors.sql import declared_writes, time_rules
from molecule.connectors.sql.batches import effect_ledger, writing
from molecule.connectors.sql.batches.target_table import TargetTable, rows_of
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.prepared import statements
from molecule.connectors.sql.rows import EXACTLY_ONCE
from molecule.connectors.sql.statement import Statement
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect


@operation(
    "sql.execute",
    Spec(
        title="Run a statement",
        summary="Run a statement for each document.",
        fields={
            "statement": Field.text("SQL statement with `:name` placeholders."),
            "parameters": Field.mapping("Map of placeholder names to expressions.", required=False),
            "exactly_once": EXACTLY_ONCE,
            "detect_refresh": Field.boolean(
                "Treat a `DELETE` or `TRUNCATE` and a later insert into the same table as a full "
                "refresh, which a retry repeats. Prefer `write_kind: clear`."
            ),
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit. data: invalid value "
            "or constraint violation. permanent: a statement that is rejected, or that "
            "MariaDB and MySQL cannot roll back."
        ),
        across_failover=(
            "With `exactly_once`, the statement is safely retried. Without "
            "`exactly_once`, the step is never retried automatically."
        ),
        example=Example(
            config="""
                type: sql.execute
                connection: warehouse
                statement: "UPDATE stock SET left = left - :qty WHERE article = :article"
                parameters: {qty: qty, article: article}
                exactly_once: true
            """,
            given=({"article": "A1", "qty": 2},),
            gives=(
                (
                    "UPDATE stock SET left = left - :qty WHERE article = :article",
                    {"qty": 2, "article": "A1"},
                ),
            ),
        ),
    ),
)
class SqlExecute(time_rules.DateOrderTraits):
    """Runs a statement. Its effect is `once` by default, as it may not be idempotent."""

    session_state = "writes"
    default_output = "keep"
    writes_batches = True

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        self.declare_dates(config, "parameters")
        self._statement = Statement(config)
        self._exactly_once = config.boolean("exactly_once")
        self._action = writing.BatchAction(
            TargetTable(), self._exactly_once, statement=self._statement
        )
        self.writes = UNDECLARED
        if config.boolean("detect_refresh"):
            statement = config.text("statement")
            self.writes = declared_writes.inferred(statement, exactly_once=self._exactly_once)
        self.effect = Effect.IDEMPOTENT if self._exactly_once else Effect.ONCE

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the statement's parameter values."""
        return self._statement.request(document, context)

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Return the number of changed rows, or 0 if the effect key was already claimed."""
        client.dialect.check_statement(self._statement.source)
        values = client.dialect.marked_parameters(request.body, request.types)
        if done := await statements.execute(
            client, self._statement, values, call, exactly_once=self._exactly_once
        ):
            rows, receipt = done
            return Reply(({"rows": rows, "repeated": False},), f"{rows} rows", receipt=receipt)
        async with self._action.table.transaction(client, call, rows_of(request.body, {})) as write:
            connection = write.writer.connection
            if self._exactly_once and not await effect_ledger.claim(client, connection, call):
                write.writer.counts.already_written = 1
                receipt = await write.writer.statement_receipt(self._statement, 1)
                return Reply(({"rows": 0, "repeated": True},), "already done", receipt=receipt)
            rows = await write.writer.execute_row(self._statement, values)
            receipt = await write.writer.statement_receipt(self._statement, 1)
        return Reply(({"rows": rows, "repeated": False},), f"{rows} rows", receipt=receipt)

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the parameter values of a batch of documents."""
        return self._statement.values_of_batch(rows, context)

    @with_time_rules
    async def perform_rows(self, client: Sql, rows: Rows, call: CallContext) -> Reply:
        """Run the statement for several documents in one transaction."""
        client.dialect.check_statement(self._statement.source)
        return await self._action.perform(client, rows, call)
