"""Call stored functions and procedures in SQL Server."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.dialects.base import named_arguments, statement_error
from molecule.connectors.sql.dialects.routine_results import RoutineResults, all_result_sets
from molecule.connectors.sql.dialects.sqlserver.values import DECLARED_TYPE, argument_value
from molecule.expression.expression import data_error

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
        return RoutineResults(
            await all_result_sets(connection, batch, arguments),
            joins_last=any(row["is_output"] for row in parameters.values()),
        )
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


def quoted(name: str) -> str:
    """Quote a validated `name` or `schema.name`."""
    return ".".join(f"[{part}]" for part in name.split("."))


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
    lines = ["SET NOCOUNT ON;"]
    for parameter in out_names:
        declared = str(parameters[parameter]["declared"]).lower()
        start = f" = :{parameter}" if parameter in arguments else ""
        lines.append(f"DECLARE @{parameter} {_variable_type(declared)}{start};")
    assignments = [f"@{parameter} = @{parameter} OUTPUT" for parameter in out_names]
    assignments += [
        f"@{parameter} = :{parameter}" for parameter in arguments if parameter not in out_names
    ]
    lines.append(f"EXEC {quoted_name} {', '.join(assignments)};")
    if out_names:
        lines.append(
            f"SELECT {', '.join(f'@{parameter} AS [{parameter}]' for parameter in out_names)};"
        )
    return " ".join(lines)
