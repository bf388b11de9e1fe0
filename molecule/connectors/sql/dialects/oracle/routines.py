"""Call standalone stored functions and procedures in Oracle. Packages are not supported."""

import datetime as dt
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.dialects.base import named_arguments, statement_error
from molecule.connectors.sql.dialects.oracle import catalog
from molecule.connectors.sql.dialects.oracle.values import column_value
from molecule.connectors.sql.dialects.routine_results import RoutineResults
from molecule.expression.expression import data_error

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_ROUTINE: Final = """
    SELECT o.object_type AS kind, a.argument_name AS name, a.in_out AS way, a.data_type AS declared
    FROM all_objects o
    LEFT JOIN all_arguments a ON a.object_id = o.object_id AND a.data_level = 0
        AND a.data_type IS NOT NULL
    WHERE o.owner = COALESCE(:schema_name, SYS_CONTEXT('USERENV', 'CURRENT_SCHEMA'))
        AND o.object_name = :object_name AND o.object_type IN ('FUNCTION', 'PROCEDURE')
    ORDER BY a.position
"""
_RESULT: Final = "molecule_result"


async def call(
    connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
) -> RoutineResults:
    """Call a routine and return one row with its return value and OUT parameters.

    Omitted parameters use their defaults. An IN OUT parameter that is given a value is not
    returned.
    """
    from sqlalchemy import outparam, text

    schema, _, name = routine.rpartition(".")
    catalog_rows = await catalog.describe(
        connection, _ROUTINE, schema.upper() or None, name.upper()
    )
    if not catalog_rows:
        message = f"function or procedure {routine} does not exist"
        raise statement_error(message)
    parameters = {str(row["name"]).lower(): row for row in catalog_rows if row["name"] is not None}
    inputs = [parameter for parameter, row in parameters.items() if row["way"] != "OUT"]
    arguments = {}
    for parameter, value in named_arguments(routine, values, inputs).items():
        if parameter not in parameters:
            raise data_error(f"{parameter}: {routine} has no such parameter", field=parameter)
        arguments[parameter] = column_value(
            parameter, value, str(parameters[parameter]["declared"]).lower()
        )
    out_parameters = {
        parameter: row
        for parameter, row in parameters.items()
        if row["way"] != "IN" and parameter not in arguments
    }
    if catalog_rows[0]["kind"] == "FUNCTION":
        out_parameters[_RESULT] = next(row for row in catalog_rows if row["name"] is None)
    argument_list = ", ".join(
        f'"{parameter.upper()}" => :{parameter}'
        for parameter in sorted({*arguments, *out_parameters} & {*parameters})
    )
    quoted_name = ".".join(f'"{part.upper()}"' for part in routine.split(".") if part)
    start = f":{_RESULT} := " if _RESULT in out_parameters else ""
    block = f"BEGIN {start}{quoted_name}{f'({argument_list})' if argument_list else ''}; END;"
    statement = text(block).bindparams(
        *(
            outparam(parameter, _out_type(str(row["declared"])))
            for parameter, row in out_parameters.items()
        )
    )
    result = await connection.execute(statement, arguments)
    if not out_parameters:
        return RoutineResults(())
    filled: Any = result
    arguments = {
        name if parameter == _RESULT else parameter: _rebindable(filled.out_parameters[parameter])
        for parameter in out_parameters
    }
    columns = ", ".join(f":{parameter} AS {parameter}" for parameter in arguments)
    query = f"SELECT {columns} FROM dual"  # noqa: S608 - names come from the catalog
    return RoutineResults.of(await connection.execute(text(query), arguments))


def _rebindable(value: Any) -> Any:
    """Return a timestamp as a string, because the driver would bind it in whole seconds."""
    return value.isoformat() if isinstance(value, dt.datetime) else value


def _out_type(declared: str) -> Any:
    """Return the SQLAlchemy type in which an OUT parameter is returned."""
    from sqlalchemy import TIMESTAMP, Numeric, String

    if declared in ("NUMBER", "FLOAT", "BINARY_INTEGER", "PL/SQL PLS INTEGER"):
        return Numeric()
    if declared.startswith(("DATE", "TIMESTAMP")):
        return TIMESTAMP(timezone="ZONE" in declared)
    return String(32767)
