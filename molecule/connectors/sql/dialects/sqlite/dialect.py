"""The SQLite dialect of the `sql` connector: a single writer and unenforced types."""

import asyncio
import decimal
import time
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.encoded_bytes import restore_bytes
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.node_files import NODE
from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.connectors.sql.dialects import base, error_causes, first_rows
from molecule.connectors.sql.dialects.interception import Interception
from molecule.connectors.sql.dialects.routine_results import RoutineResults
from molecule.connectors.sql.dialects.typed_parameters import fit_parameters
from molecule.connectors.sql.dialects.value_conversion import (
    INT64,
    excerpt,
    json_text,
    mismatch,
    statement_values,
)
from molecule.expression.expression import data_error
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.exact_number import unspelled

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

_COLUMNS: Final = """
    SELECT name, type, (
        SELECT group_concat(m.type || iif(sql LIKE '%RAISE%IGNORE%', ' that skips', ''))
        FROM sqlite_master m WHERE tbl_name = ? COLLATE NOCASE
            AND (m.type IN ('view', 'trigger') OR sql LIKE '%ON CONFLICT IGNORE%')
    ) FROM pragma_table_info(?, ?)
"""
_BUSY: Final = ("database is locked", "database table is locked", "database is busy")
_INTERRUPTED: Final = "interrupted"
_PROGRESS_STEPS: Final = 500_000
"""SQLite VM instructions between timeout checks, which take a few hundredths of a second."""
_NOT_AUTHORIZED: Final = "not authorized"
_ATTACH_REJECTED: Final = (
    "ATTACH and VACUUM INTO require a file name that is a string literal, does not belong "
    "to the node, and is granted to the environment (`molecule environment outbound allow`)"
)
_NUMERIC_TYPE_PARTS: Final = ("INT", "REAL", "FLOA", "DOUB", "NUM", "DEC")
_TEXT_TYPE_PARTS: Final = ("CHAR", "CLOB", "TEXT")
_OTHER_AFFINITY_PARTS: Final = (*_TEXT_TYPE_PARTS, "BLOB", "REAL", "FLOA", "DOUB", "ANY")


class Sqlite(base.Dialect):
    """The `Dialect` for a SQLite file on the node."""

    syntax = "sqlite"
    has_static_columns = True
    key_type = "TEXT"
    text_type = "TEXT"
    read_only_query: str | None = None
    reports_interception = True

    def __init__(self, path: str, *, busy_ms: int, guard: OutboundGuard | None = None) -> None:
        self._path = path
        self._guard = guard
        self._busy_ms = busy_ms
        self._writer_lock = asyncio.Lock()

    def create_engine(self) -> "AsyncEngine":
        """Create the connection pool without opening the file."""
        from sqlalchemy import URL, event
        from sqlalchemy.ext.asyncio import create_async_engine

        from molecule.connectors.sql.dialects.sqlite._connection import SqliteFile
        from molecule.connectors.sql.dialects.sqlite._cursors import reuse_cursors
        from molecule.connectors.sql.dialects.sqlite._short_waits import block_during_writes
        from molecule.connectors.sql.dialects.sqlite._single_stop import stop_thread_once

        engine = create_async_engine(
            URL.create("sqlite+aiosqlite", database=self._path),
            pool_size=1,
            max_overflow=0,
            connect_args={
                "timeout": self._busy_ms / 1000,
                "factory": SqliteFile.guarded_by(self._guard),
            },
        )
        # The driver starts transactions too late to keep writers apart, so start them here.
        event.listen(engine.sync_engine, "connect", _no_driver_transactions)
        event.listen(engine.sync_engine, "begin", _begin)
        event.listen(engine.sync_engine, "connect", reuse_cursors)
        event.listen(engine.sync_engine, "connect", block_during_writes)
        event.listen(engine.sync_engine, "connect", stop_thread_once)
        return engine

    def check_file(self) -> None:
        """Raise `StepError` unless the file exists and is a readable SQLite database.

        Invariant: only SQLite opens the file. Closing any other descriptor of it would release
        the locks of all connections in this process, and other processes would then corrupt it.
        """
        import sqlite3

        try:
            uri = NODE.checked(Path(self._path)).resolve(strict=True).as_uri()
            with closing(sqlite3.connect(f"{uri}?mode=rw", uri=True, timeout=0)) as database:
                database.execute("PRAGMA schema_version")
        except OSError as failure:
            reason = failure.strerror
        except sqlite3.Error as failure:
            code = failure.sqlite_errorcode & 0xFF
            if code == sqlite3.SQLITE_BUSY:
                return
            reason = "not a SQLite database" if code == sqlite3.SQLITE_NOTADB else str(failure)
        else:
            return
        raise StepError(
            f"{self._path}: {reason}", error_class=ErrorClass.PERMANENT, error_code="storage"
        )

    def write_lock(self) -> asyncio.Lock:
        """Return the lock that queues this worker's writers without occupying threads."""
        return self._writer_lock

    async def begin_writing(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction that holds the database's write lock."""
        await _set_limits(connection, remaining_s, is_read_only=False)
        await connection.begin()

    async def begin_reading(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Make the connection reject writes."""
        await _set_limits(connection, remaining_s, is_read_only=True)

    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim the key by inserting it into the effects table, creating that if necessary."""
        await connection.exec_driver_sql(
            f"CREATE TABLE IF NOT EXISTS {base.EFFECTS_TABLE} "
            "(effect_key TEXT PRIMARY KEY, applied_at TEXT DEFAULT CURRENT_TIMESTAMP)"
        )
        result = await connection.exec_driver_sql(
            f"INSERT OR IGNORE INTO {base.EFFECTS_TABLE} (effect_key) VALUES (?)",  # noqa: S608 - a constant
            (key,),
        )
        return result.rowcount == 1

    async def read_columns(self, connection: "AsyncConnection", table: str) -> Mapping[str, str]:
        """Return the declared type of each column, in upper case."""
        schema, name = base.split_table_name(table)
        rows: Any = (await connection.exec_driver_sql(_COLUMNS, (name, name, schema))).all()
        kinds = (rows[0][2] or "") if rows else ""
        Interception(
            may_skip_updates="trigger" in kinds,
            may_skip_inserts="trigger that skips" in kinds,
            hides_counts="view" in kinds,
            ignores_duplicates=kinds == "table",
        ).remember(connection, table)
        return {str(name): str(declared).upper() for name, declared, _ in rows}

    async def lock_row(self, connection: "AsyncConnection", row: str) -> None:
        """Do nothing, because the write lock already excludes other writers."""

    async def check_no_id_reuse(
        self, connection: "AsyncConnection", table: str, column: str
    ) -> None:
        """Reject an INTEGER PRIMARY KEY without AUTOINCREMENT, which reuses numbers."""
        result = await connection.exec_driver_sql(
            "SELECT 1 FROM sqlite_master, pragma_table_info(sqlite_master.name) AS col "
            "WHERE sqlite_master.name = ? AND col.name = ? AND col.pk = 1 "
            "AND upper(col.type) = 'INTEGER' AND upper(sql) NOT LIKE '%AUTOINCREMENT%'",
            (base.split_table_name(table)[1], column),
        )
        if result.first() is not None:
            raise base.statement_error(
                f"{table}.{column}: SQLite reuses the numbers of deleted rows, so a new "
                "row can look like an old one; declare it INTEGER PRIMARY KEY "
                "AUTOINCREMENT"
            )

    async def run_statement(
        self,
        connection: "AsyncConnection",
        statement: Statement,
        values: Mapping[str, Any],
        limit: int | None = None,
    ) -> first_rows.Result:
        """Run a statement with its parameters."""
        (values,) = await fit_parameters(self, connection, statement, [values])
        return await first_rows.execute(connection, statement.render(), parameters(values), limit)

    async def call(
        self,
        connection: "AsyncConnection",  # noqa: ARG002 - there is nothing to call
        routine: str,
        values: Mapping[str, Any],  # noqa: ARG002 - the library's signature
    ) -> RoutineResults:
        """Raise `StepError`, because SQLite has no stored routines."""
        raise base.statement_error(
            f"cannot call {routine}: SQLite has no stored functions or procedures"
        )

    def value(self, name: str, value: Any, declared: str) -> Any:
        """Return the value if it fits the column's type; otherwise raise a data error.

        SQLite itself would accept a string such as `NA` in an INTEGER column, and would round a
        long decimal to a float.
        """
        if "JSON" in declared and isinstance(value, dict | list):
            return json_text(name, value)
        is_binary = "BLOB" in declared or "BINARY" in declared
        value = base.check_storable(name, restore_bytes(value) if is_binary else value)
        if isinstance(value, int) and value not in INT64:
            value = str(value)
        if isinstance(value, float) and any(part in declared for part in _TEXT_TYPE_PARTS):
            return repr(value)  # SQLite would keep only 15 digits.
        is_number = any(word in declared for word in _NUMERIC_TYPE_PARTS)
        if is_number and value in ("Infinity", "-Infinity"):
            return float(value)
        if is_number and isinstance(value, str | bytes) and not _is_number(value):
            start = excerpt(value) if isinstance(value, str) else "bytes"
            raise mismatch(name, f"{start!r} is not a number", declared)
        if isinstance(value, str) and _holds_exact_numbers(declared) and _is_number(value):
            return _exact_number(name, value, declared)
        return str(value) if isinstance(value, str) else unspelled(value)

    def is_read_only_error(self, error: BaseException) -> bool:  # noqa: ARG002 - the protocol
        """Return False, because a file has no failover to wait for."""
        return False

    def classify_error(self, error_: Exception, *, committing: bool) -> StepError:
        """Classify an error by its message, because SQLite's codes are too coarse."""
        from sqlalchemy import exc

        message = str(error_.orig) if isinstance(error_, exc.DBAPIError) else str(error_)
        if any(word in message for word in _BUSY):
            # Definite even during a commit, which then did not happen.
            return base.transient_error(message, "locked", sent=False)
        if message == _INTERRUPTED:
            return base.transient_error("timed out", "timed_out", sent=False)
        if message == _NOT_AUTHORIZED:
            return StepError(
                _ATTACH_REJECTED, error_class=ErrorClass.PERMANENT, error_code="not_allowed"
            )
        cause = error_causes.by_wording(message)
        if isinstance(error_, exc.IntegrityError):
            return base.row_error(message, "integrity", cause)
        if isinstance(error_, exc.DataError | exc.InterfaceError | exc.StatementError) and (
            not isinstance(error_, exc.OperationalError | exc.ProgrammingError)
        ):
            return base.row_error(message, "value", cause)
        if "disk" in message or "I/O" in message or "unable to open" in message:
            blame = Blame.OVERLOAD if "is full" in message else None
            return base.transient_error(message, "storage", sent=committing).blaming(blame)
        return base.statement_error(message, cause)


def parameters(values: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a statement's parameters. A number that SQLite cannot hold is sent as its digits."""
    return {
        name: str(value) if isinstance(value, decimal.Decimal) else value
        for name, value in statement_values(values, exact_fractions=False).items()
    }


async def _set_limits(
    connection: "AsyncConnection", remaining_s: float, *, is_read_only: bool
) -> None:
    """Allow or reject writes, and abort statements on timeout so that their thread stops."""
    until_s = time.monotonic() + remaining_s
    driver: Any = (await connection.get_raw_connection()).driver_connection
    file = driver._connection  # noqa: SLF001 - aiosqlite cannot run two calls in one round trip

    def apply() -> None:
        file.set_progress_handler(None, 0)
        # Setting this pragma discards all compiled statements.
        if file.execute("PRAGMA query_only").fetchall() != [(is_read_only,)]:
            file.execute(f"PRAGMA query_only = {is_read_only:d}")
        file.set_progress_handler(lambda: time.monotonic() > until_s, _PROGRESS_STEPS)

    await driver._execute(apply)  # noqa: SLF001


def _holds_exact_numbers(declared: str) -> bool:
    """Return whether a column has INTEGER or NUMERIC affinity, which converts numeric strings."""
    return "INT" in declared or (
        bool(declared) and not any(part in declared for part in _OTHER_AFFINITY_PARTS)
    )


def _exact_number(name: str, value: str, declared: str) -> int | str:
    """Return a numeric string in a form that SQLite stores exactly, or raise a data error."""
    number = decimal.Decimal(value.strip())
    if INT64.start <= number < INT64.stop and number == int(number):
        # SQLite would convert "9007199254740993.0" through a float.
        return int(number) if "." in value else str(value)
    if decimal.Decimal(repr(float(number))) != number:
        raise data_error(
            f"{name}: SQLite would round {excerpt(value)} in a column of type {declared}; "
            "use a TEXT column to keep all digits",
            field=name,
        )
    return str(value)


def _is_number(value: str | bytes) -> bool:
    try:
        return isinstance(value, str) and decimal.Decimal(value.strip()).is_finite()
    except decimal.InvalidOperation:
        return False


def _no_driver_transactions(connection: Any, _record: Any) -> None:
    connection.isolation_level = None


def _begin(connection: Any) -> None:
    from molecule.connectors.sql.dialects.sqlite._connection import BEGIN_WRITING

    write = connection.get_execution_options().get(base.WRITING_OPTION, False)
    connection.exec_driver_sql(BEGIN_WRITING if write else "BEGIN")
