"""The `sql.execute` operation, which runs a statement that modifies data."""

from collections.abc import AsyncIterator
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import Final

from molecule.component.batches.contract import refuse_batches
from molecule.component.config import Config
from molecule.component.contract import CallContext, Receipt, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow
from molecule.component.registry import operation
from molecule.component.replacements import IF_INCOMPLETE, IF_INCOMPLETE_FIELD
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import UNDECLARED
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql import (
    returned_rows,
    selected_inserts,
    statement_facts,
    table_rules,
    time_rules,
)
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_writer import Refusals, StatementOutcome
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.bulk.writing import Written
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects import doubts, keyword_checks
from molecule.connectors.sql.dialects.keyword_checks import changes_rows
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.prepared import statements
from molecule.connectors.sql.procedures.call_statements import CallStatement, own_temporary_tables
from molecule.connectors.sql.rows import EXACTLY_ONCE
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.transactions import control_statements
from molecule.connectors.sql.write_operation import WriteOperation
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import StepError

_NAMING_ROWS_MAX: Final = 100
"""The rows whose parameters are searched for the names of custom settings."""


@operation(
    "sql.execute",
    Spec(
        title="Run a statement",
        main_fields=("parameters", "exactly_once"),
        summary="Run a statement for each document.",
        fields={
            "statement": Field.text(
                "SQL statement with `:name` placeholders. The row of a `RETURNING` or `OUTPUT` "
                "clause or of a `CALL` is added to the document, but not that of a `SELECT`. "
                "With `output`, the result is the count `rows` and the list `returned`."
            ),
            "parameters": Field.mapping("Map of placeholder names to expressions.", required=False),
            "exactly_once": EXACTLY_ONCE,
            IF_INCOMPLETE: Field.choice(
                "With `write_kind: clear`: whether a refill from a list that lacks rows must "
                "`fail`, or may `replace` the old rows, as in a staging table.",
                IF_INCOMPLETE_FIELD.choices,
                default="fail",
            ).added_in("0.9.0"),
            "table_rules": table_rules.FIELDS["table_rules"].added_in("0.9.0"),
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
class SqlExecute(WriteOperation, standard=True):
    """Runs a statement. Its effect is `once` by default, as it may not be idempotent."""

    data_flow = DataFlow(reads_document=False)
    path_settings = ()
    session_state = "writes"

    def __init__(self, config: Config) -> None:
        super().__init__(config, TargetTable())
        self._statement = Statement(config)
        self.refusal = control_statements.refusal(self._statement)
        text = self._statement.text
        self.calls_routine = text.first_keyword == "CALL"
        self.leaves_session_state = not changes_rows(text) or "set_config" in text.source.lower()
        self.creates_temporary_table = keyword_checks.creates_temporary_table(text)
        self.takes_session_lock = keyword_checks.takes_session_lock(text)
        self.find_doubts = partial(doubts.of_write, text.code)
        self.row_mapping = config.expressions("parameters")
        self.returned_columns = returned_rows.declared_by(text)
        self._is_call = returned_rows.is_call(text)
        self.writes = replace(UNDECLARED, sets_values=keyword_checks.sets_values(text))
        self.effect = Effect.IDEMPOTENT if self._exactly_once else Effect.ONCE
        # Any other statement may set something that lasts until the end of its transaction.
        # The warning about a missing WHERE needs the row count of a single statement.
        self.shares_intents = not (self.leaves_session_state or doubts.is_unrestricted(text.code))

    def named_tables(self) -> frozenset[str]:
        """Return the tables that the statement writes, or none if unknown."""
        return statement_facts.written_tables(self._statement.body)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the statement's parameter values."""
        control_statements.check_runs(self._statement)
        return self._statement.request(document, context)

    def prepare_rows(self, rows: Rows, context: StepContext) -> Rows | None:
        """Return the parameter values of a batch of documents."""
        control_statements.check_runs(self._statement)
        return self._statement.values_of_batch(rows, context)

    async def _write(self, client: Sql, bodies: Rows, call: CallContext, *, alone: bool) -> Written:
        if self.returned_columns and not (alone or self._is_call or call.save_results):
            raise refuse_batches("the statement returns rows")
        statement = await client.statement(self._statement, call)
        procedure = CallStatement(statement, exactly_once=self._exactly_once)
        if procedure.applies_to(client):
            in_transaction = partial(super()._write, client, bodies, call, alone=alone)
            return await procedure.write(client, bodies, call, in_transaction, alone=alone)
        client.dialect.check_statement(statement)
        return await super()._write(client, bodies, call, alone=alone)

    async def _run_prepared(self, client: Sql, rows: Rows, call: CallContext, /) -> Written | None:
        if len(rows) > 1:
            return None
        values = client.dialect.marked_parameters(rows.values()[0], rows.types)
        statement = self._statement.in_dialect(client.dialect.syntax)
        return await statements.execute(
            client, statement, values, call, exactly_once=self._exactly_once
        )

    def _sent(self, write: TableWrite) -> Statement:
        return self._statement.in_dialect(write.writer.dialect.syntax)

    async def _apply(self, write: TableWrite, rows: Rows) -> None:
        await self._watch_settings(write, rows)
        async with own_temporary_tables(write.writer, len(rows)):
            if insert := await self._checked_insert(write):
                await selected_inserts.execute(write.writer, self._sent(write), insert, rows)
            else:
                await write.writer.execute(self._sent(write), rows)

    async def _apply_with_results(
        self, client: Sql, write: TableWrite, rows: Rows, /
    ) -> list[TypedResult]:
        results, room = list[TypedResult](), client.rows_max
        async for count, result in self._outcomes(write, rows):
            returned = await returned_rows.read(client, write.writer.connection, result)
            if (room := room - len(returned[0])) < 0:
                raise refuse_batches("the statements return too many rows together")
            reply = self._reply(Request("", None), Written(None, count, results=[returned]))
            results.append((reply.values[0], reply.types))
        return results

    async def _outcomes(self, write: TableWrite, rows: Rows) -> AsyncIterator[StatementOutcome]:
        """Yield the row count and the returned rows of each statement, before the next one runs."""
        writer, counts = write.writer, write.writer.counts
        if not await self._checked_insert(write) and (
            outcomes := await writer.execute_together(self._sent(write), rows)
        ):
            for outcome in outcomes:
                yield outcome
            return
        for at in range(len(rows)):
            before = counts.changed
            await self._apply(write, rows.slice(at, at + 1))
            yield counts.changed - before, counts.result if self.returned_columns else None

    async def _checked_insert(self, write: TableWrite) -> selected_inserts.SelectedInsert | None:
        if self._table_rules == "trust":
            return None
        return await selected_inserts.needs_check(write.writer, self._sent(write))

    async def _find_refused(
        self, write: TableWrite, rows: Rows, _cause: StepError, /
    ) -> Refusals | None:
        if await self._checked_insert(write):
            return None
        await self._watch_settings(write, rows)
        async with own_temporary_tables(write.writer, len(rows)):
            return await write.writer.find_refused_executions(self._sent(write), rows)

    async def _watch_settings(self, write: TableWrite, rows: Rows) -> None:
        dialect, connection = write.writer.dialect, write.writer.connection
        if self.leaves_session_state and isinstance(dialect, Postgresql):
            values = chain.from_iterable(
                row.values() for row in rows.slice(0, _NAMING_ROWS_MAX).values()
            )
            await dialect.watch_settings(connection, self._statement.source, values)

    async def _can_roll_back(self, write: TableWrite) -> bool:
        return await write.writer.can_roll_back(self._sent(write))

    async def _receipt(self, write: TableWrite, sent: int) -> Receipt | None:
        return await write.writer.statement_receipt(self._sent(write), sent)

    async def _returned_rows(
        self, client: Sql, write: TableWrite, call: CallContext, /, *, alone: bool
    ) -> list[TypedResult]:
        counts = write.writer.counts
        if self.returned_columns is None or not (alone or counts.returned):
            return []
        if not alone:
            raise refuse_batches("the procedure returns rows")
        key = call.effect_key if self._exactly_once else None
        return await returned_rows.of_write(client, write.writer.connection, counts, key)

    def _reply(self, request: Request, written: Written, /) -> Reply:
        return returned_rows.added_to(super()._reply(request, written), written.results)
