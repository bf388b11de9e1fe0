"""Reuse the driver's cursors, so that a statement costs one round trip to its thread, not three.

SQLite has a single writer, which holds the lock during every round trip of its transaction. On a
busy event loop, those round trips take far longer than the statements.

Invariant: a cursor is reused only after its statement has run to the end, so it holds no lock.
"""

from collections.abc import Awaitable, Callable, Generator
from typing import Any, Self


class ReusedCursor:
    """The cursor of one statement, with the part of aiosqlite's interface that SQLAlchemy uses."""

    def __init__(self, open_cursor: Callable[[], Awaitable[Any]], spare: list[Any]) -> None:
        self._open_cursor, self._spare = open_cursor, spare
        self._cursor: Any = None
        self._is_finished = False
        self.description: Any = None
        self.rowcount, self.lastrowid = -1, None

    def __await__(self) -> Generator[Any, None, Self]:
        # SQLAlchemy 2.0 awaits a new cursor, and 2.1 enters it.
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        self._cursor = self._spare.pop() if self._spare else await self._open_cursor()
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.close()

    async def execute(self, sql: str, parameters: Any = None) -> None:
        """Run a statement."""
        await self._run(self._cursor.execute(sql, parameters))

    async def executemany(self, sql: str, parameters: Any) -> None:
        """Run a statement once for each set of parameters."""
        await self._run(self._cursor.executemany(sql, parameters))

    async def fetchall(self) -> Any:
        """Return all rows of the statement."""
        rows = await self._cursor.fetchall()
        self.rowcount, self._is_finished = self._cursor.rowcount, True
        return rows

    async def fetchmany(self, size: int) -> Any:
        """Return the next rows of the statement."""
        rows = await self._cursor.fetchmany(size)
        self._is_finished = len(rows) < size
        return rows

    async def close(self) -> None:
        """Keep the driver's cursor for the next statement, or close it if it is unfinished."""
        cursor, self._cursor = self._cursor, None
        if cursor is not None and self._is_finished:
            self._spare.append(cursor)
        elif cursor is not None:
            await cursor.close()

    async def _run(self, statement: Awaitable[object]) -> None:
        self._is_finished = False
        await statement
        cursor = self._cursor
        self.description, self._is_finished = cursor.description, cursor.description is None
        self.rowcount, self.lastrowid = cursor.rowcount, cursor.lastrowid


def reuse_cursors(connection: Any, _record: Any) -> None:
    """Make a new connection reuse its cursors. This handles SQLAlchemy's `connect` event."""
    driver = connection.driver_connection
    open_cursor, spare = driver.cursor, list[Any]()
    driver.cursor = lambda: ReusedCursor(open_cursor, spare)
