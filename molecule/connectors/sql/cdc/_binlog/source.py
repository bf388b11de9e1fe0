"""Read the changes of MySQL and MariaDB tables from the binary log."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping
from contextlib import AbstractAsyncContextManager, AsyncExitStack, aclosing, asynccontextmanager
from dataclasses import asdict
from typing import Any, Final

from molecule.connectors.sql.cdc._binlog import server
from molecule.connectors.sql.cdc._binlog.batches import Batcher
from molecule.connectors.sql.cdc._binlog.changes import ChangeReader
from molecule.connectors.sql.cdc._binlog.position import (
    Address,
    BinlogPosition,
    Location,
)
from molecule.connectors.sql.cdc._binlog.stream import Stream
from molecule.connectors.sql.cdc._binlog.transactions import TransactionReader
from molecule.connectors.sql.cdc.position import Batch, Position
from molecule.connectors.sql.cdc.slot import other_database_error
from molecule.connectors.sql.cdc.source_protocol import SourceSettings
from molecule.connectors.sql.connector import Sql

_RECONNECT_MS: Final = 60_000
"""How often the stream starts again, which checks the server's settings and identity."""
_PROGRESS_BYTES: Final = 16 * 1024 * 1024
"""A position is reported after this much log, even if it has few captured changes."""


class BinlogSource:
    """The `ChangeSource` for MySQL and MariaDB."""

    _changes: ChangeReader
    _reader: TransactionReader
    _batcher: Batcher
    _stream: Stream

    def __init__(self, client: Sql, settings: SourceSettings, warn: Callable[[str], None]) -> None:
        self._client = client
        self._settings = settings
        self._warn = warn
        self._connection = AsyncExitStack()
        self._reconnect_at_ms = 0
        self.is_caught_up = False

    async def start(self, now_ms: int) -> BinlogPosition:
        """Check the setup, and return the current position."""
        await ChangeReader(self.session, self._settings, lambda _warning: None).check_server()
        async with self.session() as session:
            start = await server.visible_end(session)
        async with self._streaming(start) as stream:
            return BinlogPosition(
                0, now_ms, now_ms, start.lsn, start.lsn, file=start.file, origin=stream.origin
            )

    def restore(self, stored: Mapping[str, Any]) -> BinlogPosition:
        """Return a stored position."""
        if "file" not in stored:
            raise other_database_error()
        return BinlogPosition(**stored)

    async def open(self, position: Position) -> None:
        """Check that the log continues after a position, and request it."""
        start = self.restore(asdict(position))
        self._changes = ChangeReader(self.session, self._settings, self._warn)
        self._reader = TransactionReader(start, self._changes, self._streaming)
        self._batcher = Batcher(start, self._settings.rows_max, self._reader.position_at)
        lsn, event, row = start.planned_end or start.address
        await self._connect(start.address, (lsn, event, row))

    async def read(self, now_ms: int) -> AsyncGenerator[Batch]:
        """Yield batches up to the current end of the log."""
        reader, batcher = self._reader, self._batcher
        self.is_caught_up = False
        self._changes.reported_gaps.clear()
        end_lsn = await self.end_lsn()
        if end_lsn < reader.lsn or 0 < self._reconnect_at_ms <= now_ms:
            await self._connect()
        self._reconnect_at_ms = self._reconnect_at_ms or now_ms + _RECONNECT_MS
        while not self.is_caught_up:
            until_lsn = min(end_lsn, reader.lsn + _PROGRESS_BYTES)
            async with aclosing(reader.read(self._stream, until_lsn)) as events:
                async for changes in events:
                    for batch in batcher.add(*changes):
                        yield batch
            if reader.lsn >= end_lsn:
                self.is_caught_up, reader.current_at_ms = True, now_ms
            for batch in batcher.flush(reader.address):
                yield batch

    def confirm(self, committed: Position) -> None:
        """Do nothing, because the server expires its log regardless of readers."""

    async def end_lsn(self) -> int:
        """Return the current end of the log."""
        async with self.session() as session:
            return (await server.log_end(session)).lsn

    async def writers(self, table_oid: int, lsn: int) -> set[str]:
        """Return the transactions, on any table, that may precede `lsn` and are invisible."""
        del table_oid
        async with self.session() as session:
            if not session.is_mariadb:
                return await server.writers(session)
            is_visible = (await server.visible_end(session)).lsn >= lsn
            return set() if is_visible else {"that was logged last"}

    async def close(self) -> None:
        """Disconnect."""
        await self._connection.aclose()

    def session(self) -> AbstractAsyncContextManager[server.Session]:
        """Provide a session for queries."""
        return server.open_session(self._client, self._settings.timeout_s)

    async def _connect(self, *read: Address) -> None:
        await self.close()
        await self._changes.check_server()
        streaming = self._streaming(self._reader.location, *read)
        self._stream = await self._connection.enter_async_context(streaming)
        self._reconnect_at_ms = 0

    @asynccontextmanager
    async def _streaming(self, start: Location, *read: Address) -> AsyncIterator[Stream]:
        async with self.session() as session:
            await server.check_retained(session, start, *read)
        async with aclosing(Stream(self._client, self._settings.timeout_s)) as stream:
            await stream.open(start)
            yield stream
