"""Find a position again in the log of another server, after a failover.

The other log has other offsets, may split a transaction into other events, and may order unrelated
transactions differently. Only GTIDs, and the order of a table's changes within one, carry over.

Invariant: reading from the new position yields exactly the changes that were not yet submitted.
Where that cannot be established, the position is lost.
"""

from collections import Counter
from collections.abc import AsyncGenerator, Iterable, Iterator, Mapping
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any, Final

from pymysqlreplication.constants import BINLOG

from molecule.connectors.sql.cdc._binlog import events, history, server, statements
from molecule.connectors.sql.cdc._binlog.changes import ChangeReader
from molecule.connectors.sql.cdc._binlog.events import Event
from molecule.connectors.sql.cdc._binlog.gtids import Gtid, GtidSet
from molecule.connectors.sql.cdc._binlog.position import (
    FIRST_OFFSET,
    Address,
    BinlogPosition,
    Location,
    Mark,
    failover_error,
)
from molecule.connectors.sql.cdc._binlog.rows import Sessions
from molecule.connectors.sql.cdc._binlog.stream import Streams
from molecule.connectors.sql.cdc._binlog.transactions import TransactionReader
from molecule.connectors.sql.cdc.source_protocol import SourceSettings

_LACKS: Final = "it lacks transactions that were already read"
_PURGED: Final = "it has purged, or has never logged, transactions that were not yet read"
_REORDERED: Final = "its log has the transactions that were being read in another order"

Copies = Mapping[str, Mapping[str, Mark]]
"""The progress of replicated copies, which may be beyond the position, by table and copy."""


@dataclass(slots=True)
class Relocation:
    """A position, and the progress of replicated copies, in the new server's log."""

    position: BinlogPosition
    last_changes: dict[str, list[int]] = field(default_factory=dict)
    """For each copy that can continue, the LSN and the number of its last submitted change."""


class Relocator:
    """One search in the log of the new server. Raises `StepError` if the position is lost."""

    def __init__(
        self,
        sessions: Sessions,
        streams: Streams,
        settings: SourceSettings,
        position: BinlogPosition,
        copies: Copies,
    ) -> None:
        mark, planned = position.mark, position.planned_mark
        if not mark or not mark["executed"] or (position.planned_end and not planned):
            raise failover_error("the stored position has no GTID (MySQL needs gtid_mode = ON)")
        self._sessions, self._streams, self._settings = sessions, streams, settings
        self._former, self._copies = position, copies
        self._mark, self._planned = mark, planned or mark
        self._parse = cache(GtidSet)
        self._submitted = GtidSet(mark["executed"])
        marks = mark, self._planned, *(one for each in copies.values() for one in each.values())
        self._read = GtidSet(*{f"{each['executed']},{each['current']}" for each in marks})
        self._read_until_lsn = 0
        self._altered: dict[str, Gtid | None] = {}
        self._prepared: dict[str, list[Any]] = {}
        self._awaited: set[Gtid] = set()
        """The MariaDB transactions that the log must still show. Numbers alone prove nothing,
        because a promoted replica gives those of the transactions that it missed to new ones.
        """

    async def run(self, seen: Iterable[str]) -> Relocation:
        """Search the log. `seen` has the GTID sets whose changes queries may have returned."""
        required = GtidSet(str(self._read), self._former.seen, *seen)
        async with self._sessions() as session:
            await server.check_settings(session)
            if not (await history.executed(session)).covers(required):
                raise failover_error(f"{_LACKS} ({required})")
            file, earlier = await self._first_file(session)
            if session.is_mariadb:
                applied = (await history.variable(session, "gtid_slave_pos")).heads.values()
                self._awaited = {*self._submitted.heads.values()} - {
                    *earlier.heads.values(),
                    *applied,
                }
                later = *required.heads.values(), *applied
                self._awaited.update(each for each in later if each not in self._submitted)
            elif not self._submitted.covers(await history.variable(session, "gtid_purged")):
                raise failover_error(_PURGED)
            end = await server.log_end(session)
        start = await self._find_start(Location(file, FIRST_OFFSET), end)
        if self._awaited:
            raise failover_error(f"its log lacks the transaction {min(self._awaited)}")
        return await self._find_changes(start)

    async def _first_file(self, session: server.Session) -> tuple[str, GtidSet]:
        """Return a file that only submitted transactions precede, and those transactions."""
        files = [end.file for end in await server.file_ends(session)]
        # An undecided XA transaction may have been prepared in any file.
        for file in files if self._former.prepared else reversed(files):
            earlier = await history.before_file(session, file)
            if earlier is not None and self._submitted.covers(earlier):
                return file, earlier
        raise failover_error(_PURGED)

    async def _find_start(self, first: Location, end: Location) -> BinlogPosition:
        """Return the position before the first transaction that is not completely submitted."""
        start, gtid, transaction, skipped_until = None, None, first, 0
        started_domains, finished_domains = set(), set()
        async with aclosing(history.scan(self._streams, first, end)) as log:
            async for location, event in log:
                if event and event.kind == BINLOG.QUERY_EVENT:
                    self._note_statement(event, gtid, transaction)
                if not event or event.kind not in events.GTIDS:
                    continue
                gtid, transaction = events.gtid_of(event), location
                if gtid is None:
                    raise failover_error("it has logged transactions without GTIDs")
                self._awaited.discard(gtid)
                if gtid.server_id and gtid.sequence not in started_domains:
                    started_domains.add(gtid.sequence)
                    # The log of a server that was restored from a backup may start just after it.
                    previous = gtid._replace(number=gtid.number - 1)
                    self._awaited -= {previous}.intersection(self._submitted.heads.values())
                if gtid in self._read:
                    self._read_until_lsn = location.lsn + 1
                if gtid not in self._submitted:
                    start = start or location
                elif gtid.sequence in finished_domains:
                    raise failover_error(f"its GTID {gtid} is out of order (see gtid_strict_mode)")
                elif start:
                    skipped_until = location.lsn + 1
                if gtid == self._submitted.heads.get(gtid.sequence):
                    finished_domains.add(gtid.sequence)
        start = start or location
        return replace(
            self._former,
            lsn=start.lsn,
            first_lsn=start.lsn,
            file=start.file,
            origin=start.origin,
            event=0,
            row=0,
            prepared=self._prepared,
            skipped=self._mark["executed"] if skipped_until else "",
            skipped_until_lsn=skipped_until,
        )

    def _note_statement(self, event: Event, gtid: Gtid | None, transaction: Location) -> None:
        database, text = events.statement(event)
        if gtid not in self._submitted:
            if table := statements.altered_table(text, database):
                self._altered[".".join(table).lower()] = gtid
        elif text.startswith("XA END") and (xid := text.split()[2]) in self._former.prepared:
            self._prepared[xid] = list(transaction)

    async def _find_changes(self, start: BinlogPosition) -> Relocation:
        """Find the last change that the position, its planned batch and each copy have."""
        gaps: set[str] = set()

        def note_gap(table: str, _reason: str) -> None:
            """Remember the gaps that were never reported, which the position must not pass."""
            if str(reader.gtid) != self._mark["current"]:
                gaps.add(table)

        settings = replace(self._settings, on_gap=note_gap, on_cascade=None)
        changes = ChangeReader(self._sessions, settings, lambda _warning: None)
        await changes.check_server()
        reader = TransactionReader(start, changes, self._streams)
        position, mark, planned_end = start, reader.mark_at({}), start.address
        last_changes = {copy: [0, 0] for copy in self._unaltered_copies()}
        has_unsubmitted = has_unplanned = False
        passed_copies = set()
        async with aclosing(self._numbered(reader)) as numbered:
            async for after, table, number in numbered:
                change = reader.gtid, table, number
                is_submitted = self._has(self._mark, *change)
                is_planned = self._has(self._planned, *change)
                if (is_submitted and (has_unsubmitted or gaps)) or (is_planned and has_unplanned):
                    raise failover_error(_REORDERED)
                has_unsubmitted, has_unplanned = not is_submitted, not is_planned
                if is_submitted:
                    position = reader.position_at(start, after)
                    mark = reader.mark_at(self._mark["counts"])
                planned_end = after if is_planned else planned_end
                for copy in self._copies.get(table, {}).keys() & last_changes.keys():
                    if not self._has(self._copies[table][copy], *change):
                        passed_copies.add(copy)
                    elif copy in passed_copies:
                        del last_changes[copy]
                    else:
                        last_changes[copy] = [after[0], number]
        position = replace(
            position,
            mark=mark,
            partial_changes=sum(mark["counts"].values()) if mark else 0,
            planned_end=start.planned_end and list(planned_end),
            current_at_ms=start.current_at_ms,
        )
        return Relocation(position, last_changes)

    async def _numbered(
        self, reader: TransactionReader
    ) -> AsyncGenerator[tuple[Address, str, int]]:
        """Yield the address after each change, its table, and its number in the transaction."""
        counts, counted_lsn = Counter[str](), 0
        async with (
            self._streams(reader.location) as stream,
            aclosing(reader.read(stream, self._read_until_lsn)) as changes,
        ):
            async for (lsn, event, _), documents, _, _ in changes:
                if lsn != counted_lsn:
                    counts, counted_lsn = Counter(), lsn
                for row, document in enumerate(documents, 1):
                    counts[document["table"]] += 1
                    yield (lsn, event, row), document["table"], counts[document["table"]]

    def _unaltered_copies(self) -> Iterator[str]:
        for table, copies in self._copies.items():
            gtid = self._altered.get(table.lower())
            for copy, mark in copies.items():
                if gtid is None or gtid in self._parse(mark["executed"]):
                    yield copy

    def _has(self, mark: Mark, gtid: Gtid | None, table: str, number: int) -> bool:
        if str(gtid) == mark["current"]:
            return number <= mark["counts"].get(table, 0)
        return gtid in self._parse(mark["executed"])
