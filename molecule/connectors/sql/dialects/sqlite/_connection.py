"""A SQLite connection that rejects the node's own files and waits fairly for locks."""

import sqlite3
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from molecule.connector_base.support.node_files import NODE
from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.outbound_list import Destination

_NO_FILE: Final = frozenset({"", ":memory:"})
_URI: Final = "file:"
BEGIN_WRITING: Final = "BEGIN IMMEDIATE"
_POLL_INTERVAL_S: Final = 0.002


class SqliteFile(sqlite3.Connection):
    """A SQLite connection that also checks the files of `ATTACH` and `VACUUM INTO`."""

    guard = OutboundGuard()

    @classmethod
    def guarded_by(cls, guard: OutboundGuard | None) -> type[SqliteFile]:
        """Return a connection class that attaches only files that `guard` allows."""
        return cls if guard is None else type(cls.__name__, (cls,), {"guard": guard})

    def __init__(self, database: str, *args: Any, **options: Any) -> None:
        try:
            NODE.checked(Path(database))
        except PermissionError as error:
            raise StepError(
                f"{database}: {error.strerror}",
                error_class=ErrorClass.PERMANENT,
                error_code="not_allowed",
            ) from None
        super().__init__(database, *args, **options)
        self.set_authorizer(partial(_authorize, self.guard))
        self._busy_s = float(options.get("timeout", 0))
        self.pause: Callable[[float], None] = time.sleep
        self._should_abort: Callable[[], int | None] = bool
        self.is_writing = False
        """Whether this connection holds the database's write lock. Any thread may read this.

        Only the connection's own thread may read `in_transaction`. Recent SQLite releases lock the
        connection for it while Python holds the GIL, which deadlocks with a running statement.
        """

    def commit(self) -> None:
        """Commit, which releases the write lock unless it fails."""
        try:
            super().commit()
        finally:
            self.is_writing &= self.in_transaction

    def rollback(self) -> None:
        """Roll back, which releases the write lock."""
        self.is_writing = False
        super().rollback()

    def cursor(self, factory: Any = None) -> Any:
        """Return a cursor that polls for the write lock on `BEGIN IMMEDIATE`."""
        return super().cursor(factory or _Cursor)

    def set_progress_handler(self, handler: Callable[[], int | None] | None, n: int) -> None:
        """Set the progress handler, which also runs while waiting for the write lock."""
        self._should_abort = handler or bool
        super().set_progress_handler(handler, n)

    def begin_writing(self, begin: Callable[[], sqlite3.Cursor]) -> sqlite3.Cursor:
        """Poll for the write lock at short, fixed intervals until the busy timeout.

        SQLite's own backoff grows to 100 ms, so the newest waiter polls most often. With many
        writers, that would starve the oldest.
        """
        until_s = time.monotonic() + self._busy_s
        self.execute("PRAGMA busy_timeout = 0")
        try:
            while True:
                try:
                    return begin()
                except sqlite3.OperationalError as error:
                    is_busy = error.sqlite_errorcode & 0xFF == sqlite3.SQLITE_BUSY
                    if not is_busy or time.monotonic() >= until_s or self._should_abort():
                        raise
                self.pause(_POLL_INTERVAL_S)
        finally:
            self.execute(f"PRAGMA busy_timeout = {int(self._busy_s * 1000)}")


class _Cursor(sqlite3.Cursor):
    connection: SqliteFile

    # Positional only.
    def execute(self, statement: str, *values: Any) -> sqlite3.Cursor:  # type: ignore[override]
        run, connection = super().execute, self.connection
        if statement == BEGIN_WRITING:
            connection.begin_writing(lambda: run(statement))
            connection.is_writing = True
            return self
        try:
            return run(statement, *values)
        finally:
            connection.is_writing &= connection.in_transaction


def _authorize(guard: OutboundGuard, action: int, name: str | None, *_: str | None) -> int:
    if action != sqlite3.SQLITE_ATTACH or name in _NO_FILE:
        return sqlite3.SQLITE_OK
    if name is None:  # The file name is computed at run time, so it cannot be checked.
        return sqlite3.SQLITE_DENY
    path = unquote(urlsplit(name).path) if name.startswith(_URI) else name
    try:
        NODE.checked(Path(path))
        guard.check(Destination("file", path))
        guard.check_granted(Destination("file", path))
    except PermissionError, StepError:
        return sqlite3.SQLITE_DENY
    return sqlite3.SQLITE_OK
