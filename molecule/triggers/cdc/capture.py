"""Submit the snapshot and the changes of an `sql.cdc` trigger.

Each batch is committed together with the position after it. The extent of the batch is committed
first: a dead worker's submission may still commit, and its successor must then submit the same
batch under the same idempotency key. In a backlog, each commit includes the extent of the next
batch, so a batch takes one commit instead of two.

Invariant: the slot advances only to a position that the cluster has committed. A former owner can
commit nothing, so it cannot release changes that the current owner needs.
"""

from collections.abc import AsyncGenerator
from contextlib import AbstractAsyncContextManager, aclosing
from dataclasses import asdict, dataclass, replace
from typing import Any, Final

from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.model.document import Document
from molecule.model.encoding.payload import encode_value
from molecule.model.errors import StepError
from molecule.model.instants import format_utc
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.trigger_offsets import SQL_CDC, slot_group
from molecule.triggers.cdc import catalog, membership, polling, snapshot
from molecule.triggers.cdc.changes import ChangeReader
from molecule.triggers.cdc.position import Batch, Position
from molecule.triggers.cdc.session import Session, open_session, setup_error
from molecule.triggers.cdc.slot import START_AGAIN, Slot
from molecule.triggers.cdc.stream import Stream, StreamUnavailable, open_stream
from molecule.triggers.messages import PART_BYTES, PERMANENT_REJECTIONS, key_of, to_dead_letters
from molecule.triggers.progress_store import ProgressStore

_IDLE_COMMIT_MS: Final = 30_000
_IDLE_COMMIT_BYTES: Final = 1024 * 1024
"""Without published changes, the position is committed after this much time or log."""
_MEMBERSHIP_CHECK_MS: Final = 10_000


@dataclass(frozen=True, slots=True)
class CaptureSettings:
    """The fields of the trigger."""

    publication: str
    slot: str
    adopts_slot: bool
    takes_snapshot: bool
    rows_max: int
    every_s: float
    timeout_s: float


class Capture:
    """One run of the trigger."""

    _position: Position
    """The last committed position."""

    def __init__(self, settings: CaptureSettings, context: TriggerContext) -> None:
        self._settings = settings
        self._context = context
        group = slot_group(context.environment, context.process)
        self._store = ProgressStore(context, group, settings.slot)
        self._facts = {"name": SQL_CDC, "slot": settings.slot}
        self._members = ProgressStore(context, f"{group}-tables", settings.slot)
        self._members_due_ms = 0
        self._stream: Stream | None = None
        self._is_caught_up = False

    async def run(self) -> None:
        """Run until cancelled."""
        try:
            await self._capture()
        except StepError as error:
            if error.error_code == "slot_lost":
                self._report_gap(error.message)
            elif error.error_code == "table_replaced":
                self._context.report_gap(error.message)
            raise

    def _report_gap(self, cause: str) -> None:
        since = format_utc(self._position.current_at_ms)
        self._context.report_gap(f"the changes since {since} cannot be read: {cause}")

    async def _capture(self) -> None:
        tables = await self._start()
        await self._check_members()
        for table in tables:
            await self._copy(table)
        if self._position.snapshot_oid is not None:
            await self._commit(
                replace(self._position, snapshot_oid=None, snapshot_after=None, planned_key=None)
            )
        try:
            reader = await self._open_stream()
            while True:
                async with aclosing(self._catch_up(reader)) as batches:
                    async for batch in batches:
                        if batch.values or self._is_worth_committing(batch.after):
                            await self._submit(batch)
                        if self._stream is not None:
                            self._stream.confirm(self._position)
                await self._context.wait(self._settings.every_s if self._is_caught_up else 0)
                await self._check_members()
        finally:
            if self._stream is not None:
                await self._stream.close()

    def _session(self) -> AbstractAsyncContextManager[Session]:
        return open_session(self._context.client, self._settings.timeout_s)

    async def _start(self) -> list[catalog.Table]:
        """Check the setup, create the slot on the first run, and return the tables to copy."""
        settings, stored = self._settings, await self._store.read()
        if stored is None:
            copies = settings.takes_snapshot
        else:
            self._position = Position(**stored)
            copies = settings.takes_snapshot and self._position.snapshot_oid is not None
        async with self._session() as session:
            await catalog.check_server(session)
            oid = await catalog.publication_oid(session, settings.publication)
            tables = []
            if stored is None or copies:
                tables = await catalog.read_tables(
                    session, settings.publication, for_snapshot=copies
                )
            if stored is None and not settings.adopts_slot:
                await Slot(session, settings.slot).check_unused()
        if stored is None:
            # Claim the name first, so that a successor recognizes the slot as its own.
            now_ms = self._context.now_ms()
            await self._commit(Position(oid, now_ms, now_ms, snapshot_oid=0 if copies else None))
        if not self._position.first_lsn:
            async with self._session() as session:
                lsn = await Slot(session, settings.slot).create()
            await self._commit(replace(self._position, publication_oid=oid, first_lsn=lsn, lsn=lsn))
        return tables if copies else []

    async def _copy(self, table: catalog.Table) -> None:
        while (self._position.snapshot_oid or 0) <= table.oid:
            async with self._session() as session:
                await Slot(session, self._settings.slot).verify(self._position)
                batch = await snapshot.read_chunk(
                    session, table, self._position, self._settings.rows_max
                )
            await self._submit(batch)

    async def _check_members(self) -> None:
        if self._context.now_ms() < self._members_due_ms:
            return
        self._members_due_ms = self._context.now_ms() + _MEMBERSHIP_CHECK_MS
        known = await self._members.read() or {}
        async with self._session() as session:
            await self._check_publication(session)
            members, warnings = await membership.check(session, self._settings.publication, known)
        for warning in warnings:
            self._context.report_warning(warning)
        if members != known:
            await self._members.commit(members)

    async def _check_publication(self, session: Session) -> None:
        settings = self._settings
        oid = await catalog.publication_oid(session, settings.publication)
        if oid != self._position.publication_oid:
            error = setup_error(
                f"replication slot {settings.slot} was created for another publication, or "
                f"{settings.publication} was recreated, so changes may be missing; {START_AGAIN}",
                "publication",
            )
            self._report_gap(error.message)
            raise error

    async def _open_stream(self) -> ChangeReader | None:
        """Return the reader of the stream, or None if the slot must be polled instead."""
        settings, context = self._settings, self._context
        async with self._session() as session:
            slot = Slot(session, settings.slot)
            try:
                self._stream, history = await open_stream(
                    context.client, session, slot, settings.publication, self._position
                )
            except StreamUnavailable as reason:
                context.report_warning(
                    f"the slot is polled, which puts more load on the database, because {reason}"
                )
                return None
        reader = self._reader(history.branch_lsn(self._store.notes.get("timeline")))
        self._store.notes["timeline"] = history.timeline
        return reader

    def _reader(self, branch_lsn: int | None = None) -> ChangeReader:
        warn = self._context.report_warning
        return ChangeReader(self._position, self._settings.rows_max, warn, branch_lsn)

    async def _catch_up(self, reader: ChangeReader | None) -> AsyncGenerator[Batch]:
        """Yield batches up to the current end of the log.

        As a generator, this keeps cluster errors out of the session's block.
        """
        settings, now_ms = self._settings, self._context.now_ms()
        reader = reader or self._reader()
        self._is_caught_up = False
        async with self._session() as session:
            await self._check_publication(session)
            ((end_lsn,),) = await session.fetch("SELECT pg_current_wal_flush_lsn()")
            if self._stream is not None:
                self._stream.check()
                source = self._stream.pages()
            else:
                slot = Slot(session, settings.slot)
                await slot.advance(self._position)
                source = polling.peek(session, slot, settings.publication, self._position, end_lsn)
            async with aclosing(source) as pages:
                while reader.lsn < end_lsn and (page := await anext(pages, None)) is not None:
                    async for batch in reader.read(session, page):
                        yield batch
                    # The log can end within a record, which the server cannot decode yet.
                    if not page:
                        for batch in await reader.flush(session, None):
                            yield batch
            self._is_caught_up = reader.lsn >= end_lsn
            for batch in await reader.flush(session, now_ms if self._is_caught_up else None):
                yield batch

    def _is_worth_committing(self, position: Position) -> bool:
        return (
            (self._stream is None and not self._is_caught_up)
            or position.lsn - self._position.lsn >= _IDLE_COMMIT_BYTES
            or position.current_at_ms - self._position.current_at_ms >= _IDLE_COMMIT_MS
        )

    async def _submit(self, batch: Batch) -> None:
        """Commit a batch as an execution or as dead letters, together with its position."""
        if not batch.values:
            await self._commit(batch.after)
            return
        if batch.plan != self._position:
            await self._commit(batch.plan)
        try:
            submission = self._submission(batch)
        except StepError as error:
            await self._reject(batch, error.message)
            return
        try:
            await self._store.commit(asdict(batch.after), [submission])
        except SubmissionRefused as error:
            # The cluster may have recorded the position although it refused the submission.
            await self._commit(batch.plan)
            if error.reason_code not in PERMANENT_REJECTIONS:
                raise
            await self._reject(batch, error.message)
        self._position = batch.after

    def _submission(self, batch: Batch) -> TriggerSubmission:
        context = self._context
        properties = {TRIGGER_PROPERTY: self._facts}
        documents = tuple(
            Document(DocumentId(str(at)), value, properties=properties)
            for at, value in enumerate(batch.values)
        )
        stamp = context.stamper.stamp(documents, now_ms=context.now_ms())
        # A key computed from a batch's first document would let batches overtake each other.
        stamp = replace(stamp, concurrency_key=SQL_CDC)
        name = f"{self._settings.slot} {batch.plan.started_at_ms} {batch.plan.batches}"
        key = key_of(context, "batch", name.encode())
        return TriggerSubmission(documents, key, stamp, content=key, names_event=True)

    async def _reject(self, batch: Batch, reason: str) -> None:
        dead_letters = [part for value in batch.values for part in self._dead_letter(value, reason)]
        await self._store.commit(asdict(batch.after), (), dead_letters)
        self._position = batch.after

    def _dead_letter(self, value: dict[str, Any], reason: str) -> list[BadRecord]:
        location = f"{value['table']} {value['op']} {encode_value(value['key']).decode()}"
        content = encode_value(value)
        if len(content) > PART_BYTES:
            return to_dead_letters(location, reason, content, self._facts)
        return [BadRecord(DocumentId("0"), location, reason, value, facts=self._facts)]

    async def _commit(self, position: Position) -> None:
        await self._store.commit(asdict(position))
        self._position = position
