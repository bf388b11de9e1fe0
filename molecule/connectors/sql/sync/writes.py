"""Apply a side's writes in an open transaction, and read the stored rows back.

Invariant: any error leaves the transaction, which is then rolled back.
"""

from collections.abc import Sequence
from functools import partial
from typing import Any, Final, NoReturn

from molecule.component.batches.contract import refuse_rows
from molecule.component.sync.sides import Stale, SyncRecord, SyncWrite, WriteResult, Written
from molecule.connectors.sql.bulk import tables
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.table_rows import TableRows
from molecule.connectors.sql.bulk.table_writer import Refusals
from molecule.connectors.sql.dialects.base import row_error
from molecule.connectors.sql.sync.cells import CellKind, are_cells, to_cell
from molecule.connectors.sql.sync.queries import Key, TableQueries
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError
from molecule.model.sync.links import Values, WriteKind
from molecule.model.types.field_types import NO_TYPES

OTHER_KEYS: Final = "other_keys"
"""The error code for new rows that are not found under the keys that they were given."""


class TableWrites:
    """The writes of one transaction. An error lists the refused writes if they are known."""

    def __init__(self, queries: TableQueries) -> None:
        self._queries, self._layout, self._writer = queries, queries.layout, queries.writer
        self._fitting = TableWrite(self._writer, rounding="allow", checks_size=True)

    async def create(self, writes: Sequence[SyncWrite], *, trusts_keys: bool) -> list[WriteResult]:
        """Insert rows. `trusts_keys` expects that a given key is stored exactly as it is."""
        writer, key, rows = self._writer, self._layout.key, await self._fitted(writes)
        given: list[Sequence[Any]] = [[write.values.get(name) for write in writes] for name in key]
        if has_keys := trusts_keys and all(None not in column for column in given):
            await writer.write(rows, ())
            if writer.counts.uncounted and not writer.interception.hides_counts:
                raise _refusal(f"{writer.table} has discarded the row; check its triggers")
        else:
            returned = await writer.insert_returning(rows, {name: name for name in key})
            given = [
                self._layout.returned(name, [row[name] for row, _ in returned]) for name in key
            ]
        stored = await self._queries.get(self._layout.ids(given))
        if has_keys and None in stored:
            raise row_error(f"{writer.table} has stored another key", OTHER_KEYS, None)
        # A row that the sync cannot see would be created again and again.
        hidden = _refusal(
            f"the new row would not be visible in {writer.table}; use `on_create` to set the "
            "columns that `where` or the view requires"
        )
        return _unless_refused([one or hidden for one in stored])

    async def find_refused_creates(self, writes: Sequence[SyncWrite], cause: StepError) -> NoReturn:
        """Raise an error with the rows that the database refuses, or else `cause`."""
        refused = await self._writer.find_refused_writes(await self._fitted(writes), (), cause)
        raise refuse_rows(refused) if refused else cause

    async def change(self, writes: Sequence[SyncWrite]) -> list[WriteResult]:
        """Update or delete the rows that still have the values that were read."""
        refused: Refusals = {}
        fit = partial(self._fitting.fit_row, types=NO_TYPES)
        rows = tables.converted_values(self._cells(writes), fit, refused)
        if refused:
            raise refuse_rows(refused)
        read = {at: write.current for at, write in enumerate(writes) if write.current}
        locked = await self._queries.get([one.id for one in read.values()], locks=True)
        due = {at: one for (at, one), now in zip(read.items(), locked, strict=True) if one == now}
        results: list[WriteResult] = [Stale()] * len(writes)
        if not due:
            return results
        keys, ids = list(map(self._key, due.values())), [one.id for one in due.values()]
        if is_delete := writes[0].kind is WriteKind.DELETE:
            await self._delete(keys)
        else:
            await self._update(keys, [rows[at] for at in due])
        kept = _refusal(f"{self._writer.table} has kept the row; check its triggers and policies")
        for (at, old), new in zip(due.items(), await self._queries.get(ids), strict=True):
            if is_delete:
                results[at] = kept if new else Written()
            else:
                results[at] = new or await self._moved(old, writes[at].values)
        return _unless_refused(results)

    async def _moved(self, old: SyncRecord, values: Values) -> WriteResult:
        """Return the result of an update that has changed the key, or taken the row out of view."""
        names = self._layout.key
        if values.keys().isdisjoint(names):
            return Written()
        key = [values.get(name, old.values[name]) for name in names]
        records = await self._queries.among(names, [key])
        if len(records) == 1:
            return records[0]
        return self._layout.key_error(f"would have {len(records)} rows with the new key")

    async def _update(self, keys: Sequence[Key], rows: Sequence[Values]) -> None:
        queries, table, connection = self._queries, self._queries.table, self._writer.connection
        by_columns: dict[tuple[str, ...], list[dict[str, Any]]] = {}
        for key, row in zip(keys, rows, strict=True):
            parameters = {f"molecule_{at}": one for at, one in enumerate((*key, *row.values()))}
            by_columns.setdefault(tuple(row), []).append(parameters)
        width = len(self._layout.key)
        for names, listed in by_columns.items():
            bound = [
                (name, queries.bound(name, label=f"molecule_{at}"))
                for at, name in enumerate((*self._layout.key, *names))
            ]
            same = (table.c[name] == value for name, value in bound[:width])
            update = table.update().where(*queries.scope, *same).values(dict(bound[width:]))
            # These drivers would take the types of all rows from the first.
            is_typed = connection.dialect.name in ("mssql", "oracle")
            for part in ([one] for one in listed) if is_typed else [listed]:
                await connection.execute(update, part)

    async def _delete(self, keys: Sequence[Key]) -> None:
        queries = self._queries
        for condition in queries.one_of(self._layout.key, keys):
            delete = queries.table.delete().where(*queries.scope, condition)
            await self._writer.connection.execute(delete)

    def _key(self, record: SyncRecord) -> Key:
        return [self._queries.parameter(name, record.values[name]) for name in self._layout.key]

    async def _fitted(self, writes: Sequence[SyncWrite]) -> TableRows:
        if empty := [at for at, write in enumerate(writes) if not write.values]:
            error = _refusal("all fields of the record are empty; fill one in")
            raise refuse_rows(dict.fromkeys(empty, error))
        return await self._fitting.fit(Rows.of_values(self._cells(writes)))

    def _cells(self, writes: Sequence[SyncWrite]) -> list[dict[str, Any]]:
        rows, refused = [dict(write.values) for write in writes], Refusals()
        for name in sorted(set[str]().union(*rows)):
            kind = self._layout.kinds.get(name, CellKind.OTHER)
            if are_cells(kind, values := [row.get(name) for row in rows]):
                continue
            cells = tables.converted_values(values, partial(to_cell, name, kind), refused)
            for row, cell in zip(rows, cells, strict=True):
                if name in row:
                    row[name] = cell
        if refused:
            raise refuse_rows(refused)
        return rows


def _unless_refused(results: list[WriteResult]) -> list[WriteResult]:
    if refused := {at: one for at, one in enumerate(results) if isinstance(one, StepError)}:
        raise refuse_rows(refused)
    return results


def _refusal(message: str) -> StepError:
    return row_error(message, "integrity", None)
