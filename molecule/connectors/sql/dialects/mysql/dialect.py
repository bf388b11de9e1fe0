"""The MariaDB and MySQL dialect of the `sql` connector.

These servers silently adjust values that do not fit, compare strings with numbers as floats, and
commit on every CREATE. So this dialect converts values to the column's type, uses strict mode, and
creates its bookkeeping tables before it writes anything.
"""

import asyncio
import hashlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.outbound_guard import OutboundGuard
from molecule.connectors.sql.dialects import first_rows
from molecule.connectors.sql.dialects.base import (
    ANSWERS_TABLE,
    EFFECTS_TABLE,
    ServerSettings,
    bound_row,
    is_writing,
    split_table_name,
    statement_error,
    transient_error,
)
from molecule.connectors.sql.dialects.first_rows import FirstRows
from molecule.connectors.sql.dialects.mysql import errors as mysql_errors
from molecule.connectors.sql.dialects.mysql import routines, statements
from molecule.connectors.sql.dialects.mysql.driver import connect
from molecule.connectors.sql.dialects.mysql.values import MARIADB_JSON, column_value, to_utc
from molecule.connectors.sql.dialects.server import ServerDialect
from molecule.connectors.sql.dialects.subqueries import Subquery
from molecule.connectors.sql.dialects.typed_parameters import fit_parameters
from molecule.connectors.sql.dialects.value_conversion import statement_values
from molecule.model.settings.outbound_list import Destination
from molecule.support import sql_tokens

if TYPE_CHECKING:
    from sqlalchemy import TableClause
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

_IDLE_TIMEOUT_S: Final = 10
"""How long a transaction may be idle before the server aborts it."""
_SESSION: Final = (
    "SET time_zone = '+00:00', sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES'), "
    "@molecule_writer = '{writer}'"
)
_TRANSACTIONAL: Final = frozenset({"INSERT", "UPDATE", "DELETE", "REPLACE", "SELECT", "WITH"})
_CLAIM: Final = f"""
    INSERT INTO {EFFECTS_TABLE} (effect_key)
    SELECT :key FROM dual WHERE NOT EXISTS (SELECT 1 FROM {ANSWERS_TABLE} WHERE false)
"""  # noqa: S608 - constants
"""Names both tables, so that it fails before any write if either was dropped."""
_DEFINITION_POLL_S: Final = 0.05
_LOCKS: Final = "molecule_locks"
_RELEASE: Final = "DO RELEASE_ALL_LOCKS()"


class Mysql(ServerDialect):
    """The `Dialect` for MariaDB and MySQL."""

    syntax = "mysql"
    other_escapes = (
        "SELECT FIND_IN_SET('NO_BACKSLASH_ESCAPES', @@sql_mode)",
        sql_tokens.NO_BACKSLASH_ESCAPES,
    )
    extra = "mysql"
    key_type = "VARBINARY(1000)"
    """Binary, because string columns compare case-insensitively."""
    text_type = "LONGTEXT"
    read_only_query: str | None = (
        "SELECT 'yes' FROM dual WHERE CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF') "
        "OR @@global.innodb_read_only"
    )

    call = staticmethod(routines.call)
    value = staticmethod(column_value)
    is_read_only_error = staticmethod(mysql_errors.is_read_only)
    classify_error = staticmethod(mysql_errors.classify_error)

    def __init__(self, server: ServerSettings) -> None:
        super().__init__(server)
        self._has_tables = False

    def create_engine(self) -> "AsyncEngine":
        """Create the connection pool without connecting."""
        from sqlalchemy import event

        engine = self._create_pool(
            self._url("mysql+aiomysql", charset="utf8mb4"),
            # The driver does not notice when the server closes a connection.
            pool_pre_ping=True,
            # A transaction that waited for a key must see what the previous holder committed.
            isolation_level="READ COMMITTED",
            connect_args={"async_creator_fn": connect, **self._connect_options()},
        )
        event.listen(engine.sync_engine, "connect", self._remember_login)
        event.listen(engine.sync_engine, "reset", _release_locks)
        return engine

    def _remember_login(self, connection: Any, _record: Any) -> None:
        from pymysql import MySQLError  # type: ignore[import-untyped]

        with suppress(MySQLError):  # The sessions of such a server are replaced instead of reset.
            connection.run_async(lambda driver: driver.remember_login())
            self.record_round_trip(connection.driver_connection.round_trip_s)

    async def connect_for_replication(self, guard: OutboundGuard) -> Any:
        """Open a connection outside the pool, on which the binary log can be requested."""
        address = self._server.address
        if guard.allowed is not None:
            guard.check(Destination("host", address.host, address.port))
            await guard.check_lookup(address.host)
        return await connect(
            host=address.host,
            port=address.port,
            user=address.user,
            password=self._server.password or "",
            **await asyncio.to_thread(self._connect_options),
        )

    def _connect_options(self) -> dict[str, Any]:
        return {
            "ssl": self._tls_context(),
            "needs_tls": self._server.tls in ("verify", "require"),
            "init_command": _SESSION.format(writer=self._server.writer),
        }

    @property
    def can_reset_sessions(self) -> bool:
        """True, because the protocol has a command for it."""
        return True

    async def reset_session(self, connection: "AsyncConnection") -> bool:
        """Drop variables, temporary tables and locks, and repeat the settings of the login."""
        blocking: Any = connection.sync_connection
        connection.info.clear()
        return bool(await blocking.connection.driver_connection.reset())

    async def begin_writing(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Start a transaction that the server aborts if it stalls."""
        await connection.begin()
        await self._set_session_limits(connection, remaining_s, read_only=0)

    async def begin_reading(self, connection: "AsyncConnection", remaining_s: float) -> None:
        """Make the whole session read-only, because a DROP would end a read-only transaction."""
        await connection.begin()
        await self._set_session_limits(connection, remaining_s, read_only=1)

    async def keeps_failed_writes(self, connection: "AsyncConnection") -> bool:
        """Roll back, and return whether a table without transactions has kept its changes."""
        from sqlalchemy import exc

        try:
            await connection.exec_driver_sql("ROLLBACK")
            warnings = (await connection.exec_driver_sql("SHOW WARNINGS")).mappings()
        except exc.SQLAlchemyError:
            return False
        return any(row["Code"] == mysql_errors.INCOMPLETE_ROLLBACK for row in warnings)

    async def _set_session_limits(
        self, connection: "AsyncConnection", remaining_s: float, *, read_only: int
    ) -> None:
        """Set all session limits in one statement, before the server starts the transaction."""
        remaining_s = max(0.001, remaining_s)
        lock_s = max(1, min(round(self._server.lock_ms / 1000), int(remaining_s)))
        limits = f"innodb_lock_wait_timeout = {lock_s}"
        if _is_mariadb(connection):
            limits += (
                f", max_statement_time = {remaining_s:.3f}, idle_transaction_timeout = "
                f"{_IDLE_TIMEOUT_S}"
            )
            limits += f", tx_read_only = {read_only}"
        else:
            limits += (
                f", max_execution_time = {int(remaining_s * 1000)}, wait_timeout = "
                f"{_IDLE_TIMEOUT_S}"
            )
            limits += f", transaction_read_only = {read_only}"
        await connection.exec_driver_sql(f"SET SESSION {limits}")

    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim the key by inserting it into the effects table, creating that if necessary."""
        from sqlalchemy import exc

        if self._has_tables:
            try:
                return await _claim(connection, key)
            except exc.DBAPIError as failure:
                if mysql_errors.error_number(failure) != mysql_errors.NO_TABLE:
                    raise
        await self._create_tables(connection)
        return await _claim(connection, key)

    async def _create_tables(self, connection: "AsyncConnection") -> None:
        """Create the effects table and the results table together.

        Creating the results table later would commit an effect without its result.
        """
        # MySQL fails if a table is inspected while another session is creating it.
        await self.lock_row(connection, EFFECTS_TABLE)
        for name, extra_column in (
            (EFFECTS_TABLE, "applied_at TIMESTAMP DEFAULT CURRENT_TIMESTAMP"),
            (ANSWERS_TABLE, f"answer {self.text_type}"),
        ):
            if not await self.read_columns(connection, name):
                await connection.exec_driver_sql(
                    f"CREATE TABLE IF NOT EXISTS {name} "
                    f"(effect_key {self.key_type} PRIMARY KEY, {extra_column}) ENGINE = InnoDB"
                )
        # The transaction may hold other locks, which it must keep.
        await connection.exec_driver_sql(f"DO RELEASE_LOCK('{self._lock_name(EFFECTS_TABLE)}')")
        self._has_tables = True

    async def read_columns(self, connection: "AsyncConnection", table: str) -> Mapping[str, str]:
        """Return the declared type of each column, in lower case."""
        from sqlalchemy import exc

        while True:
            try:
                rows = await connection.exec_driver_sql(
                    f"SHOW FULL COLUMNS FROM {_quoted(*split_table_name(table))}"
                )
                break
            except exc.DBAPIError as failure:
                if mysql_errors.error_number(failure) in mysql_errors.NO_TABLE_OR_DATABASE:
                    return {}
                if mysql_errors.error_number(failure) != mysql_errors.BEING_DEFINED:
                    raise
            await asyncio.sleep(_DEFINITION_POLL_S)  # The call's timeout ends the wait.
        return {str(row["Field"]): _declared(connection, row) for row in rows.mappings()}

    async def lock_row(self, connection: "AsyncConnection", row: str) -> None:
        """Take a named lock for the row, which need not exist. See `_release_locks`."""
        await self.lock_rows(connection, [row])

    async def lock_rows(self, connection: "AsyncConnection", rows: Sequence[str]) -> None:
        """Take the named locks of several rows, in the given order."""
        connection.info[_LOCKS] = True
        wait_s = max(1, round(self._server.lock_ms / 1000))
        failures = " ".join(
            f"WHEN GET_LOCK('{self._lock_name(row)}', {wait_s}) IS NOT TRUE THEN {index}"
            for index, row in enumerate(rows)
        )
        failed = (await connection.exec_driver_sql(f"SELECT CASE {failures} END")).scalar()
        if failed is not None:
            raise transient_error(f"{rows[failed]}: locked by another writer", "locked", sent=False)

    def _lock_name(self, row: str) -> str:
        # Lock names are shared by all databases of the server and have at most 64 characters.
        return hashlib.sha256(f"{self._server.address.database}\0{row}".encode()).hexdigest()

    async def insert_row(
        self, connection: "AsyncConnection", target: "TableClause", row: Any, wanted: Any
    ) -> FirstRows:
        """Insert a row. MariaDB uses RETURNING; MySQL selects the row by its primary key."""
        if _is_mariadb(connection):
            return await super().insert_row(connection, target, row, wanted)
        return await _insert_and_select(connection, target, row, wanted)

    def result_column(self, name: str, _statement: Statement, /) -> str:
        """Return the name in backticks."""
        return f"`{name.replace('`', '``')}`"

    def exact_single(self, column: str) -> str:
        """Select a DOUBLE, because the server prints a FLOAT with only six digits."""
        return f"{column} + 0e0"

    def time_parameter(self, value: str) -> str:
        """Return a time in UTC, because a zone would make the query run twice."""
        return to_utc(value)

    def subquery(self, statement: Statement) -> Subquery:
        """Repeat ORDER BY outside, because MariaDB ignores it in a subquery."""
        return Subquery.with_outer_order(statement.trimmed().text)

    def check_statement(self, statement: Statement) -> None:
        """Reject statements such as DDL, which implicitly commit the whole transaction."""
        text = statement.text
        leading = text.source[: len(text.bare) - len(text.bare.lstrip())]
        # The server runs the code in a versioned comment.
        if text.first_keyword not in _TRANSACTIONAL or "/*!" in leading or "/*M!" in leading:
            raise statement_error(
                "the database would commit this statement implicitly, so a failed step "
                "could not roll it back; use only INSERT, UPDATE, DELETE, REPLACE, "
                "SELECT, WITH or CALL"
            )

    async def run_statement(
        self,
        connection: "AsyncConnection",
        statement: Statement,
        values: Mapping[str, Any],
        limit: int | None = None,
    ) -> first_rows.Result:
        """Run a statement. A write fails if the server misreads a parameter."""
        (values,) = await fit_parameters(self, connection, statement, [values])
        converted = statement_values(values, exact_fractions=is_writing(connection))
        return await statements.run_statement(connection, statement, converted, limit)


async def _claim(connection: "AsyncConnection", key: str) -> bool:
    from sqlalchemy import exc, text

    try:
        await connection.execute(text(_CLAIM), {"key": key.encode()})
    except exc.IntegrityError as failure:
        if mysql_errors.error_number(failure) != mysql_errors.DUPLICATE:
            raise
        return False
    return True


async def _insert_and_select(
    connection: "AsyncConnection", target: "TableClause", row: Any, wanted: Any
) -> FirstRows:
    """Insert a row, then select it by its primary key or else its AUTO_INCREMENT column."""
    from sqlalchemy import column, quoted_name, select

    described = await connection.exec_driver_sql(
        f"SHOW COLUMNS FROM {_quoted(target.schema, target.name)}"
    )
    columns = described.mappings().all()
    generated = [str(each["Field"]) for each in columns if "auto_increment" in str(each["Extra"])]
    keys = [str(each["Field"]) for each in columns if each["Key"] == "PRI"] or generated
    missing = [name for name in keys if name not in row and name not in generated]
    if missing or not keys:
        fix = f"provide a value for {missing[0]}" if missing else f"add one to {target.name}"
        raise statement_error(f"returning: MySQL looks up the new row by its primary key; {fix}")
    inserted = await connection.execute(target.insert().values(bound_row(row)))
    # The server also generates a number if the row has null or 0.
    values = {**row, **{name: row.get(name) or inserted.lastrowid for name in generated}}
    where = [column(quoted_name(name, quote=True)) == bound_row(values)[name] for name in keys]
    selected = await connection.execute(select(*wanted).where(*where))
    return FirstRows.of(selected, 2)


def _quoted(schema: str | None, table: str) -> str:
    parts = (part.replace("`", "``").replace("%", "%%") for part in (schema, table) if part)
    return ".".join(f"`{part}`" for part in parts)


def _declared(connection: "AsyncConnection", column: Mapping[Any, Any]) -> str:
    declared = str(column["Type"]).lower()
    is_json = f"{declared} collate {column['Collation']}" == MARIADB_JSON
    return MARIADB_JSON if is_json and _is_mariadb(connection) else declared


def _is_mariadb(connection: "AsyncConnection") -> bool:
    return bool(getattr(connection.dialect, "is_mariadb", False))


def _release_locks(connection: Any, record: Any, state: Any) -> None:
    """Release named locks, which outlive transactions, when a connection is checked in."""
    if record.info.pop(_LOCKS, False) and state.asyncio_safe and not state.terminate_only:
        cursor = connection.cursor()
        cursor.execute(_RELEASE)
        cursor.close()
