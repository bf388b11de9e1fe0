"""Read the rows that the statement of an `sql.execute` step returns."""

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from molecule.component.contract import Reply
from molecule.component.data_flow import ReturnedColumns
from molecule.connectors.sql import stored_results
from molecule.connectors.sql.bulk.write_counts import WriteCounts
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import statement_error
from molecule.connectors.sql.dialects.first_rows import Result
from molecule.connectors.sql.stored_results import TypedResult
from molecule.connectors.sql.typed_rows import read_typed_rows
from molecule.model.types.field_types import NO_TYPES, nest
from molecule.support.sql_tokens import SqlText

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_FIELD: Final = "returned"


def is_call(text: SqlText) -> bool:
    """Return whether a statement calls a procedure, whose outputs only the database knows."""
    return text.first_keyword in ("CALL", "EXEC", "EXECUTE")


def declared_by(text: SqlText) -> ReturnedColumns | None:
    """Return the columns that a statement may return, or None if it asks for none."""
    if is_call(text):
        return ReturnedColumns(field=_FIELD)
    words, depth = [token.text for token in text.tokens()], 0
    for at, word in enumerate(words[:-1]):
        depth += (word == "(") - (word == ")")
        is_output = word.upper() == "OUTPUT" and words[at + 1].upper() in ("INSERTED", "DELETED")
        # A clause inside parentheses feeds the rest of the statement.
        if not depth and (is_output or word.upper() == "RETURNING"):
            later = [one.strip('"`[]') for one in words[at + 1 :]]
            names = frozenset((*later, *map(str.lower, later))) - set(",.;()")
            return ReturnedColumns(None if "*" in names else names, _FIELD)
    return None


async def read(client: Sql, connection: "AsyncConnection", result: Result | None) -> TypedResult:
    """Return the rows of a result, and their types."""
    if result is None:
        return [], NO_TYPES
    rows = await read_typed_rows(connection, result, client.dialect, rows_max=client.rows_max)
    if rows is None:
        raise statement_error(
            f"the statement returns more than {client.rows_max} rows (rows_max); return fewer"
        )
    return list(rows), rows.shared_types()


async def of_write(
    client: Sql, connection: "AsyncConnection", counts: WriteCounts, key: str | None
) -> list[TypedResult]:
    """Return the rows of one document. With its effect key, a repeat gets the same rows."""
    if key is not None and counts.already_written:
        if await stored_results.find_result(client.dialect, connection, key) is None:
            return []
        return [await stored_results.load_result(client.dialect, connection, key)]
    rows, types = await read(client, connection, counts.result)
    if key is not None and rows:
        await stored_results.store_result(client.dialect, connection, key, rows, types)
    return [(rows, types)]


def added_to(reply: Reply, results: Sequence[TypedResult]) -> Reply:
    """Return the reply of a statement with the rows that it has returned, if any."""
    rows, types = results[0] if results else ([], NO_TYPES)
    if not rows:
        return reply
    own_types = {_FIELD: nest(types)} if types else NO_TYPES
    return replace(reply, values=({**reply.values[0], _FIELD: rows},), types=own_types)
