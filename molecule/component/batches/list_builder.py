"""Collect the values that an operation reads, and turn them into batches once they are many."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any, Final, Protocol

from molecule.model.document import Batch
from molecule.model.effect import ErrorClass
from molecule.model.encoding.columns import Column
from molecule.model.encoding.row_batches import Rows
from molecule.model.errors import StepError
from molecule.model.settings.batch_size import DEFAULT_BATCH_SIZE, BatchSize

SHORT_LIST_MAX: Final = DEFAULT_BATCH_SIZE.short_list_max
BATCH_ROWS: Final = DEFAULT_BATCH_SIZE.rows
BATCH_BYTES: Final = 8 * 1024 * 1024
"""The size of a batch's values as JSON, beyond which no more rows are added."""
_BATCHES_MAX: Final = 16_384
"""Every checkpoint lists all batches."""


class Spilled(Protocol):
    """Bytes that are kept in memory or in an encrypted temporary file, until they are unused."""

    def read(self) -> bytes:
        """Return the bytes."""
        ...


class _InMemory(bytes):
    def read(self) -> bytes:
        return bytes(self)


class ListBuilder:
    """Builds the `values` of one reply, in bounded memory.

    Its methods compress data, so call them in a thread, and in only one at a time. They raise
    `StepError` once the call has ended.

    `on_progress` receives the number of values so far and `share`. With `keeps_types`, even a short
    list stays in batches if its columns have declared types, which documents would lose.
    """

    def __init__(
        self,
        store: Callable[[Rows], Batch],
        on_progress: Callable[[int, float], None] = lambda *_: None,
        *,
        keeps_types: bool = False,
        spill: Callable[[bytes], Spilled] = _InMemory,
        size: BatchSize = DEFAULT_BATCH_SIZE,
    ) -> None:
        self.size = size
        self._store = store
        self.spill = spill
        """Keeps temporary data, for a reader that must sort its values first."""
        self._on_progress = on_progress
        self._keeps_types = keeps_types
        self._batches: list[Batch] = []
        self._values: list[Any] = []
        self._columns: dict[str, Column] = {}
        """The pending rows, if they were added by column. `_values` is empty then."""
        self._pending = self._pending_bytes = 0
        self._rows_max = size.short_list_max + 1
        self._is_closed = False
        self.count = 0
        self.share = 0.0
        """The part of the input that has been read, which a reader sets if it knows the total."""

    def add(self, value: Any, size_bytes: int = 0) -> None:
        """Add one value. Without `size_bytes`, it is taken to be as large as earlier ones."""
        if not self._columns:
            self._values.append(value)
        elif type(value) is dict and list(value) == list(self._columns):
            for column, cell in zip(self._columns.values(), value.values(), strict=True):
                column.values.append(cell)
        else:
            self._values, self._columns = [*self._pending_rows().values(), value], {}
        self._added(1, size_bytes)

    def extend(self, values: Iterable[Any]) -> None:
        """Add several values."""
        for value in values:
            self.add(value)

    def add_columns(self, columns: Mapping[str, Column], count: int, size_bytes: int) -> None:
        """Add `count` objects, given by column.

        They become a batch as they are if they are at least half of one, and are copied otherwise.
        """
        if count >= self.size.rows_min or size_bytes >= BATCH_BYTES // 2:
            self._flush()
            self.count += count
            self._add_batch(Rows(count, columns))
            return
        if self._values:
            rows, self._values = Rows.of_values(self._values), []
            if rows.columns is None:
                self._values = rows.values()
            self._columns = {name: Column(rows.column(name)) for name in rows.names or ()}
        if self._pending and list(columns) != list(self._columns):
            self._values = [*self._pending_rows().values(), *Rows(count, columns).values()]
            self._columns = {}
        else:
            for name, column in columns.items():
                pending = self._columns.setdefault(name, Column([], declared=column.declared))
                pending.values.extend(column.values)
        self._added(count, size_bytes)

    def finish(self, *, as_batches: bool = False) -> tuple[Any, ...]:
        """Return the values for the reply: as they were added if they are few, or else batches."""
        is_typed = self._keeps_types and any(one.declared for one in self._columns.values())
        if not self._batches and not as_batches and not is_typed:
            return tuple(self._pending_rows().values() if self._columns else self._values)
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

    def _pending_rows(self) -> Rows:
        return Rows(self._pending, self._columns) if self._columns else Rows.of_values(self._values)

    def _flush(self) -> None:
        if self._pending:
            rows = self._pending_rows()
            self._values, self._columns, self._pending, self._pending_bytes = [], {}, 0, 0
            self._add_batch(rows)

    def _add_batch(self, rows: Rows) -> None:
        if self._is_closed:
            raise StepError("the step has ended", error_class=ErrorClass.TRANSIENT_DEFINITE)
        if len(rows) > self.size.rows_max:
            for start in range(0, len(rows), self.size.rows):
                part = rows.slice(start, min(start + self.size.rows, len(rows)))
                self._add_batch(replace(part, ids=None))
            return
        if len(self._batches) >= _BATCHES_MAX:
            raise StepError(
                f"the list is longer than the limit of {_BATCHES_MAX} batches, after {self.count} "
                "documents; read the data in several parts",
                error_class=ErrorClass.LIMIT,
                error_code="batches_max",
            )
        batch = self._store(rows)
        self._batches.append(batch)
        self._rows_max = max(1, min(self.size.rows, BATCH_BYTES // max(batch.row_bytes, 1)))
        self._on_progress(self.count, self.share)
