"""The `sql.call` operation, which calls a stored function or procedure."""

from typing import TYPE_CHECKING, Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent, ReturnedColumns
from molecule.component.purposes import TransactionRole
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.sql.encoded_bytes import marked_row
from molecule.connector_base.sql.statement import typed_parameters
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import (
    check_identifier,
    check_routine_name,
    statement_error,
)
from molecule.connectors.sql.dialects.first_rows import Result
from molecule.connectors.sql.dialects.oracle.dialect import Oracle
from molecule.connectors.sql.dialects.routine_results import RoutineCall, RoutineResults
from molecule.connectors.sql.procedures.own_commits import ATOMIC, ProcedureRun, must_commit
from molecule.connectors.sql.rows import EXACTLY_ONCE, ROWS, shape_output
from molecule.connectors.sql.time_rules import TimeRules, with_time_rules
from molecule.connectors.sql.typed_rows import TypedRows, read_typed_rows
from molecule.expression.expression import Expression, compile_one, data_error
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import merged_types, nest, shared_fields, unnest

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_NAME_PARTS_MAX: Final = 2


@operation(
    "sql.call",
    Spec(
        title="Call a stored procedure",
        main_fields=("parameters", "arguments", "rows"),
        search_terms=("function",),
        summary="Call a stored function or procedure for each document, and add its outputs.",
        fields={
            "routine": Field.text(
                "Function or procedure, as `name` or `schema.name`, or on Oracle also as "
                "`package.name` or `schema.package.name`. Use lower case "
                "unless the routine was created with a quoted name."
            ),
            "parameters": Field.mapping(
                "Map of parameter names to expressions. Only PostgreSQL applies defaults "
                "to omitted parameters.",
                required=False,
            ),
            "arguments": Field.expression(
                "Instead of `parameters`: expression for a list with a value for each input "
                "parameter, in order. Write null for a missing value.",
                required=False,
            ),
            "rows": ROWS,
            "results": Field.choice(
                "With `first`, the result is the first result set, or else the output "
                "parameters. With `all`, it is one row whose field `results` lists every result "
                "set, followed by the output parameters as a set of one row. A PostgreSQL "
                "`refcursor` is a result set, unless it is `WITH HOLD`. On SQL Server, each row "
                "of the first set also gets the output parameters.",
                ("first", "all"),
                default="first",
            ),
            "return_status": Field.choice(
                "What a SQL Server procedure's return status other than 0 does. `fail` fails the "
                "document. `output` adds the field `return_status` to each row.",
                ("fail", "output"),
                default="fail",
            ),
            "atomic": ATOMIC,
            "exactly_once": EXACTLY_ONCE,
            **time_rules.FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            "transient.definite: lock timeout, pool exhausted, or timeout before the "
            "commit. transient.unknown: timeout during the commit, or any failure after a "
            "procedure may have committed. data: invalid value, constraint violation, unknown "
            "parameter, a return status other than 0, or not exactly one row with "
            "`rows: one`. permanent: routine not found, or more than `rows_max` rows."
        ),
        across_failover=(
            "With `exactly_once`, the call is safely retried and returns the same rows. "
            "Without `exactly_once`, the step is never retried automatically."
        ),
        example=Example(
            config="""
                type: sql.call
                connection: warehouse
                routine: book_payment
                parameters: {account: account, amount: amount}
                rows: one
                output: {into: booking}
                exactly_once: true
            """,
            given=({"account": "A1", "amount": "12.50"},),
            gives=(("call book_payment", {"account": "A1", "amount": "12.50"}),),
        ),
    ),
)
class SqlCall(CoreCapabilities, standard=True):
    """Calls a stored routine. Its effect is `once` by default, as it may not be idempotent."""

    data_flow = DataFlow(Extent.WHOLE, reads_document=False)
    path_settings = ()
    session_state = "writes"
    leaves_session_state = calls_routine = True
    default_output = "keep"
    returned_columns = ReturnedColumns()
    transaction_role = TransactionRole.JOINS

    def __init__(self, config: Config) -> None:
        self.time_rules = TimeRules.of(config)
        self._routine = config.text("routine")
        self._parameters = config.expressions("parameters")
        self._arguments = config.optional_expression("arguments")
        self._by_position = self._arguments and _by_position(self._arguments)
        if self._arguments and self._parameters.items:
            raise InvalidConfig("arguments: cannot be combined with `parameters`")
        self._rows = config.text("rows")
        self._outputs_all = config.text("results") == "all"
        self._exactly_once = config.boolean("exactly_once")
        self._is_atomic = config.boolean("atomic")
        self._return_status = config.text("return_status")
        self.effect = Effect.IDEMPOTENT if self._exactly_once else Effect.ONCE
        check_routine_name(self._routine)
        for name in self._parameters.items:
            check_identifier(name, "parameters")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the routine's parameter values."""
        values, types = typed_parameters(self._parameters, document, context)
        if self._arguments and self._by_position:
            listed = self._arguments.value(document, context.names)
            if not isinstance(listed, list) or not listed:
                message = "arguments: must return a list of values, such as `[id, name]`"
                raise data_error(message, field="arguments")
            values, declared = self._by_position.typed(document, context.names)
            types = unnest(declared)
            values = dict(marked_row(values, types))
        return Request(f"call {self._routine}", values, types=types)

    @with_time_rules
    async def perform(self, client: Sql, request: Request, call: CallContext) -> Reply:
        """Call the routine and return its rows."""
        if self._routine.count(".") >= _NAME_PARTS_MAX and not isinstance(client.dialect, Oracle):
            raise statement_error("routine: must be a name or schema.name, except on Oracle")
        routine = RoutineCall(
            self._routine,
            call,
            client.rows_max,
            self._outputs_all,
            stop_query=client.stop_mysql_query,
        )
        run = ProcedureRun(client, call, routine, self._exactly_once, self._is_atomic)
        try:
            return await self._call(run, request)
        except StepError as error:
            if must_commit(error):
                routine.is_outside_transaction = True
            elif error.error_code == "caught_error" and run.can_start_again:
                routine.may_catch_errors = True
            else:
                raise
        return await self._call(run, request)

    async def _call(self, run: ProcedureRun, request: Request) -> Reply:
        client = run.client
        async with run.transaction() as connection:
            if earlier := await run.earlier_result(connection):
                stored, types = earlier
                return Reply(shape_output(stored or [], self._rows), "already done", types=types)
            parameters = client.dialect.marked_parameters(request.body, request.types)
            returned = await client.dialect.call(connection, self._routine, parameters)
            self._check_status(returned)
            run.routine.has_returned = True
            rows, left_out = await self._read(client, connection, returned)
            listed, types = self._with_status(rows, returned.status), rows.shared_types()
            values = shape_output(listed, self._rows)
            await run.store(connection, (listed, types))
        note = f"; {left_out} later results are output only with `results: all`" if left_out else ""
        return Reply(values, f"{len(rows)} rows{note}", types=types)

    def _check_status(self, returned: RoutineResults) -> None:
        if not returned.status or self._return_status == "output":
            return
        message = f"{self._routine} returned the status {returned.status}"
        if returned.has_rolled_back:
            message += " after a rollback"
        else:
            message += "; if that is a count or an ID, set `return_status: output`"
        raise StepError(message, error_class=ErrorClass.DATA, error_code="return_status")

    def _with_status(self, rows: TypedRows, status: int | None) -> list[dict[str, Any]]:
        if self._return_status == "output":
            return [row | {"return_status": status} for row in list(rows) or [{}]]
        return list(rows)

    async def _read(
        self, client: Sql, connection: "AsyncConnection", returned: RoutineResults
    ) -> tuple[TypedRows, int]:
        """Return the rows to output, and the number of results that they leave out."""
        if self._outputs_all:
            sets = [await _rows(client, connection, one) for one in returned.results]
            listed = list(map(list, sets))
            whole = TypedRows([{"results": listed}])
            if shared := shared_fields([one.shared_types() for one in sets], listed):
                whole.types = {"results": nest(shared)}
            return whole, 0
        if not returned.results:
            return TypedRows(), 0
        first, *later = returned.results
        rows = await _rows(client, connection, first)
        if returned.joins_last and later and rows:
            parameters = await _rows(client, connection, later.pop())
            rows.types = merged_types(parameters.types, rows[0], rows.types)
            rows[:] = [parameters[0] | row for row in rows]
        return rows, len(later)


def _by_position(arguments: Expression) -> Expression:
    """Return an expression for the arguments as an object, in which each has its own type."""
    source = f"$merge($map(({arguments.source}\n), function($v, $i) {{{{$string($i + 1): $v}}}}))"
    return compile_one(source, arguments.engine) if arguments.engine else arguments


async def _rows(client: Sql, connection: "AsyncConnection", result: Result) -> TypedRows:
    rows = await read_typed_rows(connection, result, client.dialect, rows_max=client.rows_max)
    if rows is None:
        raise RoutineCall.of(connection).too_many_rows()
    return rows
