"""Lend the sessions of a database to the calls of different processes.

SQLAlchemy's pool cannot choose or close a particular connection. Each session is therefore a copy
of the engine with a pool of its own, which never holds more than one connection.

Invariant: a session is reset or replaced before another process uses it, whatever it has run.
"""

import asyncio
import copy
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, nullcontext, suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from molecule.connector_base.support.pools import callers
from molecule.connector_base.support.pools.logins import paced_login
from molecule.connector_base.support.pools.sessions import IDLE_S, Pooled, SessionPool
from molecule.connector_base.support.pools.slots import SlotPool
from molecule.connectors.sql.dialects.base import WRITING_OPTION, Dialect
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.routine_results import HAS_WORK_TABLES
from molecule.connectors.sql.dialects.sqlite.dialect import Sqlite
from molecule.connectors.sql.dialects.sqlserver.dialect import SqlServer
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import MoleculeError, StepError
from molecule.model.runtime.failures.failure_causes import FailureCause

if TYPE_CHECKING:
    from sqlalchemy.engine import ExceptionContext
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine

_RELEASE_S: Final = 2.0
_IDLE_REPLY_S: Final = 3.0
"""How long a session that was idle may take to answer, before it counts as dropped."""
_STATEMENT_CODES: Final = frozenset({"statement", "value", "integrity"})
Check = Callable[["AsyncConnection"], Awaitable[bool]]


class DatabaseSessions:
    """The sessions of one `sql` client."""

    def __init__(
        self, engine: "AsyncEngine", dialect: Dialect, slots: SlotPool, server: str
    ) -> None:
        from sqlalchemy import event

        self._engine, self._dialect, self._server = engine, dialect, server
        self._pool: SessionPool[AsyncEngine] = SessionPool(slots, self._dispose, self._reset_idle)
        self._checked_out: dict[AsyncEngine, AsyncConnection] = {}
        """The unchanged connections that idle sessions keep for their next call."""
        self._releases: set[asyncio.Task[None]] = set()
        self._first_login: asyncio.Lock | None = asyncio.Lock()
        """The library inspects the server in its first login, and all others need the result."""
        event.listen(engine.sync_engine, "handle_error", self._reconnect_after_failover)

    async def close(self) -> None:
        """Close all sessions."""
        if self._releases:
            await asyncio.wait(self._releases, timeout=_RELEASE_S)
        await self._pool.close()

    @asynccontextmanager
    async def connection(self, probe: Check | None = None) -> AsyncIterator["AsyncConnection"]:
        """Borrow a session that has no state of another process.

        `probe` replaces the ping of a warm PostgreSQL session, and must not write. If it returns
        False, the ping follows. Only prepared calls have one. They run on the driver and cost less
        than SQLAlchemy's checkout, so their connection stays checked out if it is unchanged.
        """
        async with self._pool.slots.slot():
            pooled = await self._pool.borrow(prefers_new=not self._dialect.can_reset_sessions)
            try:
                connection = await self._reuse(pooled, probe) or await self._log_in(pooled)
            except BaseException:
                self._pool.give_back(pooled, is_reusable=False)
                raise
            try:
                yield connection
            except BaseException as failure:
                await self._discard_if_lost(connection, failure)
                raise
            finally:
                if isinstance(self._dialect, Postgresql) and not connection.in_transaction():
                    if probe is not None and self._keep_checked_out(pooled, connection):
                        self._pool.give_back(pooled, is_reusable=True)
                    else:
                        # This sends nothing, so it needs no shielding task.
                        await self._release(pooled, connection)
                else:
                    release = asyncio.create_task(self._release(pooled, connection))
                    self._releases.add(release)
                    release.add_done_callback(self._releases.discard)
                    await asyncio.shield(release)

    def _keep_checked_out(
        self, pooled: Pooled["AsyncEngine"], connection: "AsyncConnection"
    ) -> bool:
        """Keep the connection for the session's next call, if closing it would reset nothing."""
        session, blocking = pooled.session, connection.sync_connection
        if session is None or blocking is None or blocking.invalidated or blocking.closed:
            return False
        if blocking.get_execution_options() != session.sync_engine.get_execution_options():
            return False
        self._checked_out[session] = connection
        return True

    async def _check_out(self, session: "AsyncEngine") -> "AsyncConnection":
        return self._checked_out.pop(session, None) or await session.connect().start()

    async def _dispose(self, session: "AsyncEngine") -> None:
        if (connection := self._checked_out.pop(session, None)) is not None:
            await connection.close()
        await session.dispose()

    async def _release(self, pooled: Pooled["AsyncEngine"], connection: "AsyncConnection") -> None:
        is_valid, is_closed = not connection.invalidated, False
        try:
            await connection.close()
            is_closed = True
        finally:
            self._pool.give_back(pooled, is_reusable=is_valid and is_closed)

    async def _reuse(
        self, pooled: Pooled["AsyncEngine"], probe: Check | None
    ) -> "AsyncConnection | None":
        if pooled.session is None:
            return None
        if pooled.is_foreign and not self._dialect.can_reset_sessions:
            await self._dispose(pooled.session)
            return None
        # A firewall may have dropped the session silently. A write must not be the request that
        # finds this out, because it would stall and could end with an unknown outcome.
        idle_s = asyncio.get_running_loop().time() - pooled.idle_since_s
        was_reset = bool(pooled.warm_until_s)
        was_idle = was_reset or idle_s > IDLE_S
        connection, dialect = await self._check_out(pooled.session), self._dialect
        has_leftovers = self._has_leftovers(pooled, connection)
        checks: list[Check] = []
        if isinstance(dialect, Postgresql) and (was_reset or not pooled.is_foreign):
            # A probe that waits too long for a lock costs the session, which must have no state.
            ping: Check = partial(_ping, probe=probe if was_reset else None)
            checks += [ping] * was_idle + [dialect.drop_leftovers] * has_leftovers
        elif pooled.is_foreign or has_leftovers:
            checks.append(dialect.reset_session)
        for check in checks:
            if not await self._passes(connection, check, was_idle=was_idle):
                return None
        return connection

    async def _reset_idle(self, session: "AsyncEngine") -> bool:
        if not self._dialect.can_reset_sessions:
            return False
        connection = await self._check_out(session)
        is_clean = await self._passes(connection, self._dialect.reset_session, was_idle=True)
        await connection.close()
        return is_clean

    async def _passes(self, connection: "AsyncConnection", check: Check, *, was_idle: bool) -> bool:
        """Reset or ping a session, and close it if that fails."""
        timer, is_usable = None, False
        if was_idle and isinstance(self._dialect, Postgresql):  # SQLAlchemy pings the others.
            # Cancelling the request instead would wait for the server once more.
            abort = _driver_of(connection).abort
            timer = asyncio.get_running_loop().call_later(_IDLE_REPLY_S, abort)
        try:
            with suppress(Exception):  # A new login is always clean, and reports a lasting fault.
                is_usable = await check(connection)
        finally:
            if timer is not None:
                timer.cancel()
            if not is_usable:
                await connection.invalidate()
                await connection.close()
        return is_usable

    async def _discard_if_lost(self, connection: "AsyncConnection", failure: BaseException) -> None:
        """Do the work of `_reconnect_after_failover` for requests that bypass SQLAlchemy."""
        if not isinstance(self._dialect, Postgresql):
            return
        blocking: Any = connection.sync_connection
        is_write = blocking.get_execution_options().get(WRITING_OPTION)
        is_demoted = is_write and self._dialect.is_read_only_error(failure)
        is_closed = not connection.invalidated and _driver_of(connection).is_closed()
        is_lost = isinstance(failure, ConnectionError) or (
            is_closed and isinstance(failure, Exception)
        )
        if is_demoted or is_lost:
            self._pool.discard_all()
        if is_demoted or is_closed:
            await connection.invalidate()

    def _has_leftovers(self, pooled: Pooled["AsyncEngine"], connection: "AsyncConnection") -> bool:
        """Return whether the process's own session has state that this call must not see."""
        if HAS_WORK_TABLES in connection.info and callers.current().isolates_calls:
            return True
        # SQL Server drops a procedure's temporary tables and settings itself.
        return pooled.is_stale and not isinstance(self._dialect, SqlServer)

    async def _log_in(self, pooled: Pooled["AsyncEngine"]) -> "AsyncConnection":
        from sqlalchemy.ext.asyncio import AsyncEngine

        if pooled.session is None:
            engine = copy.copy(self._engine.sync_engine)
            engine.pool = engine.pool.recreate()
            pooled.session = AsyncEngine(engine)
        try:
            async with self._first_login or nullcontext(), paced_login(self._server):
                connection = await pooled.session.connect().start()
        except Exception as failure:
            if (error := self._login_error(failure)) is None:
                raise
            raise error from failure
        self._first_login = None
        return connection

    def _login_error(self, failure: Exception) -> StepError | None:
        """Return the error for a refused login whose code would otherwise blame the statement.

        A server uses the same codes for both, but no record can cause a login to fail.
        """
        if isinstance(failure, StepError) and failure.error_class is ErrorClass.PERMANENT:
            failure.blaming(failure.blame or Blame.CONNECTION)
        if isinstance(failure, MoleculeError | OSError) or isinstance(self._dialect, Sqlite):
            return None
        error = self._dialect.classify_error(failure, committing=False)
        # A missing database is usually a mistyped name, which must not wait for a day.
        if error.facts.get("cause") == FailureCause.MISSING_DATABASE:
            return StepError(
                f"{error.message}; create it, or correct the connection's `url`",
                error_class=error.error_class,
                error_code=error.error_code,
                cause=FailureCause.MISSING_DATABASE,
            ).blaming(Blame.CONNECTION)
        if error.error_code not in _STATEMENT_CODES:
            is_lasting = error.error_class is ErrorClass.PERMANENT
            return error.blaming(Blame.CONNECTION) if is_lasting else None
        return StepError(
            f"the database refuses connections: {error.message}",
            error_class=ErrorClass.TRANSIENT_DEFINITE,
            error_code="unavailable",
            cause=error.facts.get("cause"),
        ).blaming(Blame.TARGET)

    def _reconnect_after_failover(self, context: "ExceptionContext") -> None:
        """Discard all sessions if one is lost, or if a write has reached a read-only server.

        After a failover the address leads to the new primary, but open sessions stay on the former
        one.
        """
        connection = context.connection
        if connection is None:
            return
        is_write = connection.get_execution_options().get(WRITING_OPTION)
        if is_write and self._dialect.is_read_only_error(context.original_exception):
            context.is_disconnect = True
        if context.is_disconnect and context.invalidate_pool_on_disconnect:
            self._pool.discard_all()


def _driver_of(connection: "AsyncConnection") -> Any:
    blocking: Any = connection.sync_connection
    return blocking.connection.driver_connection


async def _ping(connection: "AsyncConnection", probe: Check | None) -> bool:
    if probe is not None and await probe(connection):
        return True
    return bool(await _driver_of(connection).execute("SELECT 1"))
