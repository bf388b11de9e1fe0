"""The `sql` connector for SQLite, PostgreSQL, MariaDB, MySQL, Oracle and SQL Server.

Each worker has one session pool per connection. A `Dialect` hides the differences between
databases. A write starts its transaction, runs the fencing check, writes and commits. Every error
before the commit request is definite.
"""

import asyncio
import math
import re
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlsplit

import structlog

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.registry import connector
from molecule.component.spec import ConnectorSpec, Example, Field
from molecule.connector_base.sql.statement import Statement
from molecule.connector_base.support.outbound_guard import guard_of
from molecule.connector_base.support.pools.settings import SESSIONS_MAX
from molecule.connector_base.support.pools.slots import SlotPool
from molecule.connector_base.support.unreachable import unreachable
from molecule.connector_base.support.warehouses.target import TypeTable
from molecule.connectors.sql import effect_expiry
from molecule.connectors.sql.dialects import vendor_settings
from molecule.connectors.sql.dialects.base import (
    TLS_MODES,
    WRITING_OPTION,
    Address,
    ColumnType,
    Dialect,
    ServerSettings,
    missing_table,
    statement_error,
    transient_error,
)
from molecule.connectors.sql.dialects.mysql.dialect import Mysql
from molecule.connectors.sql.dialects.network import NETWORK
from molecule.connectors.sql.dialects.oracle.dialect import Oracle
from molecule.connectors.sql.dialects.postgresql import pooled_settings
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.server import ServerDialect
from molecule.connectors.sql.dialects.sessions import Check, DatabaseSessions
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.dialects.sqlserver.dialect import SqlServer
from molecule.connectors.sql.prepared.recent_calls import RecentCalls
from molecule.connectors.sql.prepared.session import PreparedCall, Session, renew_plan
from molecule.connectors.sql.sync.side import SqlSide
from molecule.model import error_text
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import InvalidConfig, MoleculeError, StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.settings.optional_extras import install_hint
from molecule.model.types.time_zones import read_zone
from molecule.support.call_timeouts import CallTimeout, time_limit

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_log = structlog.get_logger(__name__)
_Hook = Callable[["AsyncConnection"], None]

_SQLITE: Final = re.compile(r"sqlite:///(?P<path>[^?]+)")
_SERVER_DIALECTS: Final[Mapping[str, type[ServerDialect]]] = {
    "postgresql": Postgresql,
    "postgres": Postgresql,
    "mysql": Mysql,
    "mariadb": Mysql,
    "oracle": Oracle,
    "sqlserver": SqlServer,
}
_EXPERIMENTAL: Final = (
    "; experimental: based on the vendor's documentation and never tested on a real server"
)
_READ_ONLY: Final = "; the server is read-only, so every write will fail"
_OWN_TABLE: Final = re.compile(r"\bmolecule_(?:effects|answers|locks)\b")
_WRITER: Final = re.compile(r"[A-Za-z0-9._-]{1,63}")
_SERVERS: Final = ("postgres*", "mariadb*", "mysql*", "oracle*", "sqlserver*")
_POOL_DEFAULT: Final = 4
_POOL_MAX: Final = 100
_HASH_KEY_LENGTH_MIN: Final = 16
_TEST_TIMEOUT_S: Final = 10
_CLOSE_GRACE_S: Final = 0.04
_CLEANUP_TIMEOUT_S: Final = 2.0
_CLEANUP_PAUSE_S: Final = 60.0
"""After a cleanup that found nothing, writes do not spend round trips on another for this long."""
_CLAIMED_OPTION: Final = "molecule_effect_key"
"""The execution option that holds the effect key which a transaction has claimed."""
_ROUND_TRIPS_MAX: Final = 16
_ROWS_MAX: Final = 1_000_000
_ROWS_DEFAULT: Final = 10_000
_STREAM_TIMEOUT_S: Final = 24 * 3600
"""The server's limit for a streamed statement, which frees the locks of a frozen worker."""


def _server(settings: Config) -> str:
    """Return the host and port. SQLite has none, and a larger `pool` is its own limit."""
    if settings.integer("pool") > _POOL_DEFAULT:
        return ""
    return urlsplit(settings.text("url")).netloc.rpartition("@")[2].lower()


@connector(
    "sql",
    ConnectorSpec(
        title="Database",
        category="databases",
        icon="database",
        search_terms=(
            "postgres",
            "postgresql",
            "mysql",
            "mariadb",
            "sqlite",
            "oracle",
            "sql server",
            "table",
        ),
        summary=(
            "A SQLite, PostgreSQL, MariaDB or MySQL database. Oracle and SQL Server are "
            "experimental."
        ),
        fields={
            "url": Field.text(
                "URL of the database: `sqlite:////absolute/path.db` or "
                "`SCHEME://USER@HOST:PORT/DATABASE`. The scheme is `postgresql`, "
                "`mariadb` or `mysql`, or the experimental `oracle` or `sqlserver` "
                "(never tested on a real server)."
            ),
            "password": Field.credential(
                "Password of the database user. Not used for SQLite."
            ).only_for(url=_SERVERS),
            "hash_key": Field.credential(
                "Secret of at least 16 characters with which `sql.replicate` hashes columns."
            ),
            "tls": Field.choice(
                "`verify` checks the certificate and host name, `require` only encrypts, "
                "`prefer` encrypts if possible, `off` never does. Defaults to `verify`. "
                "PostgreSQL on another host needs `tls` or `ca`. On loopback, it defaults to "
                "`prefer` without `ca`.",
                TLS_MODES,
                required=False,
            ).only_for(url=_SERVERS),
            "ca": Field.text(
                "PEM text or file with trusted CAs. Defaults to the system trust store.",
                required=False,
            ).only_for(url=_SERVERS),
            "writer": Field.text(
                "Session name that lets database triggers ignore this connection's "
                "writes. Triggers read the name from `application_name` (PostgreSQL), "
                "`@molecule_writer` (MariaDB, MySQL), `CLIENT_IDENTIFIER` (Oracle) or "
                "`SESSION_CONTEXT(N'molecule_writer')` (SQL Server).",
                default="molecule",
            ).only_for(url=_SERVERS),
            "time_zone": Field.text(
                "IANA time zone of the times without an offset that go to a column with a zone. "
                "Without it, such a time is refused unless the step names its zone.",
                required=False,
            )
            .only_for(url=_SERVERS)
            .added_in("0.9.0"),
            "pool": Field.integer(
                "Maximum database connections per worker.",
                default=_POOL_DEFAULT,
                minimum=1,
                maximum=_POOL_MAX,
            ),
            "sessions_max": SESSIONS_MAX,
            "busy_timeout": Field.duration("How long to wait for a database lock.", default="5s"),
            "rows_max": replace(
                Field.integer(
                    "Fail if a query returns more than this many rows. By default, `sql.query` "
                    "with `rows: each` has no limit, and other results are limited to 10,000 rows.",
                    minimum=1,
                    maximum=_ROWS_MAX,
                ),
                required=False,
            ),
            "keep_effects": Field.duration(
                "How long after an execution's start the database keeps its `exactly_once` "
                "records, at least `7d`. After that, its `exactly_once` steps fail.",
                default="400d",
            ),
            **vendor_settings.FIELDS,
        },
        addresses=("url", "password", "hash_key", "wallet", "wallet_password"),
        is_shared=True,
        server=_server,
        network=NETWORK,
        maturity="real",
        untested=("Oracle", "SQL Server"),
        example=Example(config='{url: "sqlite:////srv/late.db", pool: 4}'),
        extra_modules={
            "mysql": ("aiomysql", "sqlalchemy"),
            "oracle": ("oracledb", "sqlalchemy"),
            "sqlserver": ("mssql_python", "sqlalchemy"),
        },
    ),
)
class Sql:
    """The client of an `sql` connection."""

    sync_side = SqlSide

    def __init__(self, settings: Config, credential: Callable[[str], str]) -> None:
        self.dialect: Dialect = _create_dialect(settings, credential)
        self.type_table = TypeTable(
            takes_partial_rows=True,
            converts_values=True,
            has_zero_dates=isinstance(self.dialect, Sqlite),
            has_unbounded_decimals=not isinstance(self.dialect, Mysql),
        )
        self.time_zone = read_zone(settings.optional_text("time_zone"))
        self.slots = SlotPool(settings.integer("pool"))
        self.configured_rows_max = (
            settings.integer("rows_max") if settings.has("rows_max") else None
        )
        self.rows_max = self.configured_rows_max or _ROWS_DEFAULT
        """The limit for a result that is held in memory."""
        self.recent_calls = RecentCalls()
        self._cleanups: set[asyncio.Task[None]] = set()
        self._target = urlsplit(settings.text("url")).netloc.rpartition("@")[2] or "the database"
        self._sessions: DatabaseSessions | None = None
        self._settings, self._credential = settings, credential
        self._guard = guard_of(credential)
        self._next_cleanup_s = 0.0
        self._keep_effects_ms = settings.duration_ms("keep_effects")
        if self._keep_effects_ms < effect_expiry.KEEP_MS_MIN:
            raise InvalidConfig("keep_effects: must be at least 7d")

    def use_slots(self, slots: SlotPool) -> None:
        """Count this client's calls and sessions towards these slots."""
        self.slots = slots

    async def open(self) -> None:
        """Create the connection pool. The first call connects."""
        # Creating the first engine imports libraries, which costs half a second of CPU. On a busy
        # machine that can outlast a lease, so keep the event loop free to renew it.
        try:
            engine = await asyncio.to_thread(self.dialect.create_engine)
        except ImportError as failure:
            hint = install_hint(self.dialect.extra) if self.dialect.extra else install_hint()
            raise StepError(
                f"sql requires the library {failure.name}, which is missing on this node: {hint}",
                error_class=ErrorClass.PERMANENT,
                error_code="missing_library",
            ) from None
        self._sessions = DatabaseSessions(engine, self.dialect, self.slots, self._target)

    async def close(self) -> None:
        """Close all pooled connections."""
        await asyncio.gather(*self._cleanups)
        sessions, self._sessions = self._sessions, None
        if sessions is not None:
            await sessions.close()

    @asynccontextmanager
    async def with_own_pool(self, size: int) -> AsyncIterator["Sql"]:
        """Provide a client for the same database that does not compete for this one's pool."""
        client = Sql(self._settings, self._credential)
        client.use_slots(SlotPool(size))
        try:
            await client.open()
            yield client
        finally:
            await client.close()

    @property
    def database(self) -> str:
        """The name of the database on its server."""
        return Address.parse(self._settings.text("url")).database

    @property
    def network_allowance_s(self) -> float:
        """The part of a query's time that distance can explain, including a login."""
        return _ROUND_TRIPS_MAX * self.dialect.round_trip_s

    def hash_key(self) -> bytes:
        """Return the key for hashed columns. Raises `StepError` if it is missing or short."""
        reference = self._settings.optional_text("hash_key")
        key = self._credential(reference) if reference else ""
        if len(key) < _HASH_KEY_LENGTH_MIN:
            raise StepError(
                "hash: requires the connection's `hash_key`, a credential of at least "
                f"{_HASH_KEY_LENGTH_MIN} characters; create one with `openssl rand -hex 32`",
                error_class=ErrorClass.PERMANENT,
            )
        return key.encode()

    async def test(self) -> str:
        """Run `SELECT 1` and report a read-only server, without creating a missing SQLite file."""
        from sqlalchemy import literal_column, select

        if isinstance(self.dialect, Sqlite):
            await asyncio.to_thread(self.dialect.check_file)
        until = asyncio.get_running_loop().time() + _TEST_TIMEOUT_S
        try:
            async with self.read_only(
                CallContext(EffectKey("test"), _TEST_TIMEOUT_S, until, lambda: None)
            ) as connection:
                await connection.execute(select(literal_column("1")))
                query = self.dialect.read_only_query
                is_read_only = query and (await connection.exec_driver_sql(query)).scalar() == "yes"
        except StepError as failure:
            if failure.error_class is ErrorClass.PERMANENT or failure.blame is Blame.TARGET:
                raise
            raise unreachable(failure, self._target) from None
        is_tested = not isinstance(self.dialect, Oracle | SqlServer)
        return (
            "SELECT 1 succeeded"
            + (_READ_ONLY if is_read_only else "")
            + ("" if is_tested else _EXPERIMENTAL)
        )

    async def statement(self, written: Statement, call: CallContext) -> Statement:
        """Return a step's statement as this database reads it, or raise `StepError`."""
        dialect = self.dialect
        if dialect.other_escapes and "\\" in written.source:
            query, syntax = dialect.other_escapes
            async with self.read_only(call) as connection:
                if (await connection.exec_driver_sql(query)).scalar():
                    dialect.syntax = syntax
            dialect.other_escapes = None
        statement = written.in_dialect(dialect.syntax)
        if statement.problem:
            raise statement_error(statement.problem)
        return statement

    async def run_prepared[Result](
        self, prepared: PreparedCall[Any, Result], call: CallContext
    ) -> Result | None:
        """Run a recent call again as a prepared statement, or return None without any effect."""
        dialect = self.dialect
        if not isinstance(dialect, Postgresql) or dialect.is_behind_pooler:
            return None
        if prepared.key not in self.recent_calls:
            return None
        session = Session(dialect, call, _remaining_s(call))
        probe = partial(renew_plan, prepared)
        try:
            async with self._time_limits(call), self._connection(probe) as connection:
                return await session.run(connection, prepared)
        except Exception as failure:
            raise self._classify_error(failure, committing=session.is_committing) from failure

    @asynccontextmanager
    async def write_transaction(
        self, call: CallContext, before_begin: _Hook | None = None
    ) -> AsyncIterator["AsyncConnection"]:
        """Start a write transaction, run the fencing check, and commit after the block."""
        async with self._transaction(call, before_begin) as connection:
            yield connection
            key = _claimed_key(connection)
        if key is not None and effect_expiry.is_cleanup_due(key):
            await self._delete_expired_effects(call)

    async def _delete_expired_effects(self, call: CallContext) -> None:
        """Clean up in a part of the call's remaining time. A failure does not fail the call."""
        if time.monotonic() < self._next_cleanup_s:
            return
        timeout_s = min(_CLEANUP_TIMEOUT_S, _remaining_s(call) / 2)
        cleanup = CallContext(call.effect_key, timeout_s, call.deadline, lambda: None)
        try:
            async with self._transaction(cleanup) as connection:
                keep_ms = self._keep_effects_ms
                if not await effect_expiry.delete_expired(self.dialect, connection, keep_ms):
                    self._next_cleanup_s = time.monotonic() + _CLEANUP_PAUSE_S
        except StepError as error:
            _log.warning("effect_keys_not_deleted", database=self._target, reason=error.message)

    @asynccontextmanager
    async def _transaction(
        self, call: CallContext, before_begin: _Hook | None = None
    ) -> AsyncIterator["AsyncConnection"]:
        committing = False
        try:
            async with (
                self._time_limits(call),
                self.slots.slot(),  # Steps already have theirs when they wait for the lock.
                self.dialect.write_lock(),
                self._connection() as connection,
            ):
                await connection.execution_options(**{WRITING_OPTION: True})
                if before_begin is not None:
                    before_begin(connection)
                await self.dialect.begin_writing(connection, _remaining_s(call))
                call.before_send()
                try:
                    yield connection
                except Exception as failure:
                    await self._check_rolled_back(connection, failure, call)
                    raise
                committing = True
                await _commit(connection)
        except Exception as failure:
            raise self._write_error(failure, committing=committing) from failure

    def _write_error(self, failure: Exception, *, committing: bool) -> Exception:
        if not _is_molecule_error(failure) and self.dialect.is_read_only_error(failure):
            message = self.dialect.classify_error(failure, committing=committing).message
            return transient_error(
                f"the database is read-only, as during a failover: {message}; if this "
                "persists, point the connection's url at the primary",
                "unavailable",
                sent=committing,
            ).blaming(Blame.TARGET)
        return self._classify_error(failure, committing=committing)

    async def _check_rolled_back(
        self, connection: "AsyncConnection", failure: Exception, call: CallContext
    ) -> None:
        """Raise an error that prevents a blind retry if a failed step has left writes behind."""
        if not isinstance(self.dialect, Mysql) or connection.invalidated:
            return
        error = self._classify_error(failure, committing=False)
        if not isinstance(error, StepError) or not await self.dialect.keeps_failed_writes(
            connection
        ):
            return
        error_class = error.error_class
        if call.is_once:
            error_class = ErrorClass.TRANSIENT_UNKNOWN
        elif _claimed_key(connection) is not None:
            error_class = ErrorClass.PERMANENT
        raise StepError(
            f"{error.message}. Some rows were written and cannot be rolled back, because their "
            "table has no transactions; check the table, and run `ALTER TABLE ... ENGINE = InnoDB`",
            error_class=error_class,
            error_code="partly_written",
        ) from failure

    @asynccontextmanager
    async def read_only(self, call: CallContext) -> AsyncIterator["AsyncConnection"]:
        """Provide a connection on which the database rejects all writes."""
        try:
            async with self._time_limits(call), self._connection() as connection:
                await self.dialect.begin_reading(connection, _remaining_s(call))
                call.before_send()
                try:
                    yield connection
                finally:
                    await self.dialect.end_reading(connection)
        except Exception as failure:
            raise self._classify_error(failure, committing=False) from failure

    @asynccontextmanager
    async def streaming_read(self, call: CallContext) -> AsyncIterator["AsyncConnection"]:
        """Provide a read-only connection whose default timeout starts again with each batch.

        The block may use the driver directly, so any failure discards the connection.
        """
        # The timeouts of Oracle and SQL Server already apply to each round trip.
        is_extended = call.rolling_timeouts and not isinstance(self.dialect, Oracle | SqlServer)
        try:
            async with self._time_limits(call, is_streaming=True), self._connection() as connection:
                await self.dialect.begin_reading(
                    connection, _STREAM_TIMEOUT_S if is_extended else _remaining_s(call)
                )
                call.before_send()
                try:
                    yield connection
                except BaseException:
                    await connection.invalidate()
                    raise
                await self.dialect.end_reading(connection)
        except Exception as failure:
            raise self._classify_error(failure, committing=False) from failure

    def stop_mysql_query(self, session: int) -> None:
        """Stop an abandoned query in the background, because a disconnect does not stop it."""

        async def stop() -> None:
            try:
                async with asyncio.timeout(_CLEANUP_TIMEOUT_S), self._connection() as connection:
                    await connection.exec_driver_sql(f"KILL QUERY {session:d}")
            except Exception as error:  # noqa: BLE001 - the session has usually ended already
                _log.debug("query_not_stopped", database=self._target, reason=str(error))

        task = asyncio.create_task(stop())
        self._cleanups.add(task)
        task.add_done_callback(self._cleanups.discard)

    @asynccontextmanager
    async def long_read(self, timeout_s: float) -> AsyncIterator["AsyncConnection"]:
        """Provide a read-only connection with a time limit per statement, and none in total.

        The block may use the driver directly, so any failure discards the connection.
        """
        try:
            async with self._connection() as connection:
                try:
                    async with asyncio.timeout(timeout_s):
                        await self.dialect.begin_reading(connection, timeout_s)
                    yield connection
                    async with asyncio.timeout(timeout_s):
                        await self.dialect.end_reading(connection)
                except BaseException:
                    await connection.invalidate()
                    raise
        except Exception as failure:
            raise self._classify_error(failure, committing=False) from failure

    async def connect_for_replication(self) -> Any:
        """Open a replication connection, with the TLS and login settings of the pool."""
        if not isinstance(self.dialect, Postgresql | Mysql):
            raise InvalidConfig("url: replication requires PostgreSQL, MySQL or MariaDB")
        return await self.dialect.connect_for_replication(self._guard)

    async def claim_effect_key(self, connection: "AsyncConnection", key: str) -> bool:
        """Claim an effect key in the current transaction; return False if already claimed."""
        if not await self.dialect.claim_effect_key(connection, key):
            return False
        await self.record_claims(connection, [key])
        return True

    async def record_claims(self, connection: "AsyncConnection", keys: Sequence[str]) -> None:
        """Check that the keys which a step has just claimed are new, and schedule the cleanup."""
        await effect_expiry.check_not_expired(self.dialect, connection, keys[0])
        await self.schedule_cleanup(connection, keys)

    async def schedule_cleanup(self, connection: "AsyncConnection", keys: Sequence[str]) -> None:
        """Have expired keys deleted after the commit, at a rate that follows the stored keys."""
        key = next(filter(effect_expiry.is_cleanup_due, keys), _claimed_key(connection) or keys[0])
        await connection.execution_options(**{_CLAIMED_OPTION: key})

    async def columns(self, connection: "AsyncConnection", table: str) -> Mapping[str, ColumnType]:
        """Return the type of each column of a table.

        The types are read in every transaction, because a value converted for a column's former
        type could be stored wrongly.
        """
        columns = await self.dialect.read_columns(connection, table)
        if not columns:
            raise missing_table(table)
        return columns

    def _connection(
        self, probe: Check | None = None
    ) -> AbstractAsyncContextManager["AsyncConnection"]:
        if self._sessions is None:
            raise transient_error("the connection is not open", "not_open", sent=False)
        return self._sessions.connection(probe)

    @asynccontextmanager
    async def _time_limits(
        self, call: CallContext, *, is_streaming: bool = False
    ) -> AsyncIterator[None]:
        """Apply the call's timeout and deadline, and a second timeout for the cleanup.

        After the first timeout, the library closes the connection gracefully, which takes seconds
        if the server has vanished. The second timeout stops that before the engine cancels the
        call, which would leave the outcome unknown. SQLite is exempt, because it has no server.
        """
        is_file = isinstance(self.dialect, Sqlite)
        is_rolling = is_streaming and call.rolling_timeouts is not None
        async with (
            nullcontext() if is_file else time_limit(call, _CLOSE_GRACE_S),
            time_limit(call),
            nullcontext() if is_rolling else CallTimeout(math.inf, call.deadline),
        ):
            yield

    def _classify_error(self, failure: Exception, *, committing: bool) -> Exception:
        from sqlalchemy import exc

        if isinstance(failure, exc.TimeoutError):
            return transient_error("no free connection in the pool", "pool_exhausted", sent=False)
        if isinstance(failure, TimeoutError):
            return transient_error("timed out", "timed_out", sent=committing)
        if isinstance(failure, exc.SQLAlchemyError):
            error = self.dialect.classify_error(failure, committing=committing)
            return _explain_own_table(error, getattr(failure, "statement", None) or "")
        if isinstance(failure, OSError):
            return transient_error(error_text.describe(failure), "unreachable", sent=committing)
        # Errors from the fencing check or the operation pass through. Any other is a raw driver
        # error, such as a failure to connect.
        if _is_molecule_error(failure):
            return failure
        error = self.dialect.classify_error(failure, committing=committing)
        return _explain_own_table(error, getattr(failure, "query", None) or "")


def _create_dialect(settings: Config, credential: Callable[[str], str]) -> Dialect:
    url, busy_ms = settings.text("url"), settings.duration_ms("busy_timeout")
    vendor = vendor_settings.VendorSettings.of(settings, credential)
    if match := _SQLITE.fullmatch(url):
        return Sqlite(match["path"], busy_ms=busy_ms, guard=guard_of(credential))
    server = _SERVER_DIALECTS.get(url.partition("://")[0])
    if server is not None:
        reference = settings.optional_text("password")
        ca = settings.optional_text("ca")
        default = NETWORK.default_tls(settings, url.partition("://")[0])
        return server(
            ServerSettings(
                Address.parse(url),
                credential(reference) if reference else None,
                lock_ms=busy_ms,
                tls=settings.optional_text("tls") or default,
                ca=ca,
                writer=_read_writer(settings),
                vendor=vendor,
            )
        )
    raise InvalidConfig(
        "url: must be sqlite:///PATH or SCHEME://USER@HOST:PORT/DATABASE, where SCHEME "
        "is postgresql, mariadb, mysql, oracle or sqlserver"
    )


def _explain_own_table(error: StepError, statement: str) -> StepError:
    """Add the fix to the error if the database refused to create or use a bookkeeping table."""
    table = _OWN_TABLE.search(statement)
    if table is None or error.error_code != "statement":
        return error
    definition = f" with `{statement}`" if statement.startswith("CREATE TABLE") else ""
    return StepError(
        f"{error.message}. Molecule needs the table {table[0]} to write each row once: allow the "
        f"connection's user to create tables, or have an administrator create it{definition} "
        "and grant SELECT and INSERT on it, and DELETE for its cleanup",
        error_class=error.error_class,
        error_code=error.error_code,
        **error.facts,
    )


def _claimed_key(connection: "AsyncConnection") -> str | None:
    blocking = connection.sync_connection
    return blocking.get_execution_options().get(_CLAIMED_OPTION) if blocking else None


def _read_writer(settings: Config) -> str:
    writer = settings.text("writer")
    if not _WRITER.fullmatch(writer):
        raise InvalidConfig("writer: must be 1 to 63 letters, digits or any of . _ -")
    return writer


def _remaining_s(call: CallContext) -> float:
    """Return the call's remaining time, which is also the database-side timeout."""
    return min(call.timeout_s, call.deadline - asyncio.get_running_loop().time())


def _is_molecule_error(failure: Exception) -> bool:
    return isinstance(failure, MoleculeError)


async def _commit(connection: "AsyncConnection") -> None:
    try:
        await pooled_settings.commit(connection)
    except BaseException:
        # A failed commit may leave its transaction and locks on the pooled connection.
        await connection.invalidate()
        raise
