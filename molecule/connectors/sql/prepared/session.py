"""Keep prepared statements on a PostgreSQL connection, and run them directly on the driver.

A statement is built from the catalog, so it must not outlive a change to its tables. The server
parses a prepared statement again after any such change, and the literal `'now'` is evaluated during
parsing. Each statement compares that literal with the time of its preparation.

ANALYZE and VACUUM have the same effect, so an idle session's statements are often outdated although
their tables are the same. `renew_plan` finds that out in one round trip.

Invariant: a call that is declined has changed nothing, so the general path can run it.
"""

import time
from collections.abc import Awaitable, Callable, Hashable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final, Protocol

from molecule.component.contract import CallContext
from molecule.connector_base.support.pools import callers
from molecule.connector_base.support.pools.sessions import WARM_S
from molecule.connectors.sql.dialects.postgresql.dialect import Postgresql
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, Result, pipeline_of
from molecule.model.errors import MoleculeError

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

TOO_LATE: Final = "molecule: this write was delayed and will be sent again"
_ENTRIES: Final = "molecule_prepared"
_ENTRIES_MAX: Final = 300
_KEEP_S: Final = 300.0
_PAUSE_S: Final = 30.0
"""How long the general path runs a statement that the server has rejected in its prepared form."""
_REMAINING_S_MIN: Final = 1.0
_CLOCK: Final = """
    SELECT to_json(now()), date_part('epoch', clock_timestamp()), version() LIKE 'PostgreSQL %',
        current_setting('transaction_isolation') = 'read committed'
"""
_ROW_STATES: Final = ("22", "23", "P0")
_STATEMENT_STATES: Final = ("21", "25006", "3F", "42", "55000")
_OUTDATED_STATES: Final = ("0A", "26")
_DECLINED_STATES: Final = _ROW_STATES + _STATEMENT_STATES + _OUTDATED_STATES
_TIMEOUT_STATES: Final = ("55P03", "57014")


class OutdatedError(Exception):
    """A table, or the type of a value, has changed since the statement was prepared."""


class PreparedCall[Plan, Result](Protocol):
    """A call that can run as a prepared statement. Either method returns None to decline."""

    @property
    def key(self) -> Hashable:
        """The value that calls share if they can share a plan."""

    async def plan(self, session: "Session") -> Plan | None:
        """Return a plan whose `prepared` is the driver's statement, with a `current_check`.

        Every catalog read must reach the pipeline's recording, so that `renew_plan` can repeat it.
        """

    async def run(self, session: "Session", plan: Plan) -> Result | None:
        """Run the statement, or raise `OutdatedError`."""


@dataclass(frozen=True, slots=True)
class _Entry:
    plan: Any
    expires_s: float
    clock_offset_s: float = 0.0
    parsed_at: str = ""
    catalog_reads: Sequence[Result] = ()
    is_renewable: bool = False
    """False if transactions have a snapshot, which may show an outdated catalog."""


def current_check(parameter: int) -> str:
    """Return SQL that is true until a table changes, given `Session.parsed_at` as the parameter."""
    return f"(CAST('now' AS timestamptz) = CAST(CAST(${parameter} AS text) AS timestamptz))"


async def renew_plan(prepared: PreparedCall[Any, Any], connection: "AsyncConnection") -> bool:
    """Parse a call's statement again, and keep its plan if the catalog gives the same answers.

    Return whether the server has answered without an error.
    """
    from asyncpg import PostgresError

    entries = connection.info.get(_ENTRIES, {})
    entry = entries.get(prepared.key)
    if entry is None or not entry.is_renewable:
        return False
    del entries[prepared.key]
    pipeline = pipeline_of(connection)
    # These share a transaction, in which parsing locks the tables before the catalog is read.
    before, after = pipeline.defer_parse(entry.plan.prepared)
    reads = [(pipeline.defer(each.query), each) for each in entry.catalog_reads]
    try:
        ((parsed_at, server_s, _, sees_commits),) = (await pipeline.fetch(Query(_CLOCK))).rows
    except PostgresError:  # Planning again reports a lasting error.
        return False
    if sees_commits and before == after and all(new.rows == old.rows for new, old in reads):
        now_s = time.monotonic()
        entries[prepared.key] = replace(
            entry, expires_s=now_s + _keep_s(), clock_offset_s=server_s - now_s, parsed_at=parsed_at
        )
    return True


class Session:
    """One call's use of a pooled connection."""

    connection: "AsyncConnection"
    driver: Any

    def __init__(self, dialect: Postgresql, call: CallContext, remaining_s: float) -> None:
        self.dialect, self.call = dialect, call
        self._until_s = time.monotonic() + remaining_s
        self._clock_offset_s = 0.0
        self.parsed_at = ""
        self.is_committing = False
        """Whether the server may have committed a write of this call."""

    def server_time_s(self) -> float:
        """Return a lower bound for the server's clock, in seconds since 1970."""
        return time.monotonic() + self._clock_offset_s

    async def in_transaction[Result](
        self, write: Callable[[], Awaitable[Result | None]]
    ) -> Result | None:
        """Run the fencing check and a write, and then commit, unless the write returns None."""
        self.call.before_send()
        pipeline_of(self.connection).defer_begin()
        result = await write()
        # The server ends an idle transaction, which bounds the delay between this check and COMMIT.
        self.call.before_send()
        self.is_committing = result is not None
        await self.driver.execute("COMMIT" if self.is_committing else "ROLLBACK")
        return result

    async def run[Result](
        self, connection: "AsyncConnection", prepared: PreparedCall[Any, Result]
    ) -> Result | None:
        """Return the call's result, or None if the general path must run it."""
        blocking: Any = connection.sync_connection
        self.connection, self.driver = connection, blocking.connection.driver_connection
        if self.dialect.is_behind_pooler or self.driver.is_closed():
            return None
        entries = connection.info.setdefault(_ENTRIES, {})
        try:
            for _ in range(2):
                try:
                    return await self._attempt(entries, prepared)
                except Exception as error:
                    if not _is_rolled_back(error):
                        raise
                    self.is_committing = False
                    await self._roll_back()
                    if not _is_outdated(error):
                        _decline(entries, prepared.key, error)
                        return None
                    entries.pop(prepared.key, None)
        except BaseException as error:
            # The pool does not know about the driver's own transactions and requests.
            if not _is_rolled_back(error) or self.driver.is_in_transaction():
                await connection.invalidate()
            raise
        entries[prepared.key] = _Entry(None, time.monotonic() + _PAUSE_S)
        return None

    async def _attempt[Result](
        self, entries: dict[Hashable, _Entry], prepared: PreparedCall[Any, Result]
    ) -> Result | None:
        entry, now_s = entries.get(prepared.key), time.monotonic()
        if entry is None or entry.expires_s < now_s:
            for key in [key for key, each in entries.items() if each.expires_s < now_s]:
                del entries[key]
            if len(entries) >= _ENTRIES_MAX:
                return None
            entry = entries[prepared.key] = await self._plan(prepared)
        remaining_s = self._until_s - time.monotonic()
        if entry.plan is None or remaining_s < _REMAINING_S_MIN:
            return None
        self.dialect.set_session_timeouts(self.connection, remaining_s)
        self._clock_offset_s, self.parsed_at = entry.clock_offset_s, entry.parsed_at
        return await prepared.run(self, entry.plan)

    async def _plan(self, prepared: PreparedCall[Any, Any]) -> _Entry:
        pipeline = pipeline_of(self.connection)
        pipeline.expect(Query(_CLOCK))
        await self.dialect.begin_writing(self.connection, self._until_s - time.monotonic())
        ((parsed_at, server_s, is_postgresql, sees_commits),) = await pipeline.read(Query(_CLOCK))
        now_s = time.monotonic()
        with pipeline.recording() as reads:
            plan = await prepared.plan(self) if is_postgresql else None
        await self.connection.rollback()
        if plan is None:
            return _Entry(None, now_s + _PAUSE_S)
        return _Entry(plan, now_s + _keep_s(), server_s - now_s, parsed_at, reads, sees_commits)

    async def _roll_back(self) -> None:
        await self.connection.rollback()
        await pipeline_of(self.connection).flush()  # BEGIN may still be queued.
        if self.driver.is_in_transaction():
            await self.driver.execute("ROLLBACK")


def _keep_s() -> float:
    return WARM_S if callers.current().is_interactive else _KEEP_S


def _state(error: BaseException) -> str:
    return str(getattr(getattr(error, "orig", error), "sqlstate", None) or "")


def _is_outdated(error: BaseException) -> bool:
    from asyncpg import OutdatedSchemaCacheError

    return (
        isinstance(error, OutdatedError | OutdatedSchemaCacheError)
        or _state(error).startswith(_OUTDATED_STATES)
        or TOO_LATE in str(error)
    )


def _is_rolled_back(error: BaseException) -> bool:
    """Return whether nothing was committed, and the connection is still usable."""
    return (
        isinstance(error, MoleculeError)
        or _state(error).startswith(_DECLINED_STATES + _TIMEOUT_STATES)
        or _is_outdated(error)
    )


def _decline(entries: dict[Hashable, _Entry], key: Hashable, error: Exception) -> None:
    """Leave an error that may result from an outdated plan to the general path; raise others."""
    if not _state(error).startswith(_DECLINED_STATES):
        raise error
    if _state(error).startswith(_STATEMENT_STATES):
        entries[key] = _Entry(None, time.monotonic() + _PAUSE_S)
