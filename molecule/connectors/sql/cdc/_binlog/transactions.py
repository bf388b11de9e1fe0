"""Follow the transactions of the binary log, and pass on the changes of committed ones."""

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Final

from pymysqlreplication.constants import BINLOG

from molecule.connectors.sql.cdc._binlog import events
from molecule.connectors.sql.cdc._binlog.catalog import Table
from molecule.connectors.sql.cdc._binlog.changes import ChangeReader
from molecule.connectors.sql.cdc._binlog.events import Event
from molecule.connectors.sql.cdc._binlog.gtids import Gtid, GtidSet
from molecule.connectors.sql.cdc._binlog.position import Address, BinlogPosition, Location, Mark
from molecule.connectors.sql.cdc._binlog.rows import Row
from molecule.connectors.sql.cdc._binlog.stream import Stream, Streams
from molecule.model.types.field_types import NO_TYPES, FieldTypes

_STATEMENTS: Final = frozenset({BINLOG.QUERY_EVENT, BINLOG.EXECUTE_LOAD_QUERY_EVENT})
_CONTENT: Final = _STATEMENTS | {BINLOG.TABLE_MAP_EVENT, *events.OPERATIONS}
_GROUP_REPLICATION: Final = (36, 37)
_WITHOUT_CHANGES: Final = frozenset(
    {BINLOG.STOP_EVENT, BINLOG.INTVAR_EVENT, BINLOG.RAND_EVENT, BINLOG.USER_VAR_EVENT,
     BINLOG.APPEND_BLOCK_EVENT, BINLOG.DELETE_FILE_EVENT, BINLOG.BEGIN_LOAD_QUERY_EVENT,
     BINLOG.FORMAT_DESCRIPTION_EVENT, BINLOG.ROWS_QUERY_LOG_EVENT, BINLOG.PREVIOUS_GTIDS_LOG_EVENT,
     BINLOG.MARIADB_ANNOTATE_ROWS_EVENT, BINLOG.MARIADB_BINLOG_CHECKPOINT_EVENT,
     BINLOG.MARIADB_GTID_GTID_LIST_EVENT, BINLOG.MARIADB_START_ENCRYPTION_EVENT,
     *_GROUP_REPLICATION}
)  # fmt: skip
_IGNORABLE: Final = 0x80
_MARIADB_STANDALONE: Final = 0x1
_MARIADB_XA: Final = 0x40
_XA_KEPT_BYTES: Final = 64 * 1024
_XA_KEPT_MAX: Final = 128
"""Larger or further XA transactions are requested from the server again when they commit."""
_UNIX_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)

Changes = tuple[Address, list[Row], FieldTypes, int]
"""The address of the first of an event's changes, their documents, and the size of each."""


@dataclass(slots=True)
class _Transaction:
    committed_at_ms: int
    has_begun: bool = False
    """Whether a commit will follow. A schema change has none."""
    is_xa: bool = False
    xid: str = ""
    kept: list[Event] = field(default_factory=list)
    size: int = 0
    table_maps: dict[int, Event] = field(default_factory=dict)


class TransactionReader:
    """Reads the events after a position.

    Invariant: everything that `position_at` stores describes the log at `location`.
    """

    def __init__(
        self,
        position: BinlogPosition,
        changes: ChangeReader,
        streams: Streams,
    ) -> None:
        self._changes = changes
        self._streams = streams
        self._first = position.address
        self._prepared = position.prepared
        self._dropped = changes.dropped = position.dropped
        self._kept: dict[str, list[Event]] = {}
        self._events = 0
        self.location = position.location
        """The end of the last complete transaction."""
        self.lsn = position.lsn
        self.current_at_ms = position.current_at_ms
        self.executed = GtidSet(position.mark["executed"]) if position.mark else None
        """The transactions before `location`, if they are known."""
        self.gtid: Gtid | None = None
        """The transaction that is being read."""
        self._skipped = GtidSet(position.skipped)
        self._skipped_until_lsn = position.skipped_until_lsn

    def mark_at(self, counts: dict[str, int]) -> Mark | None:
        """Return the mark after some changes of the current transaction."""
        if self.executed is None:
            return None
        current = str(self.gtid) if counts else ""
        return Mark(executed=str(self.executed), current=current, counts=dict(counts))

    def position_at(self, previous: BinlogPosition, address: Address) -> BinlogPosition:
        """Move a position to an address in the current transaction."""
        lsn, event, row = address
        return replace(
            previous,
            lsn=lsn,
            event=event,
            row=row,
            file=self.location.file,
            origin=self.location.origin,
            prepared=self._prepared,
            dropped=self._dropped,
            skipped=previous.skipped if lsn < self._skipped_until_lsn else "",
            current_at_ms=self.current_at_ms,
        )

    @property
    def address(self) -> Address:
        """The address after the events that were read."""
        return max(self._first, (self.lsn, self._events, 0))

    async def read(self, stream: Stream, until_lsn: int) -> AsyncGenerator[Changes]:
        """Yield the changes of the transactions that start before an LSN."""
        async with aclosing(self._committed(stream, until_lsn)) as committed:
            async for transaction, event in committed:
                if self.lsn < self._skipped_until_lsn and self.gtid in self._skipped:
                    continue
                if event.kind == BINLOG.TABLE_MAP_EVENT:
                    transaction.table_maps[events.table_id(event)] = event
                    continue
                at, self._events = (self.lsn, self._events), self._events + 1
                is_submitted = at < self._first[:2]
                if is_submitted and event.kind not in _STATEMENTS:
                    continue
                documents, types = await self._documents(transaction, event)
                if documents and not is_submitted:
                    row = self._first[2] if at == self._first[:2] else 0
                    yield (*at, row), documents[row:], types, len(event.body) // len(documents)

    async def _documents(
        self, transaction: _Transaction, event: Event
    ) -> tuple[list[Row], FieldTypes]:
        documents: list[Row] = []
        types = NO_TYPES
        if event.kind not in _STATEMENTS:
            # An empty event without a table can mark the end of a statement.
            if table_map := transaction.table_maps.get(events.table_id(event)):
                documents, types = await self._changes.of_rows(table_map, event)
        elif events.statement(event)[1].startswith("ROLLBACK"):
            self._changes.report_gap(
                "changes were logged and then rolled back, because their transaction also used a "
                "temporary table or a table without transactions",
                [Table(*events.table_name(each)) for each in transaction.table_maps.values()],
            )
        else:
            documents = await self._changes.of_statement(event)
        if documents:
            time = _UNIX_EPOCH + timedelta(milliseconds=transaction.committed_at_ms)
            lsn, committed_at = str(self.location), time.isoformat(timespec="milliseconds")
            for each in documents:
                each["lsn"], each["committed_at"] = lsn, committed_at
        return documents, types

    async def _committed(
        self, stream: Stream, until_lsn: int
    ) -> AsyncGenerator[tuple[_Transaction, Event]]:
        while self.lsn < until_lsn:
            event = await stream.next()
            if event.kind in events.GTIDS:
                transaction, is_last = _begin(event), False
                self.gtid = events.gtid_of(event)
                # After 4 GB, transactions share a location, so that a mark cannot divide them.
                if self.gtid is None or not event.end:
                    self.executed = None
                while not is_last:
                    event = await stream.next()
                    text = events.statement(event)[1] if event.kind in _STATEMENTS else ""
                    is_content, is_last = self._track(transaction, event, text)
                    if is_content:
                        yield transaction, event
                    elif is_last and transaction.xid:
                        async with aclosing(self._end_xa(transaction, event, text)) as decided:
                            async for each in decided:
                                yield transaction, each
                self.current_at_ms = max(self.current_at_ms, transaction.committed_at_ms)
                if self.executed is not None and self.gtid is not None:
                    self.executed.add(self.gtid)
            else:
                self._check_ignorable(event)
            if event.end:
                self.location = Location(stream.file, event.end, stream.origin)
                self.lsn, self._events, self._dropped = self.location.lsn, 0, self._changes.dropped

    def _track(self, transaction: _Transaction, event: Event, text: str) -> tuple[bool, bool]:
        """Return whether an event has committed content, and whether it ends its transaction."""
        if event.kind in (BINLOG.XID_EVENT, BINLOG.XA_PREPARE_EVENT) or text == "COMMIT":
            return False, True
        if text == "BEGIN" or text.startswith("XA START"):
            transaction.has_begun, transaction.is_xa = True, text != "BEGIN"
        elif text.startswith("XA "):
            transaction.xid = text.split()[2]
            return False, not text.startswith("XA END")
        elif event.kind == BINLOG.FORMAT_DESCRIPTION_EVENT:
            self._changes.report_gap("the server crashed while it was logging a transaction")
            transaction.xid = ""
            return False, True
        elif event.kind not in _CONTENT:
            self._check_ignorable(event)
            return False, event.kind == BINLOG.INCIDENT_EVENT and not transaction.has_begun
        elif transaction.is_xa and text != "ROLLBACK":
            transaction.size += len(event.body)
            if transaction.size <= _XA_KEPT_BYTES:
                transaction.kept.append(event)
        else:
            return True, text == "ROLLBACK" or not transaction.has_begun
        return False, False

    async def _end_xa(
        self, transaction: _Transaction, event: Event, text: str
    ) -> AsyncGenerator[Event]:
        """Yield the content of an XA transaction if it commits. It is logged when it prepares."""
        xid, prepared = transaction.xid, dict(self._prepared)
        commits = text.startswith("XA COMMIT")
        if event.kind == BINLOG.XA_PREPARE_EVENT:
            prepared[xid] = list(self.location)
            if transaction.size <= _XA_KEPT_BYTES and len(self._kept) < _XA_KEPT_MAX:
                self._kept[xid] = transaction.kept
            if not (commits := events.is_one_phase(event)):
                self._prepared = prepared
                return
        start, kept = prepared.pop(xid, None), self._kept.pop(xid, None)
        if commits and kept is not None:
            for each in kept:
                yield each
        elif commits and start is not None:
            async with self._streams(Location(*start)) as stream:
                while (each := await stream.next()).kind != BINLOG.XA_PREPARE_EVENT:
                    text = events.statement(each)[1] if each.kind in _STATEMENTS else ""
                    if each.kind in _CONTENT and not text.startswith("XA "):
                        yield each
        elif commits:
            self._changes.report_gap("an XA transaction from before the capture has committed")
        self._prepared = prepared

    def _check_ignorable(self, event: Event) -> None:
        if event.kind == BINLOG.INCIDENT_EVENT:
            self._changes.report_gap("the server failed to log some changes; see its error log")
        elif event.kind not in _WITHOUT_CHANGES and not event.flags & _IGNORABLE:
            self._changes.report_gap(f"the log has an unexpected event of type {event.kind}")


def _begin(gtid: Event) -> _Transaction:
    transaction = _Transaction(events.commit_time_ms(gtid))
    if gtid.kind == BINLOG.MARIADB_GTID_EVENT:  # It takes the place of BEGIN and XA START.
        flags = events.mariadb_flags(gtid)
        transaction.has_begun = not flags & _MARIADB_STANDALONE
        transaction.is_xa = bool(flags & _MARIADB_XA)
    return transaction
