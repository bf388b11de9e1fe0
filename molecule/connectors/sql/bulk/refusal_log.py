"""Keep a refused upsert from overwriting a later row when its execution is repeated.

With `exactly_once`, a failover or a retry tries a refused row again, but skips the written ones.
Once a row is refused, the effect ledger therefore gets entries for its `match` key: the rank of
each document that has been sent in vain, and the rank and values of each write. Other keys cost
nothing. The entries start with the original execution's ID, and expire with its effect keys.

Unlike `later_rows.py`, the log also works across iterations and with a step's own `effect_key`.

Invariant: a refusal is committed before it is reported, and a write commits with its entries.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from molecule.component.contract import CallContext, Lineage
from molecule.connectors.sql.bulk import effect_ledger, match_keys, tables
from molecule.connectors.sql.bulk.effect_ledger import DIGEST_LENGTH, digest
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.request_rows import RequestRows
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.connector import Sql

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_RANGES_MAX: Final = 50
"""For more keys, one range with all entries of the step is cheaper than a range for each."""
_VALUES_PER_RANK: Final = 2
"""Every value differs from one of two, so further entries would change no decision."""


@dataclass(slots=True)
class _KeyHistory:
    """The entries of one loose `match` key. Documents, columns and values are digests."""

    ranks: dict[str, int] = field(default_factory=dict)
    values: dict[str, dict[int, set[str]]] = field(default_factory=lambda: defaultdict(dict))
    """The written values by column and rank. A column's digest includes the stored key."""

    def conflicts(self, rank: int, cells: Mapping[str, str]) -> bool:
        """Return whether a later write has left another value in one of the columns."""
        for column, value in cells.items():
            latest = max(self.values[column], default=-1)
            if latest > rank and self.values[column][latest] != {value}:
                return True
        return False


class RefusalLog:
    """The entries that concern the rows of one request."""

    def __init__(
        self,
        client: Sql,
        table: TargetTable,
        given: RequestRows,
        call: CallContext,
        lineage: Lineage,
    ) -> None:
        self._client, self._given, self._call, self._lineage = client, given, call, lineage
        self._match = sorted(table.key)
        # Each step has its own entries, because a retry may overwrite what a `catch` has written.
        self._start = f"{lineage.origin}/1{digest(repr((call.step_path, table.name)))}"

    async def record_refusals(self, documents: Collection[int]) -> None:
        """Rank the refused documents, and those with their keys that the request has before."""
        keys = await tables.computed(len(self._given.rows), self._keys)
        owners, effect_keys = self._given.owners(), self._effect_keys()
        last = {key: at for at, key in enumerate(keys) if owners[at] in documents}
        async with self._client.write_transaction(self._call) as connection:
            await effect_ledger.create_if_missing(self._client, connection)
            histories, entries = await self._read(connection, last), []
            for at, key in enumerate(keys):
                if at > last.get(key, -1):
                    continue
                ranks, name = histories[key].ranks, self._name(effect_keys[owners[at]])
                if name not in ranks:
                    # Even ranks are left for the documents that are written at their first try.
                    ranks[name] = 2 * len(ranks) + 1
                    entries.append(f"{self._start}{key}1x{ranks[name]}x{name}")
            await effect_ledger.add_entries(self._client, connection, self._start, entries)

    async def record_writes(self, write: TableWrite, is_new: Sequence[bool]) -> set[int]:
        """Add the entries of the new documents, and return those that a later one has replaced."""
        rows, connection = self._given.rows, write.writer.connection
        few = self._keys() if len(rows) <= _RANGES_MAX else []
        if not (histories := await self._read(connection, few)):
            return set()
        keys = few or await tables.computed(len(rows), self._keys)
        owners, effect_keys = self._given.owners(), self._effect_keys()
        ranks, retried = dict[int, int](), set()
        for at, key in enumerate(keys):
            if key not in histories or not is_new[owners[at]]:
                continue
            history, effect_key = histories[key], effect_keys[owners[at]]
            if rank := history.ranks.get(self._name(effect_key)):
                retried.add(at)
            else:
                rank = history.ranks.get(digest(effect_key), 2 * len(history.ranks))
            if rank > 1 or history.values:  # Otherwise no row precedes or has followed this one.
                ranks[at] = rank
        cells = dict(zip(ranks, await self._cells(write, list(ranks)), strict=True))
        replaced = {
            owners[at]
            for at, rank in ranks.items()
            if at in retried and histories[keys[at]].conflicts(rank, cells[at])
        }
        entries = [
            entry
            for at, rank in ranks.items()
            for entry in self._entries(keys[at], histories[keys[at]], rank, cells[at])
        ]
        await effect_ledger.add_entries(self._client, connection, self._start, entries)
        return replaced

    def _entries(
        self, key: str, history: _KeyHistory, rank: int, cells: Mapping[str, str]
    ) -> Iterator[str]:
        for column, value in cells.items():
            values = history.values[column].setdefault(rank, set())
            if value not in values and len(values) < _VALUES_PER_RANK:
                values.add(value)
                yield f"{self._start}{key}1x{rank}x{column}x{value}"

    async def _read(
        self, connection: "AsyncConnection", keys: Collection[str]
    ) -> dict[str, _KeyHistory]:
        """Return the histories of at least these keys, or of all if there are none."""
        start = self._start
        ranges = [(start + "0" * DIGEST_LENGTH, start + "9" * DIGEST_LENGTH)]
        if 0 < len(keys) <= _RANGES_MAX:
            ranges = [(f"{start}{key}0", f"{start}{key}2") for key in keys]
        histories: dict[str, _KeyHistory] = defaultdict(_KeyHistory)
        for entry in await effect_ledger.between(self._client, connection, ranges):
            if entry.startswith(start):
                key, rank, name, *value = entry.removeprefix(start).split("x")
                history = histories[key[:DIGEST_LENGTH]]
                if value:
                    history.values[name].setdefault(int(rank), set()).update(value)
                else:
                    history.ranks[name] = int(rank)
        return histories

    def _keys(self) -> list[str]:
        return [digest(repr(key)) for key in match_keys.loose(self._given.rows, self._match)]

    async def _cells(self, write: TableWrite, indexes: Sequence[int]) -> list[dict[str, str]]:
        rows = self._given.typed_rows(indexes)
        keys = [({name: row[name] for name in self._match}, types) for row, types in rows]
        return [
            {
                digest(stored_key + name.casefold()): digest(repr(value))
                for name, value in row.items()
                if name not in self._match
            }
            for (row, _), stored_key in zip(rows, await match_keys.stored(write, keys), strict=True)
        ]

    def _effect_keys(self) -> Sequence[str]:
        return self._call.row_keys.all() if self._call.row_keys else [self._call.effect_key]

    def _name(self, effect_key: str) -> str:
        # The repair planner or an operator decides whether a redrive may overwrite newer data.
        return digest(effect_key + self._lineage.redrive)
