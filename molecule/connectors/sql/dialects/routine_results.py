"""Collect everything that a stored routine returns."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from molecule.connectors.sql.dialects.first_rows import FirstRows, Result
from molecule.connectors.sql.dialects.result_description import ResultDescription

if TYPE_CHECKING:
    from sqlalchemy import Connection
    from sqlalchemy.ext.asyncio import AsyncConnection


@dataclass(frozen=True, slots=True)
class RoutineResults:
    """A routine's result sets in order, and then the row of its output parameters if it has any."""

    results: Sequence[Result]
    joins_last: bool = False
    """Whether each row of the first result also gets the fields of the last result's only row."""

    @classmethod
    def of(cls, result: Result) -> "RoutineResults":
        """Return the results of a routine that has at most one."""
        return cls([result] if result.returns_rows else [])


async def all_result_sets(
    connection: "AsyncConnection", sql: str, values: Mapping[str, Any]
) -> list[Result]:
    """Run a statement to its end, which raises an error that follows a result set."""
    from sqlalchemy import text

    def run(blocking: "Connection") -> list[Result]:
        result, sets = blocking.execute(text(sql), values), list[Result]()
        if not result.returns_rows:
            return sets
        cursor, description = result.context.cursor, ResultDescription(result)
        try:
            while cursor.description:
                names = [column[0] for column in cursor.description]
                rows = list(map(tuple, cursor.fetchall()))
                sets.append(FirstRows(names, rows, None if sets else description))
                cursor.nextset()
        except BaseException as failure:
            if not isinstance(failure, Exception):  # Cancelled with results left to read.
                blocking.invalidate()
            raise
        result.close()
        return sets

    return await connection.run_sync(run)
