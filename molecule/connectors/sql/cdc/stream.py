"""Read a slot over a replication connection, on which the server decodes its log only once."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import suppress
from typing import Any, Final

from molecule.connectors.sql.cdc import timelines
from molecule.connectors.sql.cdc.position import Position, format_lsn
from molecule.connectors.sql.cdc.replication_protocol import Page, ReplicationProtocol
from molecule.connectors.sql.cdc.session import Session, quote, setup_error
from molecule.connectors.sql.cdc.slot import Slot
from molecule.connectors.sql.cdc.source_protocol import SourceSettings
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import transient_error

_SENDER_TIMEOUT_S: Final = 20
"""The server releases the slot of a frozen or unreachable node after this time."""
_HEARTBEAT_S: Final = 2.0
_QUIET_S: Final = 1.0
_BUSY_RETRY_S: Final = 0.25
_SETTINGS: Final = f"""
    SET wal_sender_timeout = '{_SENDER_TIMEOUT_S}s'; SET extra_float_digits = 3;
    SET statement_timeout = 0; SET lock_timeout = 0
"""
_WOULD_BE_SYNCHRONOUS: Final = """
    SELECT FROM regexp_split_to_table(
        lower(current_setting('synchronous_standby_names')), '[\\s,()"]+'
    ) name WHERE name IN ('*', lower(current_setting('application_name')))
"""


class StreamUnavailable(Exception):
    """The server accepts queries, but the slot cannot or must not be streamed."""


class Stream:
    """The replication connection of one run of the trigger.

    Invariant: the server is told only of positions that the cluster has committed.
    """

    def __init__(self, protocol: ReplicationProtocol, lsn: int, timeout_s: float) -> None:
        self._protocol = protocol
        self._confirmed_lsn = lsn
        self._timeout_s = timeout_s
        self._beat()

    def confirm(self, committed: Position) -> None:
        """Release the log before a position that the cluster has committed."""
        if committed.lsn > self._confirmed_lsn:
            self._confirmed_lsn = committed.lsn
            self._protocol.send_status(committed.lsn, wants_reply=False)

    def check(self) -> None:
        """Raise the error that ended the stream, if it has ended."""
        self._protocol.check()

    async def pages(self) -> AsyncGenerator[Page]:
        """Yield pages without end, and an empty one whenever the server is quiet."""
        self._protocol.send_status(self._confirmed_lsn, wants_reply=True)
        loop = asyncio.get_running_loop()
        stalled_s, decoded_lsn = 0.0, 0
        while stalled_s < self._timeout_s:
            started = loop.time()
            page = await self._protocol.receive(_QUIET_S)
            stalled_s += loop.time() - started
            if any(item != decoded_lsn for item in page):
                stalled_s = 0.0
            if page and isinstance(page[-1], int):
                decoded_lsn = page[-1]
            yield page
        raise transient_error(
            "the replication stream made no progress within `timeout`; raise it if the database "
            "has very large transactions, and check the standbys in synchronized_standby_slots",
            "timed_out",
            sent=False,
        )

    async def close(self) -> None:
        """Close the connection, which frees the slot for another node."""
        self._heartbeat.cancel()
        await self._protocol.close()

    def _beat(self) -> None:
        self._protocol.send_status(self._confirmed_lsn, wants_reply=True)
        self._heartbeat = asyncio.get_running_loop().call_later(_HEARTBEAT_S, self._beat)


async def open_stream(
    client: Sql, session: Session, slot: Slot, settings: SourceSettings, position: Position
) -> tuple[Stream, timelines.History]:
    """Start streaming after a position. Raises `StreamUnavailable`."""
    import asyncpg

    if await session.fetch(_WOULD_BE_SYNCHRONOUS):
        raise StreamUnavailable(
            "synchronous_standby_names would make the trigger a synchronous standby; list the "
            "standbys by name instead"
        )
    async with asyncio.timeout(session.timeout_s):
        # The trigger's former node may hold the slot until the server notices its absence.
        deadline = asyncio.get_running_loop().time() + _SENDER_TIMEOUT_S * 1.5
        while asyncio.get_running_loop().time() < deadline:
            await slot.verify(position)
            with suppress(asyncpg.ObjectInUseError):
                return await _start(client, session, slot, settings, position)
            await asyncio.sleep(_BUSY_RETRY_S)
    raise setup_error(
        f"replication slot {slot.name} is in use by another client; find it by `active_pid` in "
        "pg_replication_slots, and stop it",
        "slot_in_use",
    )


async def _start(
    client: Sql, session: Session, slot: Slot, settings: SourceSettings, position: Position
) -> tuple[Stream, timelines.History]:
    connection = await _connect(client)
    try:
        await connection.execute(_SETTINGS)
        if settings.yields_runs:  # Times in UTC are converted without a query.
            await connection.execute("SET TimeZone = 'UTC'")
        if await slot.can_enable_failover():
            await connection.execute(f"ALTER_REPLICATION_SLOT {quote(slot.name)} (FAILOVER true)")
    except BaseException:
        connection.terminate()
        raise
    protocol = ReplicationProtocol(connection)
    try:
        history = await timelines.read_history(protocol)
        names = quote(settings.publication).replace("'", "''")
        await protocol.start(
            f"START_REPLICATION SLOT {quote(slot.name)} LOGICAL {format_lsn(position.lsn)} "
            f"(proto_version '1', publication_names '{names}')"
        )
        # The server silently starts later if the slot is ahead. No other client can move it now.
        await slot.verify(position)
    except BaseException:
        await protocol.close()
        raise
    return Stream(protocol, position.lsn, session.timeout_s), history


async def _connect(client: Sql) -> Any:
    import asyncpg

    try:
        connection = await client.connect_for_replication()
    except (asyncpg.ProtocolViolationError, asyncpg.TooManyConnectionsError) as refusal:
        raise StreamUnavailable(
            f"the server refused a replication connection ({refusal}); connect without a pooler, "
            "and check max_wal_senders"
        ) from None
    try:
        await connection.execute("IDENTIFY_SYSTEM")
    except BaseException as failure:
        connection.terminate()
        if isinstance(failure, asyncpg.PostgresSyntaxError):
            raise StreamUnavailable(
                "a proxy turned the replication connection into an ordinary one; connect to the "
                "server directly"
            ) from None
        raise
    return connection
