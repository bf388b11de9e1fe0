"""Call stored functions and procedures in SQL Server."""

from collections.abc import Mapping
from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.dialects.base import named_arguments, statement_error
from molecule.connectors.sql.dialects.first_rows import Result
from molecule.connectors.sql.dialects.routine_results import (
    RoutineCall,
    RoutineResults,
    all_result_sets,
)
from molecule.connectors.sql.dialects.sqlserver import errors
from molecule.connectors.sql.dialects.sqlserver.catalog import quoted
from molecule.connectors.sql.dialects.sqlserver.values import DECLARED_TYPE, argument_value
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_ROUTINE: Final = f"""
    SELECT RTRIM(o.type) AS kind, p.name AS name, p.is_output AS is_output,
        {DECLARED_TYPE.format("p")} AS declared
    FROM sys.objects o
    LEFT JOIN sys.parameters p ON p.object_id = o.object_id AND p.parameter_id > 0
    WHERE o.object_id = OBJECT_ID(:routine_name) AND RTRIM(o.type) IN ('P', 'FN', 'IF', 'TF')
    ORDER BY p.parameter_id
"""  # noqa: S608 - a constant
_STATUS: Final = "molecule_status"
_GUARDED: Final = (
    "BEGIN TRY {} END TRY BEGIN CATCH "
    f"IF ERROR_NUMBER() <> 266 OR ISNULL(@{_STATUS}, 0) = 0 THROW; END CATCH;"
)
"""Stops a procedure at an error that it does not catch, also without XACT_ABORT.

Error 266 follows a procedure's own ROLLBACK, and would hide the status that explains it.
"""
_CHECK_STATUS: Final = f"""
    IF @{_STATUS} <> 0 BEGIN
        DECLARE @molecule_message nvarchar(200) = CONCAT(N'the procedure returned the status ',
            @{_STATUS}, N'. If that is a count or an ID, use sql.call with return_status');
        THROW 50000, @molecule_message, 1;
    END;
"""
_MARK_TRANSACTION: Final = """
    DECLARE @depth int = @@TRANCOUNT, @id bigint = CURRENT_TRANSACTION_ID();
    DROP TABLE IF EXISTS #molecule_call;
    SELECT @id AS id, @depth AS depth INTO #molecule_call;
"""
"""Creates a table that disappears if the procedure rolls back the step's transaction."""
_TRANSACTION_STATE: Final = """
    DECLARE @depth int = @@TRANCOUNT, @id bigint = CURRENT_TRANSACTION_ID(),
        @state varchar(20) = 'rolled back';
    IF OBJECT_ID('tempdb..#molecule_call') IS NOT NULL BEGIN
        SELECT @state = CASE WHEN id <> @id THEN 'committed' ELSE 'open' END FROM #molecule_call;
        SELECT @state += ', nested' FROM #molecule_call WHERE depth < @depth;
        DROP TABLE #molecule_call;
    END;
    SET NOCOUNT OFF; SELECT @state AS transaction_state;
"""
_WIDEST_TYPES: Final = {
    "nvarchar": "nvarchar(max)",
    "varchar": "varchar(max)",
    "varbinary": "varbinary(max)",
    "nchar": "nvarchar(4000)",
    "char": "varchar(8000)",
    "binary": "varbinary(8000)",
}


async def call(
    connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
) -> RoutineResults:
    """Call a routine and return its result sets and its OUTPUT parameters."""
    from sqlalchemy import text

    quoted_name = quoted(routine)
    catalog_result = await connection.execute(text(_ROUTINE), {"routine_name": quoted_name})
    catalog_rows = catalog_result.mappings().all()
    if not catalog_rows:
        message = f"function or procedure {routine} does not exist"
        raise statement_error(message)
    parameters = {
        str(row["name"]).removeprefix("@"): row for row in catalog_rows if row["name"] is not None
    }
    # An OUTPUT parameter may also take a value.
    takes_all = len(values) == len(parameters)
    inputs = [name for name, row in parameters.items() if takes_all or not row["is_output"]]
    arguments = {}
    for parameter, value in named_arguments(routine, values, inputs).items():
        if parameter not in parameters:
            raise data_error(f"{parameter}: {routine} has no such parameter", field=parameter)
        arguments[parameter] = argument_value(
            parameter, value, str(parameters[parameter]["declared"]).lower()
        )
    if catalog_rows[0]["kind"] == "P":
        batch = _procedure_batch(quoted_name, parameters, arguments)
        results, has_rolled_back = await _run_procedure(connection, batch, arguments)
        has_status = results and list(results[-1].keys()) == [_STATUS]
        status = results.pop().fetchmany(1)[0][0] if has_status else None
        has_outputs = any(row["is_output"] for row in parameters.values())
        return RoutineResults(results, has_outputs, status, has_rolled_back)
    for parameter in parameters:
        if parameter not in arguments:
            raise data_error(
                f"{parameter}: {routine} requires a value for this parameter", field=parameter
            )
    placeholders = ", ".join(f":{parameter}" for parameter in parameters)
    name = routine.rpartition(".")[2]
    if catalog_rows[0]["kind"] != "FN":
        # The names come from the database's own catalog.
        query = f"SELECT * FROM {quoted_name}({placeholders})"  # noqa: S608
    else:
        # Without a schema, the name is taken for a built-in function.
        owner = "" if "." in routine else "[dbo]."
        query = f"SELECT {owner}{quoted_name}({placeholders}) AS [{name}]"
    return RoutineResults.of(await connection.execute(text(query), arguments))


def with_status_check(statement: Statement) -> Statement:
    """Return a process's own statement, which fails if it calls a procedure that reports so."""
    if statement.text.first_keyword not in ("EXEC", "EXECUTE"):
        return statement
    keyword, *rest = islice(statement.text.tokens(), 3)
    # These forms run a string, change the user, or assign the status themselves.
    if {"(", "AS", "="}.intersection(token.text.upper() for token in rest):
        return statement
    call = f"EXEC @{_STATUS} = {statement.body[keyword.end :].lstrip()}"
    return statement.rewritten(f"DECLARE @{_STATUS} int; {call}\n;{_CHECK_STATUS}")


async def _run_procedure(
    connection: "AsyncConnection", batch: str, arguments: Mapping[str, Any]
) -> tuple[list[Result], bool]:
    """Run a procedure, and return its results and whether it has rolled back the transaction.

    A procedure's own BEGIN TRANSACTION and COMMIT only nest in that transaction. A COMMIT without a
    BEGIN TRANSACTION ends it, and so does any full ROLLBACK.
    """
    from sqlalchemy import exc

    async def read_state() -> str:
        return str((await connection.exec_driver_sql(_TRANSACTION_STATE)).scalar_one())

    running = RoutineCall.of(connection)
    adapter: Any = (await connection.get_raw_connection()).dbapi_connection
    await connection.exec_driver_sql(_MARK_TRANSACTION)
    if running.may_catch_errors:
        batch = f"SET XACT_ABORT OFF; {batch}"
    running.may_have_committed = True
    adapter.driver_connection.rows_limit = running.rows_max + 1
    try:
        results = await all_result_sets(connection, batch, arguments)
    except exc.DBAPIError as failure:
        with suppress(exc.SQLAlchemyError):  # The outcome then stays unknown.
            running.may_have_committed = (await read_state()).startswith("committed")
        if errors.is_doomed(failure) and not running.may_catch_errors:
            raise StepError(
                f"{running.name} has caught an error, and XACT_ABORT has then ended the whole "
                "transaction; call it outside a `transaction` block, or start the procedure with "
                "SET XACT_ABORT OFF",
                error_class=ErrorClass.PERMANENT,
                error_code="caught_error",
            ) from failure
        raise
    finally:
        adapter.driver_connection.rows_limit = None
    state = await read_state()
    running.may_have_committed = not state.startswith("open")
    if state.endswith("nested"):
        raise statement_error(
            f"{running.name} has left its own transaction open, so the step cannot commit; "
            "end each BEGIN TRANSACTION in the procedure with a COMMIT"
        )
    return results, state.startswith("rolled back")


def _variable_type(declared: str) -> str:
    """Return the type of a variable that holds an OUTPUT parameter without loss."""
    kind = declared.partition("(")[0]
    return declared if kind in ("decimal", "numeric") else _WIDEST_TYPES.get(kind, kind)


def _procedure_batch(
    quoted_name: str, parameters: Mapping[str, Mapping[Any, Any]], arguments: Mapping[str, Any]
) -> str:
    """Build the batch that executes a procedure. Omitted parameters use their defaults."""
    out_names = [parameter for parameter, row in parameters.items() if row["is_output"]]
    # Each row count would be a further result to read.
    lines = [f"SET NOCOUNT ON; DECLARE @{_STATUS} int;"]
    for parameter in out_names:
        declared = str(parameters[parameter]["declared"]).lower()
        start = f" = :{parameter}" if parameter in arguments else ""
        lines.append(f"DECLARE @{parameter} {_variable_type(declared)}{start};")
    assignments = [f"@{parameter} = @{parameter} OUTPUT" for parameter in out_names]
    assignments += [
        f"@{parameter} = :{parameter}" for parameter in arguments if parameter not in out_names
    ]
    execute = f"EXEC @{_STATUS} = {quoted_name} {', '.join(assignments)};"
    lines.append(_GUARDED.format(execute))
    if out_names:
        lines.append(
            f"SELECT {', '.join(f'@{parameter} AS [{parameter}]' for parameter in out_names)};"
        )
    lines.append(f"SELECT @{_STATUS} AS {_STATUS};")
    return " ".join(lines)
