"""Call stored functions and procedures in SQL Server."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql_sqlserver_values import column_value
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy import CursorResult
    from sqlalchemy.ext.asyncio import AsyncConnection

_ROUTINE: Final = """
    SELECT RTRIM(o.type) AS kind, p.name AS name, p.is_output AS is_output,
        TYPE_NAME(p.system_type_id) AS declared
    FROM sys.objects o
    LEFT JOIN sys.parameters p ON p.object_id = o.object_id AND p.parameter_id > 0
    WHERE o.object_id = OBJECT_ID(:told) AND RTRIM(o.type) IN ('P', 'FN', 'IF', 'TF')
    ORDER BY p.parameter_id
"""
_LONG: Final = {
    "nvarchar": "nvarchar(max)",
    "varchar": "varchar(max)",
    "varbinary": "varbinary(max)",
    "nchar": "nvarchar(4000)",
    "char": "varchar(8000)",
    "binary": "varbinary(8000)",
    "decimal": "decimal(38, 10)",
    "numeric": "numeric(38, 10)",
}


async def call(
    connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
) -> "CursorResult[Any]":
    """Call a routine and return its first result set, or its OUTPUT parameters if any."""
    from sqlalchemy import text

    called = ".".join(f"[{part}]" for part in routine.split("."))
    asked = await connection.execute(text(_ROUTINE), {"told": called})
    found = asked.mappings().all()
    if not found:
        told = f"function or procedure {routine} does not exist"
        raise StepError(told, error_class=ErrorClass.PERMANENT, error_code="statement")
    known = {str(row["name"]).removeprefix("@"): row for row in found if row["name"] is not None}
    given = {}
    for each, value in values.items():
        if each not in known:
            raise data_error(f"{each}: {routine} has no such parameter", field=each)
        given[each] = column_value(each, value, str(known[each]["declared"]).lower())
    if found[0]["kind"] == "P":
        return await connection.execute(text(_procedure(called, known, given)), given)
    for each in known:
        if each not in given:
            raise data_error(f"{each}: {routine} requires a value for this parameter", field=each)
    words = ", ".join(f":{each}" for each in known)
    name = routine.rpartition(".")[2]
    if found[0]["kind"] != "FN":
        return await connection.execute(text(f"SELECT * FROM {called}({words})"), given)  # noqa: S608 - names of the catalogue
    # Without a schema, the name is taken for a built-in function.
    owner = "" if "." in routine else "[dbo]."
    return await connection.execute(text(f"SELECT {owner}{called}({words}) AS [{name}]"), given)


def _procedure(
    called: str, known: Mapping[str, Mapping[Any, Any]], given: Mapping[str, Any]
) -> str:
    """Build the batch that executes a procedure. Omitted parameters use their defaults."""
    outs = [each for each, row in known.items() if row["is_output"]]
    # Otherwise row counts would precede the result set.
    lines = ["SET NOCOUNT ON;"]
    for each in outs:
        declared = str(known[each]["declared"]).lower()
        start = f" = :{each}" if each in given else ""
        lines.append(f"DECLARE @{each} {_LONG.get(declared, declared)}{start};")
    words = [f"@{each} = @{each} OUTPUT" for each in outs]
    words += [f"@{each} = :{each}" for each in given if each not in outs]
    lines.append(f"EXEC {called} {', '.join(words)};")
    if outs:
        lines.append(f"SELECT {', '.join(f'@{each} AS [{each}]' for each in outs)};")
    return " ".join(lines)
