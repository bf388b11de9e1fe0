"""Adapt Microsoft's blocking SQL Server driver to SQLAlchemy's async engine.

Each connection has its own thread, so its calls run in order, even after a cancelled call.
SQLAlchemy loads this module when a connection is opened. The underscore hides it from component
discovery, because it imports an optional library.

Invariant: a statement succeeds only after all of its results were read, because the driver reports
an error only with the result that contains it.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final, Self

from sqlalchemy.connectors.asyncio import (
    AsyncAdapt_dbapi_connection,
    AsyncAdapt_dbapi_cursor,
    AsyncAdapt_dbapi_module,
    AsyncAdapt_dbapi_ss_cursor,
    AsyncAdapt_terminate,
)
from sqlalchemy.dialects.mssql.base import MSExecutionContext
from sqlalchemy.dialects.mssql.mssqlpython import MSDialect_mssqlpython
from sqlalchemy.exc import DBAPIError
from sqlalchemy.util import await_only

from molecule.connectors.sql.dialects import keyword_checks
from molecule.connectors.sql.dialects.sqlserver import errors
from molecule.connectors.sql.dialects.sqlserver.write_batches import OUTCOME
from molecule.support import sql_tokens

_PAGE_ROWS: Final = 1_000
_COUNT_COLUMN: Final = "molecule_row_count"
_COUNT: Final = f"\n;SELECT @@ROWCOUNT AS {_COUNT_COLUMN}"
"""Follows each write, because the first row count that the server sends may be a trigger's."""


class Cursor:
    """An async wrapper of the driver's cursor, which skips results that have no columns."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._raw = connection.raw.cursor()
        self._results: deque[tuple[Any, list[Any]]] = deque()
        self.description: Any = None
        self.rowcount = -1

    async def __aenter__(self) -> Self:
        return self

    def __getattr__(self, name: str) -> Any:
        """Delegate attributes that need no round trip, such as `arraysize`."""
        return getattr(self._raw, name)

    async def execute(self, statement: str, values: Any = None) -> None:
        """Execute one statement."""
        arguments = () if values is None else (values,)
        await self._connection.run(self._execute, statement, *arguments)

    async def executemany(self, statement: str, values: Any) -> None:
        """Execute the statement once for each set of values."""
        await self._connection.run(self._raw.executemany, statement, values)
        await self._connection.run(self._read_results)

    async def fetchall(self) -> Any:
        """Return the rows of the current result set."""
        return self._results[0][1]

    async def nextset(self) -> None:
        """Advance to the next result set. After the last one, `description` is None."""
        self._results.popleft()
        self.description = self._results[0][0] if self._results else None

    async def close(self) -> None:
        """Close the cursor and discard any remaining rows."""
        await self._connection.run(self._raw.close)

    def _execute(self, statement: str, *values: Any) -> None:
        is_write = keyword_checks.changes_rows(sql_tokens.read(statement, "tsql"))
        self._raw.execute(statement + _COUNT if is_write else statement, *values)
        self._read_results()

    def _read_results(self) -> None:
        raw, self._results = self._raw, deque()
        self.rowcount = raw.rowcount
        while True:
            if raw.description and raw.description[0][0] == _COUNT_COLUMN:
                self.rowcount = raw.fetchall()[0][0]
                raw.nextset()
                break
            if raw.description:
                if raw.description[0][0] == OUTCOME:
                    self._results.clear()  # Triggers have sent these.
                self._results.append((raw.description, self._read_rows()))
            if not raw.nextset():
                break
            self.rowcount = -1
        self.description = self._results[0][0] if self._results else None

    def _read_rows(self) -> list[Any]:
        limit, rows = self._connection.rows_limit, list[Any]()
        if limit is None:
            return list(self._raw.fetchall())
        while page := self._raw.fetchmany(_PAGE_ROWS):
            rows += page[: limit - len(rows)]
        return rows


class StreamingCursor(Cursor):
    """A cursor that fetches the rows of its first result set on demand."""

    _has_rows = False

    async def fetchmany(self, size: int) -> Any:
        """Return the next rows."""
        return await self._connection.run(self._fetch, size)

    def _execute(self, statement: str, *values: Any) -> None:
        self._raw.execute(statement, *values)
        while not self._raw.description and self._raw.nextset():
            pass
        self.description = self._raw.description
        self._has_rows = bool(self.description)

    def _fetch(self, size: int) -> Any:
        rows: list[Any] = []
        # A short page may be followed by an error, which only the next fetch reports.
        while self._has_rows and len(rows) < size:
            page = self._raw.fetchmany(size - len(rows))
            rows += page
            self._has_rows = bool(page)
            while not page and self._raw.nextset():
                pass
        return rows


class Connection:
    """An async wrapper of the driver's connection, which runs all calls in one thread."""

    def __init__(self) -> None:
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="sqlserver")
        self.raw: Any = None
        self.rows_limit: int | None = None
        """The rows to keep of each result. The others are read only to find a later error."""
        self.last_error: Exception | None = None

    async def connect(self, connect: Callable[[], Any]) -> Connection:
        """Connect and return self. On failure, stop the thread and raise the driver's error."""
        try:
            self.raw = await self.run(connect)
        except BaseException:
            self.terminate()
            raise
        return self

    async def run(self, function: Callable[..., Any], *values: Any) -> Any:
        """Run `function` in the connection's thread, after all earlier calls."""
        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, function, *values)
        except Exception as error:
            self.last_error = error
            raise

    def cursor(self) -> Cursor:
        """Create a cursor, which needs no round trip."""
        return Cursor(self)

    async def commit(self) -> None:
        """Commit the transaction."""
        await self.run(self.raw.commit)

    async def rollback(self) -> None:
        """Roll back the transaction."""
        await self.run(self.raw.rollback)

    async def close(self) -> None:
        """Close the connection and stop its thread."""
        await self.run(self._close_raw)
        self._thread.shutdown(wait=False)

    def terminate(self) -> None:
        """Close the connection once the running statement finishes, without waiting."""
        self._thread.submit(self._close_raw)
        self._thread.shutdown(wait=False)

    def _close_raw(self) -> None:
        if self.raw is not None:
            self.raw.close()


class _StreamingCursorAdapter(AsyncAdapt_dbapi_ss_cursor):
    __slots__ = ()

    def _make_new_cursor(self, connection: Any) -> Any:
        return StreamingCursor(connection)


class _ExecutionContext(MSExecutionContext):
    def create_server_side_cursor(self) -> Any:
        return self._dbapi_connection.cursor(server_side=True)


class _ConnectionAdapter(AsyncAdapt_terminate, AsyncAdapt_dbapi_connection):
    __slots__ = ()
    _cursor_cls = AsyncAdapt_dbapi_cursor
    _ss_cursor_cls = _StreamingCursorAdapter

    @property
    def autocommit(self) -> bool:
        return bool(self._connection.raw.autocommit)

    @autocommit.setter
    def autocommit(self, value: bool) -> None:
        self._connection.raw.autocommit = value

    async def _terminate_graceful_close(self) -> None:
        self._terminate_force_close()

    def _terminate_force_close(self) -> None:
        self._connection.terminate()


class _ModuleAdapter(AsyncAdapt_dbapi_module):
    """The driver's DBAPI module with an async `connect`."""

    def __init__(self, driver: Any) -> None:
        super().__init__(driver)
        for name, value in vars(driver).items():
            if name not in ("connect", "driver"):
                self.__dict__.setdefault(name, value)

    def connect(self, *_address: Any, connecting: Callable[[], Any], **_options: Any) -> Any:
        """Open a connection with the `connecting` callback, ignoring SQLAlchemy's arguments."""
        opened: Any = Connection().connect(connecting)
        return await_only(_ConnectionAdapter.create(self, opened))


class Dialect(MSDialect_mssqlpython):
    """The SQLAlchemy dialect `mssql+molecule`."""

    driver = "molecule"
    is_async = True
    has_terminate = True
    supports_server_side_cursors = True
    execution_ctx_cls = _ExecutionContext
    supports_statement_cache = True

    @classmethod
    def import_dbapi(cls) -> Any:
        """Import the driver; raise `ImportError` if it is not installed."""
        import mssql_python

        return _ModuleAdapter(mssql_python)

    def get_driver_connection(self, connection: Any) -> Any:
        """Return the driver's own connection object."""
        return connection.driver_connection.raw

    def do_savepoint(self, connection: Any, name: str) -> None:
        """Set a savepoint. With XACT_ABORT, every error would roll back past it."""
        connection.connection.dbapi_connection.driver_connection.last_error = None
        # Reading a table starts the transaction. BEGIN TRANSACTION could nest a second one.
        connection.exec_driver_sql(
            "SET XACT_ABORT OFF; DECLARE @schemas int; "  # noqa: S608 - SQLAlchemy's own name
            "IF @@TRANCOUNT = 0 SELECT @schemas = COUNT(*) FROM sys.schemas; "
            f"SAVE TRANSACTION {name}"
        )

    def do_rollback_to_savepoint(self, connection: Any, name: str) -> None:
        """Return to a savepoint, or report the error that has ended the whole transaction."""
        cause = connection.connection.dbapi_connection.driver_connection.last_error
        try:
            connection.exec_driver_sql(f"ROLLBACK TRANSACTION {name}")
        except DBAPIError as failure:
            raise errors.lost_savepoint(failure, cause) from failure

    def do_terminate(self, dbapi_connection: Any) -> None:
        """Close the connection without waiting."""
        dbapi_connection.terminate()
