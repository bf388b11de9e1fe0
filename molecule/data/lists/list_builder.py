"""Collect the values that an operation reads, and turn them into batches once they are many."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any, Final, Protocol

from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Batch
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.batch_size import DEFAULT_BATCH_SIZE, BatchSize
from molecule.model.types.field_types import NO_TYPES, NOT_NULL, FieldTypes, document_types
from molecule.model.types.typed_values import Typed, untagged

SHORT_LIST_MAX: Final = DEFAULT_BATCH_SIZE.short_list_max
BATCH_ROWS: Final = DEFAULT_BATCH_SIZE.rows
BATCH_BYTES: Final = 8 * 1024 * 1024
"""The size of a batch's values as JSON, beyond which no more rows are added."""
BATCHES_MAX: Final = 16_384
"""Every checkpoint lists all batches."""


class Spilled(Protocol):
    """Bytes that are kept in memory or in an encrypted temporary file, until they are unused."""

    def read(self) -> bytes:
        """Return the bytes."""
        ...


class InMemory(bytes):
    """Temporary data that is never spilled."""

    def read(self) -> bytes:
        """Return the bytes."""
        return bytes(self)


class ListBuilder:
    """Builds the `values` of one reply, in bounded memory.

    Its methods compress data, so call them in a thread, and in only one at a time. They raise
    `StepError` once the call has ended.

    `on_progress` receives the number of values so far and `share`.
    """

    def __init__(
        self,
        store: Callable[[Rows], Batch],
        on_progress: Callable[[int, float], None] = lambda *_: None,
        *,
        spill: Callable[[bytes], Spilled] = InMemory,
        size: BatchSize = DEFAULT_BATCH_SIZE,
    ) -> None:
        self.size = size
        self._store = store
        self.spill = spill
        """Keeps temporary data, for a reader that must sort its values first."""
        self._on_progress = on_progress
        self._batches: list[Batch] = []
        self._parts: list[Rows] = []
        self._values: list[Any] = []
        """The pending values that follow `_parts`."""
        self._value_types: list[FieldTypes] = []
        self.types = NO_TYPES
        """The field types of the values that `finish` returned, unless those are batches."""
        self._pending = self._pending_bytes = 0
        self._rows_max = size.short_list_max + 1
        self._is_closed = False
        self.count = 0
        self.share = 0.0
        """The part of the input that has been read, which a reader sets if it knows the total."""

    def report_progress(self) -> None:
        """Report that the reader is working, although it has no new values."""
        self._on_progress(self.count, self.share)

    def add(self, value: Any, size_bytes: int = 0, types: FieldTypes = NO_TYPES) -> None:
        """Add one value. Without `size_bytes`, it is taken to be as large as earlier ones."""
        self._values.append(value)
        self._value_types.append(types)
        self._added(1, size_bytes)

    def extend(self, values: Iterable[Any], types: FieldTypes = NO_TYPES) -> None:
        """Add several values. A tagged one has its own types."""
        for value in values:
            if isinstance(value, Typed):
                bare, declared = untagged(value)
                self.add(bare, 0, document_types(declared))
            else:
                self.add(value, 0, types)

    def add_columns(self, columns: Mapping[str, Column], count: int, size_bytes: int) -> None:
        """Add `count` objects, given by column."""
        self.add_rows(Rows(count, columns), size_bytes)

    def add_rows(self, rows: Rows, size_bytes: int) -> None:
        """Add rows that have no ids.

        They become a batch as they are if they are at least half of one, and are copied otherwise.
        """
        count = len(rows)
        if count >= self.size.rows_min or size_bytes >= BATCH_BYTES // 2:
            self._flush()
            self.count += count
            self._add_batch(rows)
            return
        self._close_values()
        self._parts.append(rows)
        self._added(count, size_bytes)

    def finish(self, *, as_batches: bool = False) -> tuple[Any, ...]:
        """Return the values for the reply: as they were added if they are few, or else batches."""
        if not self._batches and not as_batches:
            if not self._parts and not any(self._value_types):
                return tuple(self._values)
            rows = self._pending_rows()
            if not any(map(_has_both_nulls, (rows.columns or {}).values())):
                self.types = rows.types
                return tuple(rows.values())
        self._flush()
        return tuple(self._batches)

    def close(self) -> None:
        """Stop a thread that is still reading."""
        self._is_closed = True

    def _added(self, count: int, size_bytes: int) -> None:
        self.count += count
        self._pending += count
        self._pending_bytes += size_bytes
        if self._pending >= self._rows_max or self._pending_bytes >= BATCH_BYTES:
            self._flush()

    def _close_values(self) -> None:
        if values := self._values:
            self._parts.append(Rows(len(values)).with_typed_values(values, self._value_types))
            self._values, self._value_types = [], []

    def _pending_rows(self) -> Rows:
        self._close_values()
        return replace(Rows.concat(self._parts), ids=None)

    def _flush(self) -> None:
        if self._pending:
            rows = self._pending_rows()
            self._parts, self._pending, self._pending_bytes = [], 0, 0
            self._add_batch(rows)

    def _add_batch(self, rows: Rows) -> None:
        if self._is_closed:
            raise StepError("the step has ended", error_class=ErrorClass.TRANSIENT_DEFINITE)
        if len(rows) > self.size.rows_max:
            for start in range(0, len(rows), self.size.rows):
                part = rows.slice(start, min(start + self.size.rows, len(rows)))
                self._add_batch(replace(part, ids=None))
            return
        if len(self._batches) >= BATCHES_MAX:
            raise StepError(
                f"the list is longer than the limit of {BATCHES_MAX} batches, after {self.count} "
                "documents; read the data in several parts",
                error_class=ErrorClass.LIMIT,
                error_code="batches_max",
            )
        batch = self._store(rows)
        self._batches.append(batch)
        self._rows_max = max(1, min(self.size.rows, BATCH_BYTES // max(batch.row_bytes, 1)))
        self._on_progress(self.count, self.share)


def _has_both_nulls(column: Column) -> bool:
    """Return whether a column needs a type for each row, which only a batch can carry."""
    return column.declared not in NOT_NULL and json_nulls.may_be_in(column)
