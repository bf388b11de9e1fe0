"""Read the changes of MySQL and MariaDB tables from the binary log."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Mapping
from contextlib import AsyncExitStack, aclosing, asynccontextmanager
from dataclasses import asdict, replace
from typing import Any, Final

from molecule.connectors.sql.cdc._binlog import history, server
from molecule.connectors.sql.cdc._binlog.batches import Batcher
from molecule.connectors.sql.cdc._binlog.changes import ChangeReader
from molecule.connectors.sql.cdc._binlog.position import (
    FIRST_OFFSET,
    Address,
    BinlogPosition,
    Location,
    Mark,
)
from molecule.connectors.sql.cdc._binlog.relocation import Copies, Relocation, Relocator
from molecule.connectors.sql.cdc._binlog.stream import Stream, other_server_error
from molecule.connectors.sql.cdc._binlog.transactions import TransactionReader
from molecule.connectors.sql.cdc.position import Batch, Position
from molecule.connectors.sql.cdc.slot import other_database_error
from molecule.connectors.sql.cdc.source_protocol import SourceSettings, is_position_lost
from molecule.connectors.sql.connector import Sql
from molecule.model.errors import StepError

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
        self._server_id: int | None = None
        self._is_retention_checked = False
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

    async def with_mark(self, start: BinlogPosition) -> BinlogPosition:
        """Add GTIDs to a position between two transactions. Reading does that by itself."""
        executed = await history.before(self.session, self._streaming, start.location)
        if executed is None:
            return start
        return replace(start, mark=Mark(executed=str(executed), current="", counts={}))

    async def has_log_of(self, position: BinlogPosition) -> bool:
        """Return whether a position was read from this server. It may have expired since."""
        async with self.session() as session:
            await server.check_settings(session)
        if position.origin.startswith(f"{self._server_id}@"):
            return True
        try:
            async with self._streaming(position.location._replace(offset=FIRST_OFFSET)):
                return True  # Only the server's ID has changed.
        except StepError as error:
            if not is_position_lost(error):
                raise
        return False

    async def relocate(
        self, position: BinlogPosition, copies: Copies, seen: Iterable[str] = ()
    ) -> Relocation:
        """Find a position of a former server in the log. See `Relocator`."""
        relocator = Relocator(self.session, self._streaming, self._settings, position, copies)
        relocation = await relocator.run(seen)
        self._warn(
            f"the database has failed over to the server with ID {self._server_id}, where the "
            f"capture continues at {relocation.position.location}"
        )
        return relocation

    def check_server_id(self, server_id: int) -> None:
        """Raise a transient `StepError` if an answer is from another server than earlier ones."""
        if self._server_id not in (None, server_id):
            raise other_server_error()
        self._server_id = server_id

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
        self._batcher = Batcher(start, self._settings.rows_max, self._reader)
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

    @asynccontextmanager
    async def session(self) -> AsyncIterator[server.Session]:
        """Provide a session for queries, always on the same server."""
        async with server.open_session(self._client, self._settings.timeout_s) as session:
            self.check_server_id(await server.server_id(session))
            if not self._is_retention_checked:
                self._is_retention_checked = True
                problem, fix = await server.read_retention(session)
                if problem:
                    self._warn(f"a long snapshot or an outage can lose changes: {problem}; {fix}")
            yield session

    async def _connect(self, *read: Address) -> None:
        await self.close()
        await self._changes.check_server()
        streaming = self._streaming(self._reader.location, *read)
        self._stream = await self._connection.enter_async_context(streaming)
        if (reader := self._reader).executed is None:
            reader.executed = await history.before(self.session, self._streaming, reader.location)
        self._reconnect_at_ms = 0

    @asynccontextmanager
    async def _streaming(self, start: Location, *read: Address) -> AsyncIterator[Stream]:
        async with self.session() as session:
            await server.check_retained(session, start, *read)
        async with aclosing(Stream(self._client, self._settings.timeout_s)) as stream:
            await stream.open(start, self._server_id)
            yield stream
