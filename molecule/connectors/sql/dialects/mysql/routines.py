"""Call stored functions and procedures in MariaDB and MySQL."""

from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.dialects.base import named_arguments, statement_error
from molecule.connectors.sql.dialects.first_rows import FirstRows
from molecule.connectors.sql.dialects.mysql import procedure_calls
from molecule.connectors.sql.dialects.mysql.values import column_value, is_printed_rounded
from molecule.connectors.sql.dialects.routine_results import RoutineResults
from molecule.expression.expression import data_error
from molecule.model.types.exact_number import shortest_single

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_ROUTINE: Final = """
    SELECT r.routine_type AS kind, p.parameter_name AS name, p.parameter_mode AS mode,
        p.dtd_identifier AS declared, r.dtd_identifier AS returned
    FROM information_schema.routines r
    LEFT JOIN information_schema.parameters p
        ON p.specific_schema = r.routine_schema AND p.specific_name = r.specific_name
        AND p.routine_type = r.routine_type AND p.ordinal_position > 0
    WHERE r.routine_schema = coalesce(:schema, database()) AND r.routine_name = :name
    ORDER BY r.routine_type, p.ordinal_position
"""


async def call(
    connection: "AsyncConnection", routine: str, values: Mapping[str, Any]
) -> RoutineResults:
    """Call a routine and return its result sets and its OUT parameters.

    Every parameter that is not OUT requires a value.
    """
    from sqlalchemy import text

    schema, _, name = routine.rpartition(".")
    catalog_result = await connection.execute(
        text(_ROUTINE), {"schema": schema or None, "name": name}
    )
    catalog_rows = catalog_result.mappings().all()
    if len({row["kind"] for row in catalog_rows}) != 1:
        message = f"{routine} does not exist, or it names both a function and a procedure"
        raise statement_error(message)
    parameters = [row for row in catalog_rows if row["name"] is not None]
    inputs = [str(row["name"]) for row in parameters if row["mode"] != "OUT"]
    arguments = _bind_arguments(routine, parameters, named_arguments(routine, values, inputs))
    quoted_name = ".".join(f"`{part}`" for part in routine.split("."))
    if catalog_rows[0]["kind"] == "FUNCTION":
        placeholders = ", ".join(f":{each}" for each in arguments)
        if is_printed_rounded(str(catalog_rows[0]["returned"]).lower()):
            query = f"SELECT {quoted_name}({placeholders}) * 1e0"
            wide = (await connection.execute(text(query), arguments)).scalar()
            return RoutineResults([FirstRows([name], [(wide and shortest_single(wide),)])])
        query = f"SELECT {quoted_name}({placeholders}) AS `{name}`"
        return RoutineResults.of(await connection.execute(text(query), arguments))
    out_names = [str(row["name"]) for row in parameters if row["mode"] != "IN"]
    for out in out_names:
        await connection.execute(
            text(f"SET @molecule_{out} = :value"), {"value": arguments.pop(out)}
        )
    names = [str(row["name"]) for row in parameters]

    def statement(literal: Callable[[Any], str]) -> str:
        listed = (f"@molecule_{at}" if at in out_names else literal(arguments[at]) for at in names)
        return f"CALL {quoted_name}({', '.join(listed)})"

    results = await procedure_calls.run(connection, statement)
    if out_names:
        columns = ", ".join(f"@molecule_{out} AS `{out}`" for out in out_names)
        results.append(await connection.exec_driver_sql(f"SELECT {columns}"))
    return RoutineResults(results)


def _bind_arguments(
    routine: str, parameters: Sequence[Mapping[Any, Any]], values: Mapping[str, Any]
) -> dict[str, Any]:
    """Validate and convert the values, and return them in parameter order."""
    by_name = {str(row["name"]): row for row in parameters}
    for name in values:
        if name not in by_name:
            raise data_error(f"{name}: {routine} has no such parameter", field=name)
    arguments = {}
    for name, row in by_name.items():
        if name not in values and row["mode"] != "OUT":
            raise data_error(f"{name}: {routine} requires a value for this parameter", field=name)
        arguments[name] = column_value(name, values.get(name), str(row["declared"]).lower())
    return arguments
