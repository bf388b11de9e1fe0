"""Read the changes of a PostgreSQL publication, by streaming or else polling its slot."""

from collections.abc import AsyncGenerator, Callable, Mapping
from contextlib import AbstractAsyncContextManager, aclosing
from dataclasses import asdict, dataclass
from typing import Any, Final

from molecule.connectors.sql.cdc import catalog, polling
from molecule.connectors.sql.cdc.changes import ChangeReader
from molecule.connectors.sql.cdc.position import Batch, Position
from molecule.connectors.sql.cdc.runs import RunReader
from molecule.connectors.sql.cdc.session import Session, open_session, setup_error
from molecule.connectors.sql.cdc.slot import START_AGAIN, Slot, other_database_error
from molecule.connectors.sql.cdc.source_protocol import SourceSettings
from molecule.connectors.sql.cdc.stream import Stream, StreamUnavailable, open_stream
from molecule.connectors.sql.connector import Sql

_WRITERS: Final = """
    SELECT DISTINCT own.transactionid::text
    FROM pg_locks held JOIN pg_locks own USING (virtualtransaction)
    WHERE held.mode = 'RowExclusiveLock'
        AND held.database = (SELECT oid FROM pg_database WHERE datname = current_database())
        AND $1::oid IN (held.relation, pg_partition_root(held.relation)::oid)
        AND own.locktype = 'transactionid' AND own.mode = 'ExclusiveLock'
"""


@dataclass(frozen=True, slots=True)
class SlotPosition(Position):
    """A position with the timeline that its LSN refers to."""

    timeline: int | None = None


class SlotSource:
    """The `ChangeSource` for PostgreSQL."""

    _confirmed: Position
    _position: Position
    """The position after the last batch that was read."""

    def __init__(self, client: Sql, settings: SourceSettings, warn: Callable[[str], None]) -> None:
        self._client = client
        self._settings = settings
        self._warn = warn
        self._stream: Stream | None = None
        self._reader: ChangeReader | RunReader | None = None
        self.is_caught_up = False

    async def start(self, now_ms: int) -> Position:
        """Check the setup, create the slot unless it exists, and return its position."""
        async with self._session() as session:
            await catalog.check_server(session)
            oid = await catalog.publication_oid(session, self._settings.publication)
        async with self._session() as session:
            lsn = await Slot(session, self._settings.slot).create()
        return SlotPosition(oid, now_ms, now_ms, first_lsn=lsn, lsn=lsn)

    def restore(self, stored: Mapping[str, Any]) -> SlotPosition:
        """Return a stored position."""
        if "file" in stored:
            raise other_database_error()
        return SlotPosition(**stored)

    async def open(self, position: Position) -> None:
        """Start the stream, or warn that the slot must be polled."""
        settings, stored = self._settings, asdict(position)
        self._position = self._confirmed = position
        async with self._session() as session:
            slot = Slot(session, settings.slot)
            try:
                self._stream, history = await open_stream(
                    self._client, session, slot, settings, position
                )
            except StreamUnavailable as reason:
                self._warn(
                    f"the slot is polled, which puts more load on the database, because {reason}"
                )
                return
        branch_lsn = history.branch_lsn(stored.get("timeline"))
        position = self.restore(stored | {"timeline": history.timeline})
        self._reader = self._new_reader(position, branch_lsn)

    async def read(self, now_ms: int) -> AsyncGenerator[Batch]:
        """Yield batches up to the current end of the log."""
        async with aclosing(self._catch_up(now_ms)) as batches:
            async for batch in batches:
                self._position = batch.after
                yield batch

    def confirm(self, committed: Position) -> None:
        """Release the log before a position that the cluster has committed."""
        self._confirmed = committed
        if self._stream is not None:
            self._stream.confirm(committed)

    async def end_lsn(self) -> int:
        """Return the current end of the log."""
        async with self._session() as session:
            return await _end_lsn(session)

    async def writers(self, table_oid: int, lsn: int) -> set[str]:
        """Return the open transactions that have written to a table."""
        del lsn
        async with self._session() as session:
            return {row[0] for row in await session.fetch(_WRITERS, table_oid)}

    async def close(self) -> None:
        """Free the slot for another node."""
        stream, self._stream, self._reader = self._stream, None, None
        if stream is not None:
            await stream.close()

    @property
    def is_polling(self) -> bool:
        """Whether each read decodes the log again from the confirmed position."""
        return self._stream is None

    def _new_reader(self, position: Position, branch_lsn: int | None) -> ChangeReader | RunReader:
        if self._settings.yields_runs:
            return RunReader(position, self._settings.rows_max, branch_lsn)
        return ChangeReader(position, self._settings.rows_max, self._warn, branch_lsn)

    def _session(self) -> AbstractAsyncContextManager[Session]:
        return open_session(self._client, self._settings.timeout_s)

    async def _catch_up(self, now_ms: int) -> AsyncGenerator[Batch]:
        """Read the log. As a generator, this keeps cluster errors out of the session's block."""
        settings = self._settings
        reader = self._reader or self._new_reader(self._position, None)
        self.is_caught_up = False
        async with self._session() as session:
            await check_publication(session, settings, self._position)
            end_lsn = await _end_lsn(session)
            if self._stream is not None:
                self._stream.check()
                source = self._stream.pages()
            else:
                slot = Slot(session, settings.slot)
                await slot.advance(self._confirmed)
                source = polling.peek(
                    session,
                    slot,
                    settings.publication,
                    self._confirmed,
                    from_lsn=reader.lsn,
                    until_lsn=end_lsn,
                )
            async with aclosing(source) as pages:
                while reader.lsn < end_lsn and (page := await anext(pages, None)) is not None:
                    async for batch in reader.read(session, page):
                        yield batch
                    # The log can end within a record, which the server cannot decode yet.
                    if not page:
                        for batch in await reader.flush(session, None):
                            yield batch
            self.is_caught_up = reader.lsn >= end_lsn
            for batch in await reader.flush(session, now_ms if self.is_caught_up else None):
                yield batch


async def check_publication(session: Session, settings: SourceSettings, position: Position) -> None:
    """Raise `StepError` unless the position belongs to the publication."""
    if await catalog.publication_oid(session, settings.publication) != position.publication_oid:
        raise setup_error(
            f"replication slot {settings.slot} was created for another publication, or "
            f"{settings.publication} was recreated, so changes may be missing; {START_AGAIN}",
            "publication",
            position_lost=True,
        )


async def _end_lsn(session: Session) -> int:
    ((lsn,),) = await session.fetch("SELECT pg_current_wal_flush_lsn()")
    return int(lsn)
