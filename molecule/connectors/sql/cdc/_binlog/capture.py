"""Run `sql.cdc` on MySQL and MariaDB: choose the tables, check them and copy them."""

from dataclasses import asdict, replace
from fnmatch import fnmatchcase
from typing import Any

from molecule.component.triggering import TriggerContext
from molecule.connectors.sql.cdc._binlog import catalog, history, server, snapshot
from molecule.connectors.sql.cdc._binlog.catalog import Table
from molecule.connectors.sql.cdc._binlog.changes import VERSIONED
from molecule.connectors.sql.cdc._binlog.position import BinlogPosition, split_gtids
from molecule.connectors.sql.cdc._binlog.source import BinlogSource
from molecule.connectors.sql.cdc.capture import Capture, CaptureSettings
from molecule.connectors.sql.cdc.position import Position
from molecule.connectors.sql.cdc.session import setup_error
from molecule.connectors.sql.cdc.slot import START_AGAIN
from molecule.connectors.sql.cdc.source_protocol import SourceSettings
from molecule.model.runtime.trigger_offsets import GAP_ALERT_MS


class BinlogCapture(Capture):
    """One run of the trigger on MySQL or MariaDB."""

    _source: BinlogSource
    _position: BinlogPosition

    def __init__(self, settings: CaptureSettings, context: TriggerContext) -> None:
        reading = SourceSettings(
            settings.rows_max, settings.timeout_s, includes=self._includes, on_gap=self._report_gap
        )
        source = BinlogSource(context.client, reading, context.report_warning)
        super().__init__(settings, context, source)
        self._patterns: list[str] = []
        self._exclusions: list[str] = []

    async def _prepare(self) -> None:
        stored, copies = await self._store.read(), self._settings.takes_snapshot
        gap, found_at_ms = self._store.notes.get("gap", ("", 0))
        if gap and self._context.now_ms() - found_at_ms < GAP_ALERT_MS:
            self._context.report_gap(gap)
        async with self._source.session() as session:
            tables = await self._find_tables(session, is_first_run=stored is None)
        if stored is None:
            start = await self._source.with_mark(await self._source.start(self._context.now_ms()))
            await self._commit(replace(start, snapshot_table="" if copies else None))
            async with self._source.session() as session:  # Starting may have taken a while.
                tables = list(await catalog.list_tables(session, self._includes))
        else:
            await self._restore(stored)
        if (first := self._position.snapshot_table) is not None:
            for table in tables:
                if copies and str(table) >= first:
                    await self._copy(table)
            await self._commit(snapshot.leave_table(self._position))

    async def _restore(self, stored: dict[str, Any]) -> None:
        source = self._source
        position = self._position = source.restore(stored)
        # GTIDs that were noted for another position would resume at the wrong transaction.
        stamp, gtids = self._store.notes.get("gtids", (None, {}))
        if stamp == _stamp(stored):
            position = self._position = replace(position, **gtids)
        if not await source.has_log_of(position):
            await self._commit((await source.relocate(position, {})).position)
        elif position.mark is None:
            async with source.session() as session:
                self._position = replace(position, seen=str(await history.executed(session)))

    def _encode(self, position: Position) -> dict[str, Any]:
        """Keep the GTIDs in the notes, because the fields of a stored position are fixed."""
        stored, gtids = split_gtids(asdict(position))
        self._store.notes["gtids"] = [_stamp(stored), gtids]
        return stored

    async def _find_tables(self, session: server.Session, *, is_first_run: bool) -> list[Table]:
        ((database,),) = await session.fetch("SELECT DATABASE()")
        for entry in self._settings.tables:
            name = entry.removeprefix("!")
            patterns = self._patterns if name == entry else self._exclusions
            patterns.append(name if "." in name else f"{database}.{name}")
        tables = await catalog.list_tables(session, self._includes)
        for pattern in self._patterns:
            if not any(fnmatchcase(str(table), pattern) for table in tables):
                scope = f"{pattern.partition('.')[0]}.*" if "*" in pattern else pattern
                message = (
                    f"tables: {pattern} matches no table; correct it, or run "
                    f"`{await session.grant(f'SELECT ON {scope}')}`"
                )
                if is_first_run:
                    raise setup_error(message, "no_table")
                self._context.report_warning(message)
        for table, is_versioned in tables.items() if is_first_run else ():
            if is_versioned:
                raise setup_error(f"table {table} cannot be captured: {VERSIONED}", "binlog")
            if self._settings.takes_snapshot:
                await snapshot.check_table(session, table)
        return list(tables)

    async def _copy(self, table: Table) -> None:
        rows_max = self._settings.rows_max
        while True:
            async with self._source.session() as session:
                await server.check_retained(session, self._position.location)
                batch = await snapshot.read_chunk(session, table, self._position, rows_max)
            if batch is None:
                return
            await self._submit(batch)
            # The server sends all requested rows, even if a few large ones fill the batch.
            rows_max = min(self._settings.rows_max, 2 * len(batch.values) + 1)

    def _includes(self, table: str) -> bool:
        is_listed = any(fnmatchcase(table, each) for each in self._patterns)
        return is_listed and not any(fnmatchcase(table, each) for each in self._exclusions)

    def _report_gap(self, table: str, reason: str) -> None:
        """Raise the alert. The gap is committed too, because no successor would read it again."""
        message = (
            f"changes of table {table} may be missing: {reason}. To repair a copy, {START_AGAIN}"
        )
        self._store.notes["gap"] = [message, self._context.now_ms()]
        self._context.report_gap(message)


def _stamp(stored: dict[str, Any]) -> list[Any]:
    return [stored[name] for name in ("origin", "lsn", "batches", "planned_end", "planned_key")]
