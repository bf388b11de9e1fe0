"""Convert the pages of a query's result in a thread, while the next page is being fetched."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, Final

from molecule.connectors.sql.dialects import repeated_columns
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows import json_nulls
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError

PAGE_ROWS: Final = 2_048
"""The number of rows that are fetched from a cursor at once."""

Page = tuple[Mapping[str, Column], int]
"""The columns of consecutive rows, and the number of rows."""

type Observer = Callable[[Mapping[str, Column]], list[bool] | None]
"""Sees a page, and returns which of its rows to keep, or None for all."""

_UNCHANGED_TYPES: Final = frozenset({str, bool, bytes, type(None)})


def too_many_rows(rows_max: int) -> StepError:
    """Return the error for a result that exceeds the connection's `rows_max`."""
    return StepError(
        f"the result has more than {rows_max} rows (rows_max)",
        error_class=ErrorClass.LIMIT,
        error_code="rows_max",
    )


class ResultSink:
    """Adds the pages of one result to a list builder, in order.

    `on_page` is called on the event loop, and `observe` and `transform` in the thread.
    """

    def __init__(
        self,
        builder: ListBuilder,
        document_value: Callable[[Any], Any],
        *,
        rows_max: int | None,
        on_page: Callable[[], None],
        observe: Observer | None,
        transform: Callable[[Mapping[str, Column]], Mapping[str, Column]] | None = None,
    ) -> None:
        self._builder = builder
        self._document_value = document_value
        self._rows_max = rows_max
        self._observe = observe
        self._transform = transform
        self._running: asyncio.Future[None] | None = None
        self._only_page: Callable[[], Page] | None = None
        """A first page that seems to be the last. It is held back so that `restart` drops it."""
        self._discarded_batches = 0
        self._on_page = on_page
        self.count = 0

    async def add(self, convert: Callable[[], Page]) -> None:
        """Wait for the previous page, and start converting this one."""
        await self._wait()
        self._on_page()
        self._running = asyncio.get_running_loop().run_in_executor(None, self._store, convert)

    async def add_rows(
        self, names: Sequence[str], types: Sequence[str], rows: Sequence[Any]
    ) -> None:
        """Add a page of the driver's rows."""
        await self._release_first_page()
        convert = partial(self._by_column, names, types, rows)
        if rows and self._running is None and len(rows) < PAGE_ROWS:
            self._only_page = convert
        elif rows:
            await self.add(convert)

    async def restart(self) -> None:
        """Discard the rows so far, because the statement runs again."""
        await self._wait()
        if self.count:
            batches = await asyncio.to_thread(self._builder.finish, as_batches=True)
            self._discarded_batches = len(batches)
        self._running, self._only_page, self.count = None, None, 0

    async def finish(self) -> tuple[Any, ...]:
        """Return the values for the reply."""
        await self._release_first_page()
        await self._wait()
        return (await asyncio.to_thread(self._builder.finish))[self._discarded_batches :]

    def close(self) -> None:
        """Ignore the outcome of a conversion that is still running."""
        running = self._running
        if running is not None and not running.cancel() and not running.cancelled():
            running.exception()

    async def _release_first_page(self) -> None:
        convert, self._only_page = self._only_page, None
        if convert is not None:
            await self.add(convert)

    async def _wait(self) -> None:
        if self._running is not None:
            await self._running

    def _store(self, convert: Callable[[], Page]) -> None:
        columns, count = convert()
        self.count += count
        if self._rows_max is not None and self.count > self._rows_max:
            raise too_many_rows(self._rows_max)
        if self._observe is not None and (mask := self._observe(columns)) is not None:
            kept = Rows(count, columns).where(mask)
            columns, count = kept.fields(), len(kept)
            if not count:
                return
        if self._transform is not None:
            columns = self._transform(columns)
        size_bytes = sum(column.size_bytes for column in columns.values())
        self._builder.add_columns(columns, count, size_bytes)

    def _by_column(self, names: Sequence[str], types: Sequence[str], rows: Sequence[Any]) -> Page:
        columns = []
        for name, declared, cells in zip(names, types, zip(*rows, strict=True), strict=True):
            is_unchanged = set(map(type, cells)) <= _UNCHANGED_TYPES
            column = (
                Column(list(cells), declared=declared)
                if is_unchanged
                else json_nulls.column_of(cells, declared, list(map(self._document_value, cells)))
            )
            columns.append((name, column))
        return repeated_columns.by_name(columns), len(rows)
