"""The SQL Server dialect of the `sql` connector. It has never been tested on a real server.

SQL Server has no read-only transactions, and most errors doom a transaction. So queries are
inspected before they are sent and rolled back afterwards. An effect key is claimed with a
conditional insert rather than by catching a duplicate key error.
"""

import hashlib
from collections.abc import Sequence
from contextlib import closing
from math import ceil
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql.dialects import keyword_checks
from molecule.connectors.sql.dialects.base import (
    ANSWERS_TABLE,
    EFFECTS_TABLE,
    ServerSettings,
    statement_error,
    transient_error,
)
from molecule.connectors.sql.dialects.server import ServerDialect
from molecule.connectors.sql.dialects.sqlserver import catalog, login, routines
from molecule.connectors.sql.dialects.sqlserver import errors as sqlserver_errors
from molecule.connectors.sql.dialects.sqlserver import values as sqlserver_values
from molecule.connectors.sql.dialects.sqlserver.values import column_value
from molecule.connectors.sql.dialects.subqueries import Subquery
from molecule.connectors.sql.dialects.value_conversion import shortest_utc
from molecule.model.runtime.failures.failure_causes import FailureCause

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

_CONNECT_S: Final = 10
_SESSION: Final = (
    "SET LANGUAGE us_english; SET XACT_ABORT ON; "
    "EXEC sp_set_session_context N'molecule_writer', N'{writer}'"
)
"""The SQL that sets up each session. It selects English, because the driver reports no error
numbers and errors must be classified by their message.
"""
_CLAIM: Final = f"""
    INSERT INTO {EFFECTS_TABLE} (effect_key) SELECT :effect_key WHERE NOT EXISTS (
        SELECT 1 FROM {EFFECTS_TABLE} WITH (UPDLOCK, HOLDLOCK) WHERE effect_key = :effect_key
    )
"""  # noqa: S608 - a constant
_LOCK: Final = """
    SET NOCOUNT ON; DECLARE @got int = 0, @schemas int; SELECT @schemas = COUNT(*) FROM sys.schemas;
    {}
    SET NOCOUNT OFF; SELECT @got AS got
"""
"""The SQL that takes application locks. It reads a table first, to start the transaction that
will own the locks.
"""
_NEXT_LOCK: Final = (
    "IF @got >= 0 EXEC @got = sp_getapplock @Resource = ?, @LockMode = 'Exclusive', "
    "@LockOwner = 'Transaction', @LockTimeout = {:d};"
)
_INSTANCE: Final = "SELECT CAST(SERVERPROPERTY('InstanceName') AS nvarchar(128))"
_LACKS_DATABASE: Final = """
    SELECT 1 AS is_missing WHERE HAS_PERMS_BY_NAME(NULL, NULL, 'VIEW ANY DATABASE') = 1
        AND NOT EXISTS (SELECT 1 FROM sys.databases WHERE name = ?)
"""


class SqlServer(ServerDialect):
    """The `Dialect` for Microsoft SQL Server 2016 and later, and Azure SQL."""

    syntax = "tsql"
    extra = "sqlserver"
    key_type = "NVARCHAR(800) COLLATE Latin1_General_100_BIN2"
    text_type = "NVARCHAR(MAX)"
    read_only_query: str | None = (
        "SELECT 'yes' WHERE DATABASEPROPERTYEX(DB_NAME(), 'Updateability') = 'READ_ONLY'"
    )

    call = staticmethod(routines.call)
    read_columns = staticmethod(catalog.read_columns)
    value = staticmethod(column_value)
    is_binary_type = staticmethod(sqlserver_values.is_binary_type)
    time_parameter = staticmethod(shortest_utc)
    watermark_text = staticmethod(sqlserver_values.watermark_text)
    is_read_only_error = staticmethod(sqlserver_errors.is_read_only)
    classify_error = staticmethod(sqlserver_errors.classify_error)

    def __init__(self, server: ServerSettings) -> None:
        super().__init__(server)
        self._connection_string = login.connection_string(server)

    def create_engine(self) -> "AsyncEngine":
        """Create the connection pool without connecting."""
        from sqlalchemy import event
        from sqlalchemy.dialects import registry

        registry.register("mssql.molecule", f"{__package__}._driver", "Dialect")
        engine = self._create_pool(
            "mssql+molecule://",
            pool_pre_ping=True,
            connect_args={"connecting": self._connect},
        )
        event.listen(engine.sync_engine, "connect", self._begin_session)
        event.listen(engine.sync_engine, "before_cursor_execute", keyword_checks.reject_writes)
        return engine

    def _connect(self) -> Any:
        """Connect to the server. This blocks, and runs in the connection's own thread."""
        import mssql_python

        try:
            connection = mssql_python.connect(self._connection_string, timeout=_CONNECT_S)
        except mssql_python.Error as failure:
            if sqlserver_errors.cannot_open_database(failure) and self._lacks_database():
                raise statement_error(
                    f"url: the server has no database {self._server.address.database}; "
                    "correct the name",
                    FailureCause.MISSING_DATABASE,
                ) from None
            raise
        try:
            self._check_instance(connection)
        except BaseException:
            connection.close()
            raise
        return connection

    def _lacks_database(self) -> bool:
        """Ask the catalog, because a login gets the same error while its database fails over."""
        import mssql_python

        words = login.connection_string(self._server, database="master")
        try:
            with closing(mssql_python.connect(words, timeout=_CONNECT_S)) as connection:
                connection.timeout = _CONNECT_S
                cursor = connection.cursor()
                cursor.execute(_LACKS_DATABASE, (self._server.address.database,))
                return bool(cursor.fetchall())
        except mssql_python.Error:
            return False

    def _check_instance(self, connection: Any) -> None:
        """Refuse any instance but the named one, because the driver prefers a port to a name."""
        wanted = self._server.address.instance.upper()
        if not wanted:
            return
        cursor = connection.cursor()
        cursor.execute(_INSTANCE)
        reached = (cursor.fetchall()[0][0] or "MSSQLSERVER").upper()
        cursor.close()
        if reached != wanted:
            raise statement_error(
                f"url: names the instance {wanted}, but its port leads to {reached}; "
                "correct or remove the port"
            )

    def _begin_session(self, connection: Any, _record: Any) -> None:
        cursor = connection.cursor()
        cursor.execute(_SESSION.format(writer=self._server.writer))
        cursor.close()
        connection.commit()

    async def begin_writing(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction whose statements the driver aborts on timeout."""
        await self._begin(connection, remaining_s, reading=False)

    async def begin_reading(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction in which writes are rejected before they are sent.

        The rollback in `end_reading` undoes anything that a function wrote despite the check.
        """
        await self._begin(connection, remaining_s, reading=True)

    async def _begin(
        self, connection: "AsyncConnection", remaining_s: float, *, reading: bool
    ) -> None:
        await connection.begin()
        raw: Any = (await connection.get_raw_connection()).driver_connection
        raw.timeout = max(1, ceil(remaining_s))
        lock_ms = max(1, min(self._server.lock_ms, int(remaining_s * 1000)))
        # Writes rely on row counts, which the server's defaults or an earlier call can turn off.
        # An earlier savepoint or procedure has turned XACT_ABORT off.
        await connection.exec_driver_sql(
            f"SET LOCK_TIMEOUT {lock_ms}; SET XACT_ABORT ON; SET NOCOUNT OFF"
        )
        await connection.execution_options(**{keyword_checks.READ_ONLY_OPTION: reading})

    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim the key by inserting it into the effects table, creating that if necessary."""
        from sqlalchemy import text

        await self._create_tables(connection)
        count = (await connection.execute(text(_CLAIM), {"effect_key": key})).rowcount
        if count < 0:
            message = "the server did not report whether the effect key is new (NOCOUNT is on)"
            raise transient_error(message, "unavailable", sent=False)
        return count == 1

    async def _create_tables(self, connection: "AsyncConnection") -> None:
        """Create missing bookkeeping tables in the current transaction."""
        for name, extra_column in (
            (EFFECTS_TABLE, "applied_at DATETIME2 DEFAULT SYSUTCDATETIME()"),
            (ANSWERS_TABLE, f"answer {self.text_type}"),
        ):
            if await self.read_columns(connection, name):
                continue
            await self.lock_row(connection, EFFECTS_TABLE)
            if not await self.read_columns(connection, name):
                # A nonclustered index allows keys about twice as long.
                await connection.exec_driver_sql(
                    f"CREATE TABLE {name} "
                    f"(effect_key {self.key_type} NOT NULL PRIMARY KEY NONCLUSTERED, "
                    f"{extra_column})"
                )

    async def lock_row(self, connection: "AsyncConnection", row: str) -> None:
        """Take an application lock for the row, which need not exist."""
        await self.lock_rows(connection, [row])

    async def lock_rows(self, connection: "AsyncConnection", rows: Sequence[str]) -> None:
        """Take the locks in the given order, in one round trip."""
        batch = _LOCK.format(" ".join([_NEXT_LOCK.format(self._server.lock_ms)] * len(rows)))
        resources = tuple(hashlib.sha256(row.encode()).hexdigest() for row in rows)
        if (await connection.exec_driver_sql(batch, resources)).scalar_one() < 0:
            raise transient_error(f"{rows[0]}: locked by another writer", "locked", sent=False)

    def subquery(self, statement: Statement) -> Subquery:
        """Return the query without the clauses that a subquery may not have."""
        return Subquery.for_sqlserver(statement.trimmed().text)

    def check_statement(self, statement: Statement) -> None:
        """Reject statements that end the transaction. DDL is transactional and is allowed."""
        if {"COMMIT", "ROLLBACK"}.intersection(statement.text.keywords()):
            raise statement_error("the statement must not contain COMMIT or ROLLBACK")
