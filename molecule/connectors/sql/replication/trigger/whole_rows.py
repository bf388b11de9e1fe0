"""Decode the replicated columns of PostgreSQL's changes, and read those that the log omits.

The table may already hold a newer row, or none. A later change then follows, so a copy converges.

Invariant: no excluded or held column is read from the table.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from operator import itemgetter
from typing import Any, Final

from molecule.connectors.sql.cdc import large_columns, pgoutput
from molecule.connectors.sql.cdc.pgoutput import OMITTED, Relation, Run
from molecule.connectors.sql.cdc.session import Session
from molecule.connectors.sql.replication.catalog import SourceTable
from molecule.model.runtime.replicated_tables import TableState

_READ_BYTES_MAX: Final = 8 * 1024 * 1024

Cells = tuple[Any, ...]
RowChange = tuple[str, Cells | None, Cells | None]
"""The operation, the former key if the log has it, and the new row."""
OpenSession = Callable[[], AbstractAsyncContextManager[Session]]


class NeedsLoad(Exception):
    """The changes include a truncation, or do not fit the table's present columns."""


class WholeRows:
    """Provides the rows of one work order. Raises `NeedsLoad` and `large_columns.Busy`.

    With `keeps_history`, a change keeps the values that the log has. Otherwise an incomplete row is
    replaced by the current one, so that it does not mix the values of two versions.
    """

    def __init__(
        self,
        open_session: OpenSession,
        source: SourceTable,
        state: TableState,
        transactions: set[int],
        *,
        keeps_history: bool,
    ) -> None:
        self._open_session, self._source, self._key = open_session, source, state.key
        self._names = list(state.columns)
        self._maybe_invisible, self._keeps_history = transactions, keeps_history
        self.key_of = _getter(list(map(self._names.index, state.key)))
        self._has_generated = not source.generated.keys().isdisjoint(self._names)
        self._relation: Relation | None = None
        self._project = self.key_of
        self._current: dict[Cells, Cells | None] = {}
        self._room_bytes = _READ_BYTES_MAX

    async def read(self, runs: Sequence[Run]) -> list[RowChange]:
        """Return the changes in order, or only the first ones if their rows fill the work order."""
        changes, incomplete = self._decode(runs)
        keys = [self.key_of(row) for row in incomplete.values()]
        if self._keeps_history:  # Each event repeats the values, so each counts towards the limit.
            rows = await self._read_current(keys)
        else:
            unread = [key for key in dict.fromkeys(keys) if key not in self._current]
            found = await self._read_current(unread)
            self._current.update(zip(unread, found, strict=False))
            end = keys.index(unread[len(found)]) if len(found) < len(unread) else None
            rows = [self._current[key] for key in keys[:end]]
        for number, (at, logged) in enumerate(incomplete.items()):
            if number == len(rows):
                return changes[:at]
            operation, old, _ = changes[at]
            if rows[number] is None and not self._keeps_history:
                operation = "delete"
            changes[at] = operation, old, self._completed(logged, rows[number])
        return changes

    def _decode(self, runs: Sequence[Run]) -> tuple[list[RowChange], dict[int, Cells]]:
        """Return the changes, and the rows that lack a value by their index."""
        changes: list[RowChange] = []
        incomplete = {}
        for run in runs:
            project = self._projection(run.relation)
            for data in run.messages:
                operation = pgoutput.ROW_OPERATIONS.get(data[0])
                if operation is None:
                    raise NeedsLoad
                old, new, has_omitted = pgoutput.rows_of(data)
                old_key = row = None
                if old is not None:
                    old_key = self.key_of(project([*old, OMITTED]))
                if new is not None and (has_omitted or self._has_generated):
                    row = project([*_with_old_values(new, old), OMITTED])
                    if OMITTED in row:
                        incomplete[len(changes)] = row
                elif new is not None:
                    row = project(new)
                if old_key and (None in old_key or OMITTED in old_key):
                    raise NeedsLoad
                changes.append((operation, old_key, row))
        return changes, incomplete

    def _projection(self, relation: Relation) -> Callable[[Sequence[Any]], Cells]:
        """Return a function that selects the replicated cells, and the last for an unlogged one."""
        if relation is not self._relation:
            source, logged = self._source, relation.columns
            indexes = dict.fromkeys(source.generated, -1) | {
                column.name: at
                for at, column in enumerate(logged)
                if column.type_oid == source.type_oids.get(column.name)
            }
            identity = {column.name for column in logged if column.is_identity}
            if not (indexes.keys() >= set(self._names) and identity >= set(self._key)):
                raise NeedsLoad
            self._relation, self._project = relation, _getter([indexes[one] for one in self._names])
        return self._project

    async def _read_current(self, keys: list[Cells]) -> list[Cells | None]:
        if not keys or self._room_bytes <= 0:
            return []
        if any(OMITTED in key for key in keys):
            raise NeedsLoad
        if self._maybe_invisible:
            async with self._open_session() as session:
                are_visible = await large_columns.become_visible(session, self._maybe_invisible)
            if not are_visible:
                raise large_columns.Busy
            self._maybe_invisible = set()
        source = self._source
        columns = {one: (source.column_ids[one], source.type_oids[one]) for one in self._names}
        lookup = large_columns.Lookup(source.source, columns, self._key)
        async with self._open_session() as session:
            is_free = await lookup.lock(session)
            found = await lookup.read(session, keys, self._room_bytes) if is_free else None
        if found is None:
            raise NeedsLoad if is_free else large_columns.Busy
        rows, self._room_bytes = found
        return rows

    def _completed(self, logged: Cells, current: Cells | None) -> Cells:
        if current is None:
            current = tuple(
                None if one in self._source.generated else OMITTED for one in self._names
            )
        # Equal keys may be spelled differently, and later changes refer to the log's spelling.
        return tuple(
            old if old is not OMITTED and (self._keeps_history or name in self._key) else new
            for name, old, new in zip(self._names, logged, current, strict=True)
        )


def _with_old_values(new: list[Any], old: list[Any] | None) -> list[Any]:
    """Fill in unchanged values from the old row, which is null outside the replica identity."""
    pairs = zip(new, old or new, strict=True)
    return [was if now is OMITTED and was is not None else now for now, was in pairs]


def _getter(indexes: list[int]) -> Callable[[Sequence[Any]], Cells]:
    first = indexes[0]
    return itemgetter(*indexes) if len(indexes) > 1 else lambda cells: (cells[first],)
