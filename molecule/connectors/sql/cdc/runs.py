"""Group the messages of a slot by transaction and table, without decoding any row."""

from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Final

from molecule.connectors.sql.cdc import pgoutput
from molecule.connectors.sql.cdc.pgoutput import Begin, Commit, Relation, RowChange, Run
from molecule.connectors.sql.cdc.position import BATCH_BYTES, Batch, Position
from molecule.connectors.sql.cdc.replication_protocol import Page
from molecule.connectors.sql.cdc.session import Session
from molecule.connectors.sql.cdc.timelines import diverged_error

_ALLOW_PAUSE: Final = "SELECT set_config('idle_in_transaction_session_timeout', '1h', true)"
"""The caller may wait for a slow target before it asks for the next batch."""


class RunReader:
    """Like `ChangeReader` and with the same positions, but its batches have `runs`.

    A replay may divide the changes into other batches.
    """

    def __init__(self, position: Position, rows_max: int, branch_lsn: int | None = None) -> None:
        if branch_lsn is not None and position.lsn > branch_lsn:
            raise diverged_error()
        self._start, self._rows_max, self._branch_lsn = position, rows_max, branch_lsn
        self._relations: dict[int, Relation] = {}
        self._runs: list[Run] = []
        self._open: dict[bytes, list[bytes]] = {}
        """The messages of the runs that may still grow, by the encoded OID of their table."""
        self._rows = self._bytes = self._partial_changes = 0
        self._to_skip = position.partial_changes
        self._transaction = Begin(0, 0, 0)
        self._is_in_transaction = False
        self._current_at_ms = position.current_at_ms
        self.lsn = position.lsn
        """Every transaction that committed before this LSN has been read."""

    async def read(self, session: Session, page: Page) -> AsyncIterator[Batch]:
        """Yield the batches that a page completes, in commit order."""
        for item in page:
            if isinstance(item, int):
                if not self._is_in_transaction:
                    self.lsn = max(self.lsn, item)
            elif item[0] in pgoutput.ROW_OPERATIONS:
                if self._rows >= self._rows_max or self._bytes >= BATCH_BYTES:
                    await session.fetch(_ALLOW_PAUSE)
                    yield self._cut()
                self._add(item[1:5], item)
            else:
                self._read_other(item)

    async def flush(self, session: Session, caught_up_at_ms: int | None) -> list[Batch]:
        """Return the remaining batch, which may have a position and no changes."""
        del session
        if self._partial_changes < self._to_skip:
            if caught_up_at_ms is None:
                return []
            if self._branch_lsn is not None:
                raise diverged_error()
        self._current_at_ms = caught_up_at_ms or self._current_at_ms
        return [self._cut()]

    def _add(self, oid: bytes, data: bytes) -> None:
        self._partial_changes += 1
        if self._partial_changes <= self._to_skip:
            return
        messages = self._open.get(oid)
        if messages is None:
            messages = self._open[oid] = []
            relation = self._relations[int.from_bytes(oid)]
            self._runs.append(Run(relation, self._transaction, messages))
        messages.append(data)
        self._rows += 1
        self._bytes += len(data)

    def _read_other(self, data: bytes) -> None:
        self._open.clear()
        for message in pgoutput.parse(data):
            match message:
                case Begin():
                    self._transaction, self._is_in_transaction = message, True
                    is_new = self._branch_lsn is not None and message.commit_lsn >= self._branch_lsn
                    if is_new and self._to_skip:
                        raise diverged_error()
                case Commit():
                    self._is_in_transaction = False
                    self.lsn, self._partial_changes, self._to_skip = message.end_lsn, 0, 0
                    self._current_at_ms = self._transaction.committed_at_ms
                case Relation():
                    self._relations[message.oid] = message
                case RowChange():  # A truncation.
                    self._add(message.oid.to_bytes(4), data)

    def _cut(self) -> Batch:
        before, runs = self._start, self._runs
        self._runs, self._open, self._rows, self._bytes = [], {}, 0, 0
        self._start = replace(
            before,
            lsn=self.lsn,
            partial_changes=self._partial_changes,
            current_at_ms=self._current_at_ms,
            planned_changes=0,
        )
        return Batch([], before, self._start, runs=runs)
