"""Group changes into batches, so that a successor repeats a planned batch exactly."""

from collections.abc import Iterator
from dataclasses import replace

from molecule.connectors.sql.cdc import event_types
from molecule.connectors.sql.cdc._binlog.position import Address, BinlogPosition, Mark
from molecule.connectors.sql.cdc._binlog.rows import Row
from molecule.connectors.sql.cdc._binlog.transactions import TransactionReader
from molecule.connectors.sql.cdc.position import BATCH_BYTES, Batch
from molecule.model.types.field_types import FieldTypes


class Batcher:
    """Collects the changes after a position."""

    def __init__(self, start: BinlogPosition, rows_max: int, reader: TransactionReader) -> None:
        self._start = start
        self._rows_max = rows_max
        self._reader = reader
        self._pending: list[Row] = []
        self._types: list[FieldTypes] = []
        self._bytes = 0
        self._lsn, self._partial_changes = start.lsn, start.partial_changes
        self._counts = dict(start.mark["counts"]) if start.mark else {}
        """The changes of the current transaction, by table."""
        self._held: Batch | None = None
        """The last batch, which waits for the extent of the next so that one commit has both."""

    def add(
        self, first: Address, documents: list[Row], types: FieldTypes, size: int
    ) -> Iterator[Batch]:
        """Add the changes of an event, and yield the batches that they complete."""
        lsn, event, first_row = first
        if lsn != self._lsn:
            self._lsn, self._partial_changes, self._counts = lsn, 0, {}
        if self._types and self._types[-1] is not types:
            self._bytes += event_types.size_bytes(types)
        for row, document in enumerate(documents, first_row):
            if planned := self._start.planned_end:
                is_full = [lsn, event, row] >= planned
            else:
                is_full = len(self._pending) >= self._rows_max or self._bytes >= BATCH_BYTES
            if is_full and (batch := self._cut((lsn, event, row))):
                yield batch
            self._pending.append(document)
            self._types.append(event_types.settle_nulls(document, types))
            self._bytes += size
            self._partial_changes += 1
            self._counts[document["table"]] = self._counts.get(document["table"], 0) + 1

    def flush(self, end: Address) -> list[Batch]:
        """Return the batches before an address. The last one may have no changes."""
        if list(end) < (self._start.planned_end or []):
            return []
        batches = (self._cut(end), self._held)
        self._held = None
        return [batch for batch in batches if batch is not None]

    def _mark(self, end: Address) -> Mark | None:
        if end[0] != self._lsn:
            return self._reader.mark_at({})
        # A position that was stored without a mark has no counts for its transaction.
        is_counted = sum(self._counts.values()) == self._partial_changes
        return self._reader.mark_at(self._counts) if is_counted else None

    def _cut(self, end: Address) -> Batch | None:
        """Hold the pending changes as a batch, and return the batch that was held before."""
        documents, self._pending, self._bytes = self._pending, [], 0
        types, self._types = self._types, []
        plan, mark = self._start, self._mark(end)
        if documents and not plan.planned_end:
            plan = replace(plan, planned_end=list(end), planned_mark=mark)
        self._start = replace(
            self._reader.position_at(plan, end),
            mark=mark,
            planned_mark=None,
            partial_changes=self._partial_changes if end[0] == self._lsn else 0,
            batches=plan.batches + bool(plan.planned_end),
            planned_end=None,
        )
        previous = self._held and replace(self._held, after=plan)
        self._held = Batch(documents, plan, self._start, types)
        return previous
