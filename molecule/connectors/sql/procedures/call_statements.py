"""Run the CALL of an `sql.execute` step whose procedure may commit."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import replace
from typing import Final

from molecule.component.batches.contract import refuse_batches
from molecule.component.contract import CallContext
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.pools import callers
from molecule.connectors.sql import returned_rows
from molecule.connectors.sql.bulk import effect_ledger
from molecule.connectors.sql.bulk.table_writer import TableWriter
from molecule.connectors.sql.bulk.writing import Written
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.mysql import procedure_calls as mysql_calls
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.routine_results import RoutineCall
from molecule.connectors.sql.dialects.value_conversion import statement_values
from molecule.connectors.sql.procedures.own_commits import ProcedureRun, must_commit
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey

_KEY_SUFFIX: Final = " call"
"""A statement's ordinary key means that it is done. This one means only that it has started."""
_DUPLICATE_TABLE: Final = "42P07"
_HAS_TEMPORARY_TABLES: Final = """
    SELECT pg_my_temp_schema() <> 0
        AND EXISTS (SELECT FROM pg_class WHERE relnamespace = pg_my_temp_schema())
"""


@asynccontextmanager
async def own_temporary_tables(writer: TableWriter, documents: int) -> AsyncIterator[None]:
    """Keep the PostgreSQL calls in the block from seeing the temporary tables of each other."""
    if not (isinstance(writer.dialect, Postgresql) and callers.current().isolates_calls):
        yield
        return
    run, reason = writer.connection.exec_driver_sql, "the procedure creates temporary tables"
    await run("DISCARD TEMP")
    try:
        yield
    except Exception as failure:
        state = getattr(getattr(failure, "orig", failure), "sqlstate", None)
        if documents > 1 and state == _DUPLICATE_TABLE:
            raise refuse_batches(reason) from None
        raise
    if documents > 1 and (await run(_HAS_TEMPORARY_TABLES)).scalar():
        raise refuse_batches(reason)


class CallStatement:
    """A step's statement, if that calls a procedure."""

    def __init__(self, statement: Statement, *, exactly_once: bool) -> None:
        self._statement, self._exactly_once = statement, exactly_once
        self.keyword = statement.text.first_keyword

    def applies_to(self, client: Sql) -> bool:
        """Return whether `write` must run the statement. No other kind can commit."""
        if isinstance(client.dialect, Postgresql):
            return self.keyword in ("CALL", "DO")
        return self.keyword == "CALL" and isinstance(client.dialect, Mysql)

    async def write(
        self,
        client: Sql,
        rows: Rows,
        call: CallContext,
        in_transaction: Callable[[], Awaitable[Written]],
        *,
        alone: bool,
    ) -> Written:
        """Run the statement. PostgreSQL first tries it in a transaction, which refuses a commit."""
        is_postgresql = isinstance(client.dialect, Postgresql)
        if is_postgresql and not await self._has_started(client, call, alone=alone):
            try:
                return await in_transaction()
            except StepError as error:
                if not must_commit(error):
                    raise
        if not alone:
            raise refuse_batches("the procedure may commit")
        return await self._call(client, rows, call)

    async def _has_started(self, client: Sql, call: CallContext, *, alone: bool) -> bool:
        """Return whether an earlier attempt ran outside a transaction, as this one might not."""
        keys = call.row_keys
        is_first = keys is not None and keys.scope and not (call.may_repeat or call.is_once)
        if not self._exactly_once or is_first:
            return False
        listed = [call.effect_key] if alone or keys is None else keys.all()
        async with client.read_only(call) as connection:
            return await effect_ledger.exists(
                client, connection
            ) and await effect_ledger.is_claimed(
                client, connection, *(key + _KEY_SUFFIX for key in listed)
            )

    async def _call(self, client: Sql, rows: Rows, call: CallContext) -> Written:
        dialect, statement = client.dialect, self._statement
        call = replace(call, effect_key=EffectKey(call.effect_key + _KEY_SUFFIX))
        routine = RoutineCall(
            f"`{statement.summary}`",
            call,
            client.rows_max,
            stop_query=client.stop_mysql_query,
            is_outside_transaction=True,
        )
        run = ProcedureRun(client, call, routine, self._exactly_once)
        values = dialect.marked_parameters(rows.values()[0], rows.types)
        async with run.transaction() as connection:
            if earlier := await run.earlier_result(connection):
                return Written(None, is_repeat=True, results=[earlier])
            if isinstance(dialect, Postgresql):
                results = [await dialect.run_procedure(connection, statement, values)]
            else:
                converted = statement_values(values, exact_fractions=True)
                results = await mysql_calls.run(
                    connection,
                    lambda literal: statement.substitute(lambda name: literal(converted[name])),
                )
            routine.has_returned = True
            returned = await returned_rows.read(client, connection, next(iter(results), None))
            await run.store(connection, returned)
        return Written(None, routine.changed, results=[returned])
