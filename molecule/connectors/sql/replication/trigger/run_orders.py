"""Turn the buffered changes of a PostgreSQL table into the fields of work orders."""

import asyncio
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.connectors.sql.cdc import cell_columns
from molecule.connectors.sql.cdc.pgoutput import OMITTED, Run
from molecule.connectors.sql.replication import changed_rows
from molecule.connectors.sql.replication.hashing import Hasher
from molecule.connectors.sql.replication.trigger.plans import Plan
from molecule.connectors.sql.replication.trigger.whole_rows import (
    Cells,
    NeedsLoad,
    OpenSession,
    RowChange,
    WholeRows,
)
from molecule.data.lists.list_builder import BATCH_BYTES, BATCH_ROWS
from molecule.data.rows import json_nulls
from molecule.model.runtime.replicated_tables import TableState

_CHUNK_CHANGES: Final = 1_000
"""Other tasks of the worker run after this many changes."""
_CELLS_MAX: Final = 3_000_000
"""Bounds the memory for decoded rows."""
_CELLS_PER_CHANGE: Final = 8
"""A change itself takes as much memory as this many cells."""
_EVENT_NAME_BYTES_MAX: Final = 8 * 1024 * 1024
_ENVELOPE_BYTES: Final = 100


@dataclass(frozen=True, slots=True)
class RunOrders:
    """Raises `NeedsLoad` and `large_columns.Busy`."""

    open_session: OpenSession
    plan: Plan
    state: TableState
    hasher: Hasher | None

    async def first(self, runs: Sequence[Run]) -> tuple[dict[str, Any], list[int]]:
        """Return the order for as many changes as fit, and the position of the last of them."""
        as_events, names = self.plan.destination is None, self.state.columns
        transactions = {run.transaction.transaction_id for run in runs}
        rows = WholeRows(
            self.open_session, self.plan.source, self.state, transactions, keeps_history=as_events
        )
        count_max = _CELLS_MAX // (len(names) + _CELLS_PER_CHANGE)
        if as_events:
            count_max = _EVENT_NAME_BYTES_MAX // (_ENVELOPE_BYTES + len(str(list(names))))
        changes: list[RowChange] = []
        for chunk in _chunks(runs):
            read = await rows.read(chunk)
            changes += read
            if len(changes) >= count_max or len(read) < sum(len(run.messages) for run in chunk):
                break
            await asyncio.sleep(0)
        last = _position(runs, len(changes))
        if as_events:
            return {"changes": await self._events(changes)}, last
        return {"pages": await self._pages(changes, rows)}, last

    async def _pages(self, changes: list[RowChange], rows: WholeRows) -> list[Any]:
        """Return the last version of each row, by operation."""
        latest: dict[Cells, RowChange] = {}
        key_of = rows.key_of
        for change in changes:
            _, old_key, row = change
            if old_key:
                latest[old_key] = "delete", None, None
            if row:
                latest[key_of(row)] = change
        netted = defaultdict(list)
        for key, (operation, _, row) in latest.items():
            netted[operation].append(key if row is None or operation == "delete" else row)
        pages = []
        for operation, cells in sorted(netted.items()):
            names = self.state.key if operation == "delete" else list(self.state.columns)
            for start in range(0, len(cells), BATCH_ROWS):
                pages += await self._packed(operation, names, cells[start : start + BATCH_ROWS])
        return pages

    async def _packed(self, operation: str, names: list[str], rows: list[Cells]) -> list[Any]:
        page, half = await self._columns(names, rows), len(rows) // 2
        if half and sum(column.size_bytes for column in page.values()) > BATCH_BYTES:
            first = await self._packed(operation, names, rows[:half])
            return first + await self._packed(operation, names, rows[half:])
        return [changed_rows.pack(operation, page, len(rows))]

    async def _events(self, changes: list[RowChange]) -> list[dict[str, Any]]:
        names, key = list(self.state.columns), self.state.key
        olds = await self._objects(key, [old for _, old, _ in changes if old])
        news = await self._objects(names, [row for _, _, row in changes if row])
        events = []
        for operation, old_key, cells in changes:
            old, row = next(olds) if old_key else {}, next(news) if cells else {}
            nulls = [name for name, value in row.items() if value is json_nulls.JSON_NULL]
            row |= dict.fromkeys(nulls)
            event = {
                "op": operation,
                "key": {name: (row or old)[name] for name in key},
                "row": row or None,
                "old": old or None,
                "unchanged": [name for name in names if row and name not in row],
            }
            events.append(event | {"json_nulls": nulls} if nulls else event)
        return events

    async def _objects(self, names: list[str], rows: list[Cells]) -> Iterator[dict[str, Any]]:
        known = [tuple(None if cell is OMITTED else cell for cell in row) for row in rows]
        page = await self._columns(names, known) if rows else {}
        converted = zip(*map(json_nulls.cells_of, page.values()), strict=True)
        return (
            {name: values[at] for at, name in enumerate(names) if row[at] is not OMITTED}
            for row, values in zip(rows, converted, strict=True)
        )

    async def _columns(self, names: list[str], rows: list[Cells]) -> changed_rows.Page:
        page = {}
        for at, name in enumerate(names):
            cells = [row[at] for row in rows]
            type_ = self.plan.source.type_oids[name], self.state.source_columns[name]
            column = cell_columns.convert(cells, *type_)
            if column is None:
                async with self.open_session() as session:
                    column = await cell_columns.convert_on_server(session, cells, *type_)
            if column is None:
                raise NeedsLoad
            page[name] = column
            await asyncio.sleep(0)
        hashed = page.keys() & self.state.hashed
        return self.hasher.hash_columns(hashed, page) if self.hasher else page


def _chunks(runs: Sequence[Run]) -> Iterator[list[Run]]:
    chunk, count = [], 0
    for run in runs:
        for start in range(0, len(run.messages), _CHUNK_CHANGES):
            chunk.append(run.slice(start, start + _CHUNK_CHANGES))
            count += len(chunk[-1].messages)
            if count >= _CHUNK_CHANGES:
                yield chunk
                chunk, count = [], 0
    yield chunk


def _position(runs: Sequence[Run], count: int) -> list[int]:
    """Return the position of the last of the first `count` changes."""
    for run in runs:
        if count <= len(run.messages):
            break
        count -= len(run.messages)
    return [run.transaction.commit_lsn, run.preceding + count]
