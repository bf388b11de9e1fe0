"""Run `sql.cdc` on PostgreSQL: claim the slot, copy the tables and watch the publication."""

from contextlib import AbstractAsyncContextManager
from dataclasses import asdict, replace
from typing import Any, Final

from molecule.component.triggering import TriggerContext
from molecule.connectors.sql.cdc import catalog, membership, snapshot
from molecule.connectors.sql.cdc.capture import Capture, CaptureSettings
from molecule.connectors.sql.cdc.position import Position
from molecule.connectors.sql.cdc.session import Session, open_session
from molecule.connectors.sql.cdc.slot import Slot
from molecule.connectors.sql.cdc.slot_source import SlotSource, check_publication
from molecule.connectors.sql.cdc.source_protocol import SourceSettings
from molecule.model.runtime.trigger_offsets import slot_group
from molecule.triggers.progress_store import ProgressStore

_MEMBERSHIP_CHECK_MS: Final = 10_000


class SlotCapture(Capture):
    """One run of the trigger on PostgreSQL."""

    _source: SlotSource

    def __init__(self, settings: CaptureSettings, context: TriggerContext) -> None:
        self._reading = SourceSettings(
            settings.rows_max, settings.timeout_s, settings.slot, settings.publication
        )
        source = SlotSource(context.client, self._reading, context.report_warning)
        super().__init__(settings, context, source)
        group = slot_group(context.environment, context.process)
        self._members = ProgressStore(context, f"{group}-tables", settings.slot)
        self._members_due_ms = 0

    async def _prepare(self) -> None:
        tables = await self._start()
        await self._check_tables()
        for table in tables:
            await self._copy(table)
        if self._position.snapshot_oid is not None:
            await self._commit(
                replace(self._position, snapshot_oid=None, snapshot_after=None, planned_key=None)
            )

    def _session(self) -> AbstractAsyncContextManager[Session]:
        return open_session(self._context.client, self._settings.timeout_s)

    async def _start(self) -> list[catalog.Table]:
        """Check the setup, create the slot on the first run, and return the tables to copy."""
        settings, stored = self._settings, await self._store.read()
        if stored is None:
            copies = settings.takes_snapshot
        else:
            self._position = self._source.restore(
                stored | {"timeline": self._store.notes.get("timeline")}
            )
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

    async def _check_tables(self) -> None:
        if self._context.now_ms() < self._members_due_ms:
            return
        self._members_due_ms = self._context.now_ms() + _MEMBERSHIP_CHECK_MS
        known = await self._members.read() or {}
        async with self._session() as session:
            await check_publication(session, self._reading, self._position)
            members, warnings = await membership.check(session, self._settings.publication, known)
        for warning in warnings:
            self._context.report_warning(warning)
        if members != known:
            await self._members.commit(members)

    def _is_worth_committing(self, position: Position) -> bool:
        is_polling_backlog = self._source.is_polling and not self._source.is_caught_up
        return is_polling_backlog or super()._is_worth_committing(position)

    def _encode(self, position: Position) -> dict[str, Any]:
        """Keep the timeline in the notes, because the fields of a stored position are fixed."""
        stored = asdict(position)
        if timeline := stored.pop("timeline", None):
            self._store.notes["timeline"] = timeline
        return stored
