"""Keep a refused upsert from overwriting a later row when its execution is repeated.

With `exactly_once`, a failover or a retry tries a refused row again, but skips the written ones.
Once a row is refused, the effect ledger therefore gets entries for its `match` key: the rank of
each document that has been sent in vain, and the rank and values of each write. Other keys cost
nothing. The entries start with the original execution's ID, and expire with its effect keys.

Each attempt has its own ranks. A row that a retry sends for the first time may precede one that was
refused before, so the time of a write says nothing about its position in the input.

Unlike `later_rows.py`, the log also works across iterations and with a step's own `effect_key`.

Invariant: a refusal is committed before it is reported, and a write commits with its entries.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

from molecule.component.contract import CallContext, Lineage
from molecule.connectors.sql.bulk import effect_ledger, match_keys, tables
from molecule.connectors.sql.bulk.effect_ledger import DIGEST_LENGTH, digest
from molecule.connectors.sql.bulk.fitting import TableWrite
from molecule.connectors.sql.bulk.request_rows import RequestRows
from molecule.connectors.sql.bulk.retries.later_rows import effect_keys_of
from molecule.connectors.sql.bulk.retries.replaced_rows import ReplacedFields
from molecule.connectors.sql.bulk.target_table import TargetTable
from molecule.connectors.sql.connector import Sql

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection

_RANGES_MAX: Final = 50
"""For more keys, one range with all entries of the step is cheaper than a range for each."""
_VALUES_PER_RANK: Final = 2
"""Every value differs from one of two, so further entries would change no decision."""


class _Attempt(NamedTuple):
    execution: str
    fencing_token: int

    def continues(self, other: "_Attempt") -> bool:
        return self.execution == other.execution and self.fencing_token > other.fencing_token


class _Cell(NamedTuple):
    """The digests of a value and of its column, which includes the stored key."""

    column: str
    value: str


@dataclass(slots=True)
class _Sequence:
    """The order in which one attempt has sent the documents of one loose `match` key."""

    ranks: dict[str, int] = field(default_factory=dict)
    values: dict[str, dict[int, set[str]]] = field(default_factory=lambda: defaultdict(dict))
    """The written values by column and rank."""

    def add(self, rank: int, cell: _Cell) -> bool:
        """Record a written value, and return whether it needs an entry."""
        values = self.values[cell.column].setdefault(rank, set())
        if cell.value in values or len(values) >= _VALUES_PER_RANK:
            return False
        values.add(cell.value)
        return True

    def last_after(self, rank: int, column: str) -> set[str]:
        """Return the values of the column's last rank, if it follows `rank`."""
        latest = max(self.values[column], default=rank)
        return self.values[column][latest] if latest > rank else set()


class _KeyHistory:
    """The entries of one loose `match` key. Documents and executions are digests."""

    def __init__(self, current: _Attempt, *, has_own_keys: bool) -> None:
        self._current, self._has_own_keys = current, has_own_keys
        self.attempts: dict[_Attempt, _Sequence] = defaultdict(_Sequence)

    def replaced(self, document: str, cells: Mapping[str, _Cell]) -> set[str]:
        """Return the fields that later documents have set, unless all their values are equal."""
        refused_in = [at for at, one in self.attempts.items() if document in one.ranks]
        later: dict[str, set[str]] = defaultdict(set)
        for attempt, sequence in self.attempts.items():
            is_ordered = attempt in refused_in or any(map(attempt.continues, refused_in))
            if attempt == self._current:
                # A step's own effect key may recur in a later document, which corrects this one.
                is_ordered = attempt in refused_in and not self._has_own_keys
            if is_ordered:
                # Without a rank, the attempt has resumed from a checkpoint after the document.
                rank = sequence.ranks.get(document, -1)
                for name, cell in cells.items():
                    if values := sequence.last_after(rank, cell.column):
                        later[name] |= values
        differs = any(values != {cells[name].value} for name, values in later.items())
        return set(later) if differs else set()

    def ranks_of_write(self, *names: str) -> dict[_Attempt, int]:
        """Return the rank of a document in each attempt in which a refused one may precede it."""
        ranks, current = {}, self._current
        for attempt in {current, *self.attempts}:
            known = self.attempts[attempt].ranks
            rank = next((known[name] for name in names if name in known), None)
            if rank is None and attempt == current:
                rank = 2 * len(known)
            if rank is not None and (rank > 1 or any(map(attempt.continues, self.attempts))):
                ranks[attempt] = rank
        return ranks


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
        self._start = f"{lineage.origin}/1{digest(repr((call.step_path, table.name, self._match)))}"
        self._attempt = _Attempt(digest(lineage.execution), lineage.fencing_token)

    async def record_refusals(self, documents: Collection[int]) -> None:
        """Rank the refused documents, and those with their keys that the request has before."""
        keys = await tables.computed(len(self._given.rows), self._keys)
        owners, effect_keys = self._given.owners(), effect_keys_of(self._call)
        last = {key: at for at, key in enumerate(keys) if owners[at] in documents}
        async with self._client.write_transaction(self._call) as connection:
            await effect_ledger.create_if_missing(self._client, connection)
            histories, entries = await self._read(connection, last), []
            for at, key in enumerate(keys):
                if at > last.get(key, -1):
                    continue
                ranks = histories[key].attempts[self._attempt].ranks
                name = self._name(effect_keys[owners[at]])
                if name not in ranks:
                    # Even ranks are left for the documents that are written at their first try.
                    ranks[name] = 2 * len(ranks) + 1
                    entries.append(self._entry(key, self._attempt, ranks[name], name))
            await effect_ledger.add_entries(self._client, connection, self._start, entries)

    async def record_writes(self, write: TableWrite, is_new: Sequence[bool]) -> ReplacedFields:
        """Add the entries of the new documents, and return what later ones have replaced."""
        rows, connection = self._given.rows, write.writer.connection
        few = self._keys() if len(rows) <= _RANGES_MAX else []
        if not (histories := await self._read(connection, few)):
            return {}
        keys = few or await tables.computed(len(rows), self._keys)
        owners, effect_keys = self._given.owners(), effect_keys_of(self._call)
        ranks = {}
        for at, key in enumerate(keys):
            if key in histories and is_new[owners[at]]:
                history, effect_key = histories[key], effect_keys[owners[at]]
                own = history.ranks_of_write(self._name(effect_key), digest(effect_key))
                if own or any(one.values for one in history.attempts.values()):
                    ranks[at] = own
        cells = dict(zip(ranks, await self._cells(write, list(ranks)), strict=True))
        replaced = {
            at: fields
            for at, row in cells.items()
            if (fields := histories[keys[at]].replaced(self._name(effect_keys[owners[at]]), row))
        }
        entries = [
            self._entry(keys[at], attempt, rank, *cell)
            for at, row in cells.items()
            for attempt, rank in ranks[at].items()
            for cell in row.values()
            if histories[keys[at]].attempts[attempt].add(rank, cell)
        ]
        await effect_ledger.add_entries(self._client, connection, self._start, entries)
        return replaced

    def _entry(self, key: str, attempt: _Attempt, rank: int, *digests: str) -> str:
        return "x".join(map(str, (f"{self._start}{key}1", *attempt, rank, *digests)))

    async def _read(
        self, connection: "AsyncConnection", keys: Collection[str]
    ) -> dict[str, _KeyHistory]:
        """Return the histories of at least these keys, or of all if there are none."""
        start = self._start
        ranges = [(start + "0" * DIGEST_LENGTH, start + "9" * DIGEST_LENGTH)]
        if 0 < len(keys) <= _RANGES_MAX:
            ranges = [(f"{start}{key}0", f"{start}{key}2") for key in keys]
        keys_of_rows, generated = self._call.row_keys, f"{self._lineage.origin}/"
        scope = keys_of_rows.scope if keys_of_rows else self._call.effect_key
        has_own_keys = not scope.startswith(generated)
        histories: dict[str, _KeyHistory] = defaultdict(
            lambda: _KeyHistory(self._attempt, has_own_keys=has_own_keys)
        )
        for entry in await effect_ledger.between(self._client, connection, ranges):
            if entry.startswith(start):
                key, execution, token, rank, name, *value = entry.removeprefix(start).split("x")
                sequence = histories[key[:DIGEST_LENGTH]].attempts[_Attempt(execution, int(token))]
                if value:
                    sequence.add(int(rank), _Cell(name, *value))
                else:
                    sequence.ranks[name] = int(rank)
        return histories

    def _keys(self) -> list[str]:
        return [digest(repr(key)) for key in match_keys.loose(self._given.rows, self._match)]

    async def _cells(self, write: TableWrite, indexes: Sequence[int]) -> list[dict[str, _Cell]]:
        rows = self._given.typed_rows(indexes)
        keys = [({name: row[name] for name in self._match}, types) for row, types in rows]
        return [
            {
                name.casefold(): _Cell(digest(stored_key + name.casefold()), digest(repr(value)))
                for name, value in row.items()
                if name not in self._match
            }
            for (row, _), stored_key in zip(rows, await match_keys.stored(write, keys), strict=True)
        ]

    def _name(self, effect_key: str) -> str:
        # The repair planner or an operator decides whether a redrive may overwrite newer data.
        return digest(effect_key + self._lineage.redrive)
