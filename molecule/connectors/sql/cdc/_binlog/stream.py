"""Request a server's binary log with `mysql-replication`, on a connection of the `sql` connector.

That connection has the same TLS checks and login as every query. The library's read loop is not
used, because it skips compressed events and reconnects in the middle of a transaction.
"""

import asyncio
import secrets
from collections.abc import Callable, Iterator
from contextlib import AbstractAsyncContextManager
from types import SimpleNamespace
from typing import Any, Final

import aiomysql
from pymysqlreplication import BinLogStreamReader
from pymysqlreplication.constants import BINLOG
from sqlalchemy.util import await_only, greenlet_spawn

from molecule.connectors.sql.cdc._binlog import events, server
from molecule.connectors.sql.cdc._binlog.events import Event
from molecule.connectors.sql.cdc._binlog.position import FIRST_OFFSET, Location, replaced_error
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.dialects.base import transient_error
from molecule.connectors.sql.dialects.mysql import errors
from molecule.model.errors import StepError

_HEARTBEAT_S: Final = 2
"""Heartbeats make the server notice a closed connection."""
# The library accepts checksums only while they are on, although older files may have them, and
# lacks MySQL's newer names. The write timeout allows for backpressure.
_SETTINGS: Final = f"""
    SET @master_binlog_checksum = @@global.binlog_checksum, net_write_timeout = 3600,
        @source_binlog_checksum = @@global.binlog_checksum,
        @source_heartbeat_period = {_HEARTBEAT_S * 10**9}
"""
_HEARTBEATS: Final = (BINLOG.HEARTBEAT_LOG_EVENT, events.HEARTBEAT_V2)
_ARTIFICIAL: Final = 0x20
_FAILURES: Final = (aiomysql.MySQLError, OSError)


class Stream:
    """The events after a location, decompressed and with their checksums verified."""

    def __init__(self, client: Sql, timeout_s: float) -> None:
        self._client = client
        self._timeout_s = timeout_s
        self._connection: Any = None
        self._payload: Iterator[Event] = iter(())
        self._has_checksums = False
        self._offset = 0
        self.file = ""
        self.origin = ""

    async def open(self, start: Location, server_id: int | None) -> None:
        """Request the log. Raises `StepError` if the file is not the one that `start` means."""
        self.file = start.file
        try:
            async with asyncio.timeout(self._timeout_s):
                self._connection = await self._client.connect_for_replication()
                session = server.Session(self._connection, self._timeout_s)
                if await server.server_id(session) != server_id:
                    # Failing within a session discards a pooled connection to the former server.
                    async with server.open_session(self._client, self._timeout_s):
                        raise other_server_error()
                await self._connection.query(_SETTINGS)
                await greenlet_spawn(_request_log, self._connection, start)
                while not self.origin:
                    await self._receive()
        except _FAILURES as failure:
            if self._connection and errors.error_number(failure) in server.DENIED:
                async with server.open_session(self._client, self._timeout_s) as session:
                    raise await session.privilege_error("REPLICATION SLAVE ON *.*") from failure
            raise errors.classify_error(failure, committing=False) from failure
        if start.origin not in ("", self.origin):
            raise replaced_error(start)
        self._offset = start.offset

    async def next(self) -> Event:
        """Return the next event, which the server must have logged already."""
        if event := next(self._payload, None):
            await asyncio.sleep(0)  # A large transaction must not block the event loop.
            return event
        try:
            async with asyncio.timeout(self._timeout_s):
                while event is None:
                    event = await self._receive()
        except TimeoutError:
            message = "the binary log stream made no progress within `timeout`"
            raise transient_error(message, "timed_out", sent=False) from None
        except _FAILURES as failure:
            raise errors.classify_error(failure, committing=False) from failure
        if event.kind == events.TRANSACTION_PAYLOAD:
            self._payload = events.payload_events(event)
            return next(self._payload)
        return events.decompress(event) if event.kind in events.COMPRESSED else event

    async def aclose(self) -> None:
        """Disconnect."""
        if self._connection is not None:
            self._connection.abort()
            await asyncio.sleep(0)  # The transport closes its socket in the next iteration.

    async def _receive(self) -> Event | None:
        data = await self._connection.receive_packet()
        if data[0]:
            raise transient_error("the server ended the log stream", "unreachable", sent=False)
        event = events.received(data, has_checksum=self._has_checksums)
        kind, end = event.kind, event.end
        # The first rotation names the requested file, before any event announces checksums.
        if kind in _HEARTBEATS or (kind == BINLOG.ROTATE_EVENT and not self.origin):
            return None
        if kind == BINLOG.FORMAT_DESCRIPTION_EVENT:
            self._has_checksums = events.announces_checksums(data)
            self.origin, self._offset = f"{event.server_id}@{event.time_s}", 0
            # MariaDB cannot resume an encrypted file directly after this event.
            end = min(end, FIRST_OFFSET)
        elif self._has_checksums and not events.is_intact(data):
            message = f"the event before {self.file}:{end} is damaged: its checksum is wrong"
            raise transient_error(message, "unreachable", sent=False)
        if event.flags & _ARTIFICIAL or kind == BINLOG.MARIADB_START_ENCRYPTION_EVENT:
            end = 0
        elif 0 < end < self._offset:  # Offsets wrap around in a file of more than 4 GB.
            end, self._offset = 0, 2**32
        self._offset = end or self._offset
        if kind == BINLOG.ROTATE_EVENT:
            self.file = events.next_file(event)
            return None
        return event if end == event.end else event._replace(end=end)


Streams = Callable[[Location], AbstractAsyncContextManager[Stream]]


def other_server_error() -> StepError:
    """Return the error that ends a run, so that the next one looks for its position."""
    message = "another database server has taken over the address; the trigger reconnects"
    return transient_error(message, "unreachable", sent=False)


def _request_log(connection: Any, start: Location) -> None:
    """Run the library's blocking handshake on an asynchronous connection, in a greenlet."""
    cursor = await_only(connection.cursor())
    blocking = SimpleNamespace(
        execute=lambda *statement: await_only(cursor.execute(*statement)),
        fetchone=lambda: await_only(cursor.fetchone()),
        close=lambda: None,
    )
    adapter = SimpleNamespace(cursor=lambda: blocking, _write_bytes=connection.send_request)
    reader = BinLogStreamReader(
        {},
        # The server disconnects an earlier replica with the same ID.
        server_id=2**31 + secrets.randbelow(2**31),
        log_file=start.file,
        log_pos=start.offset,
        resume_stream=True,
        blocking=True,
        slave_heartbeat=_HEARTBEAT_S,
        pymysql_wrapper=lambda **_settings: adapter,
        enable_logging=False,
    )
    reader._BinLogStreamReader__connect_to_stream()  # noqa: SLF001 - only its read loop is public
