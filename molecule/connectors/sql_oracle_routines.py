"""Call standalone stored functions and procedures in Oracle. Packages are not supported."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql_oracle_values import column_value
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

if TYPE_CHECKING:
    from sqlalchemy import CursorResult
    from sqlalchemy.ext.asyncio import AsyncConnection

_ROUTINE: Final = """
    SELECT o.object_type AS kind, a.argument_name AS name, a.in_out AS way, a.data_type AS declared
    FROM all_objects o
    LEFT JOIN all_arguments a ON a.object_id = o.object_id AND a.data_level = 0
        AND a.data_type IS NOT NULL
    WHERE o.owner = COALESCE(:place, SYS_CONTEXT('USERENV', 'CURRENT_SCHEMA'))
        AND o.object_name = :told AND o.object_type IN ('FUNCTION', 'PROCEDURE')
    ORDER BY a.position
"""
_RESULT: Final = "molecule_result"


async def call(
    connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
) -> "CursorResult[Any]":
    """Call a routine and return one row with its return value and OUT parameters.

    Omitted parameters use their defaults. An IN OUT parameter that is given a value is not
    returned.
    """
    from sqlalchemy import outparam, text

    schema, _, name = routine.rpartition(".")
    asked = await connection.execute(
        text(_ROUTINE), {"place": schema.upper() or None, "told": name.upper()}
    )
    found = asked.mappings().all()
    if not found:
        told = f"function or procedure {routine} does not exist"
        raise StepError(told, error_class=ErrorClass.PERMANENT, error_code="statement")
    known = {str(row["name"]).lower(): row for row in found if row["name"] is not None}
    given = {}
    for each, value in values.items():
        if each not in known:
            raise data_error(f"{each}: {routine} has no such parameter", field=each)
        given[each] = column_value(each, value, str(known[each]["declared"]).lower())
    outs = {each: row for each, row in known.items() if row["way"] != "IN" and each not in given}
    if found[0]["kind"] == "FUNCTION":
        outs[_RESULT] = next(row for row in found if row["name"] is None)
    written = ", ".join(
        f'"{each.upper()}" => :{each}' for each in sorted({*given, *outs} & {*known})
    )
    called = ".".join(f'"{part.upper()}"' for part in routine.split(".") if part)
    start = f":{_RESULT} := " if _RESULT in outs else ""
    block = f"BEGIN {start}{called}{f'({written})' if written else ''}; END;"
    statement = text(block).bindparams(
        *(outparam(each, _type(str(row["declared"]))) for each, row in outs.items())
    )
    result = await connection.execute(statement, given)
    if not outs:
        return result
    filled: Any = result
    given = {name if each == _RESULT else each: filled.out_parameters[each] for each in outs}
    columns = ", ".join(f":{each} AS {each}" for each in given)
    return await connection.execute(text(f"SELECT {columns} FROM dual"), given)  # noqa: S608 - names of the catalogue


def _type(declared: str) -> Any:
    """Return the SQLAlchemy type in which an OUT parameter is returned."""
    from sqlalchemy import DateTime, Numeric, String

    if declared in ("NUMBER", "FLOAT", "BINARY_INTEGER", "PL/SQL PLS INTEGER"):
        return Numeric()
    if declared.startswith(("DATE", "TIMESTAMP")):
        return DateTime(timezone="ZONE" in declared)
    return String(32767)
