"""Call stored functions and procedures in MariaDB and MySQL."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors import sql_mysql_errors
from molecule.connectors.sql_mysql_values import column_value
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy import CursorResult
    from sqlalchemy.ext.asyncio import AsyncConnection

_ROUTINE: Final = """
    SELECT r.routine_type AS kind, p.parameter_name AS name, p.parameter_mode AS mode,
        p.dtd_identifier AS declared
    FROM information_schema.routines r
    LEFT JOIN information_schema.parameters p
        ON p.specific_schema = r.routine_schema AND p.specific_name = r.specific_name
        AND p.routine_type = r.routine_type AND p.ordinal_position > 0
    WHERE r.routine_schema = coalesce(:schema, database()) AND r.routine_name = :name
    ORDER BY r.routine_type, p.ordinal_position
"""


async def call(
    connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
) -> "CursorResult[Any]":
    """Call a routine and return its first result set, or else its OUT parameters.

    Every parameter that is not OUT requires a value.
    """
    from sqlalchemy import text

    schema, _, name = routine.rpartition(".")
    asked = await connection.execute(text(_ROUTINE), {"schema": schema or None, "name": name})
    found = asked.mappings().all()
    if len({row["kind"] for row in found}) != 1:
        told = f"{routine} does not exist, or it names both a function and a procedure"
        raise StepError(told, error_class=ErrorClass.PERMANENT, error_code="statement")
    parameters = [row for row in found if row["name"] is not None]
    given = _given(routine, parameters, values)
    called = ".".join(f"`{part}`" for part in routine.split("."))
    if found[0]["kind"] == "FUNCTION":
        words = ", ".join(f":{each}" for each in given)
        return await connection.execute(text(f"SELECT {called}({words}) AS `{name}`"), given)
    outs = [str(row["name"]) for row in parameters if row["mode"] != "IN"]
    for out in outs:
        await connection.execute(text(f"SET @molecule_{out} = :value"), {"value": given.pop(out)})
    words = ", ".join(
        f"@molecule_{row['name']}" if row["name"] in outs else f":{row['name']}"
        for row in parameters
    )
    await connection.exec_driver_sql("SAVEPOINT molecule_call")
    result = await connection.execute(text(f"CALL {called}({words})"), given)
    await _check_open(connection, routine)
    if result.returns_rows or not outs:
        return result
    columns = ", ".join(f"@molecule_{out} AS `{out}`" for out in outs)
    return await connection.exec_driver_sql(f"SELECT {columns}")


def _given(
    routine: str, parameters: Sequence[Mapping[Any, Any]], values: Mapping[str, Any]
) -> dict[str, Any]:
    """Validate and convert the values, and return them in parameter order."""
    known = {str(row["name"]): row for row in parameters}
    for name in values:
        if name not in known:
            raise data_error(f"{name}: {routine} has no such parameter", field=name)
    given = {}
    for name, row in known.items():
        if name not in values and row["mode"] != "OUT":
            raise data_error(f"{name}: {routine} requires a value for this parameter", field=name)
        given[name] = column_value(name, values.get(name), str(row["declared"]).lower())
    return given


async def _check_open(connection: "AsyncConnection", routine: str) -> None:
    """Raise `StepError` if the procedure ended the caller's transaction by committing."""
    from sqlalchemy import exc

    try:
        await connection.exec_driver_sql("RELEASE SAVEPOINT molecule_call")
    except exc.DBAPIError as lost:
        if sql_mysql_errors.code_of(lost) != sql_mysql_errors.NO_SAVEPOINT:
            raise
        raise StepError(
            f"{routine} committed the transaction, so its changes cannot be rolled back; "
            "remove COMMIT and DDL statements from it",
            error_class=ErrorClass.PERMANENT,
            error_code="committed_itself",
        ) from None
