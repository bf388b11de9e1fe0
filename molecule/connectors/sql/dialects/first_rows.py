"""Fetch only the first rows of a result, so that a huge result cannot exhaust a worker's memory."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeAlias

if TYPE_CHECKING:
    from sqlalchemy import Connection, CursorResult
    from sqlalchemy.ext.asyncio import AsyncConnection

Result: TypeAlias = "CursorResult[Any] | FirstRows"


@dataclass(slots=True)
class FirstRows:
    """The fetched rows, with the part of `CursorResult`'s interface that the operations use."""

    names: Sequence[str]
    rows: Sequence[Any]
    returns_rows = True
    rowcount = -1

    def keys(self) -> Sequence[str]:
        """Return the column names."""
        return self.names

    def fetchmany(self, size: int) -> Sequence[Any]:
        """Remove and return the next rows."""
        rows, self.rows = self.rows[:size], self.rows[size:]
        return rows


async def execute(
    connection: "AsyncConnection",
    sql: str,
    values: Mapping[str, Any],
    limit: int | None,
    *,
    must_disconnect: bool = False,
) -> Result:
    """Run a statement, and fetch at most `limit` rows.

    `must_disconnect` means that only closing the connection stops the server from sending the rest.
    """
    from sqlalchemy import text

    if limit is None:
        return await connection.execute(text(sql), values)

    def fetch(blocking: "Connection") -> Result:
        result = blocking.execute(text(sql), values, execution_options={"stream_results": True})
        if not result.returns_rows:
            return result
        first = FirstRows(list(result.keys()), result.fetchmany(limit))
        if must_disconnect and len(first.rows) == limit:
            blocking.connection.driver_connection.close()  # type: ignore[union-attr]
            blocking.invalidate()
        else:
            result.close()
        return first

    return await connection.run_sync(fetch)
