"""A node's replica in a whole-node run: the product's replica with its rows in memory.

It replaces the `Register` of a Raft run. Invariant: a snapshot restores exactly what the product
would read from its `state.db`.
"""

from collections.abc import Iterable, Mapping, Sequence

import orjson

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.command_outcome import Outcome as Said
from molecule.cluster.state.entry_changes import EntryResult
from molecule.config import Limits
from molecule.node.replication.replica import Replica
from molecule.storage.row_types import Batch, Mark, PayloadRow
from tests.simulation.register import NOTHING, Outcome, StateCopy

PayloadName = tuple[str, str]


class Rows:
    """The rows of `state.db` that a node's components read."""

    def __init__(self) -> None:
        self.kept: dict[PayloadName, PayloadRow] = {}

    def stage(self, batch: Batch) -> None:
        """Stage a batch, which makes it readable immediately."""
        for row in batch.payloads:
            name = (row.execution, row.slot)
            if row.inline is None and row.digest is None:
                self.kept.pop(name, None)
            else:
                self.kept[name] = row

    async def flush(self) -> Mark | None:
        """Do nothing, because the simulation takes complete snapshots."""
        return None

    async def payload(self, execution: str, slot: str) -> PayloadRow | None:
        """Return the payload row of a slot, or None."""
        return self.kept.get((execution, slot))

    async def counted_writes(self, origin: str) -> None:
        """Report the counts as unknown, because the simulation keeps no history."""

    redriven_writes = counted_writes

    async def payloads(
        self, names: Sequence[PayloadName], *, upcoming: Iterable[PayloadName] = ()
    ) -> Mapping[PayloadName, PayloadRow]:
        """Return the payload rows that exist among `names`."""
        return {name: self.kept[name] for name in names if name in self.kept}


class Replicated(StateCopy):
    """The replica of one incarnation. Only `apply` and `load` change it."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self.rows = Rows()
        self._written: dict[tuple[str, str], tuple[str, str, str]] = {}
        self._take(StateMachine())
        self.job = 0
        self.minted: dict[int, int] = {}

    def _take(self, machine: StateMachine) -> None:
        self._machine = machine
        self.last: EntryResult | None = None
        self.outcomes: tuple[Said, ...] = ()
        # `Rows` is not a real state store, but the replica only needs its `stage`.
        self.replica = Replica(machine, self.rows, self._limits)
        self.replica.add_listener(self._keep_last)

    def _keep_last(self, result: EntryResult) -> None:
        self.last = result

    def apply(self, index: int, term: int, data: bytes) -> Outcome:
        """Apply one committed entry."""
        before = self.epoch
        _, self.outcomes = self.replica.apply(index, term, data)
        if self.epoch == before:
            return NOTHING
        return Outcome(epoch=self.epoch, leader=self._machine.state.leader)

    def dump(self) -> bytes:
        """Serialize the state for a snapshot.

        As in the product, only rows marked as dirty are rewritten. A row that was changed without
        being marked is restored with its old value, and the replica then diverges.
        """
        dirty = self._machine.take_dirty()
        for table, key, value in dirty.rows:
            if value is None:
                self._written.pop((table, key), None)
            else:
                self._written[table, key] = (table, key, value.hex())
        kept = [
            (*name, None if row.inline is None else row.inline.hex(), row.digest, row.size_bytes)
            for name, row in self.rows.kept.items()
        ]
        head = [dirty.index, dirty.term, dirty.rolling_hash.hex()]
        return orjson.dumps([*head, list(self._written.values()), kept])

    def load(self, content: bytes) -> None:
        """Load a state written by `dump`."""
        index, term, chain, table, kept = orjson.loads(content)
        self._written = {(name, key): (name, key, value) for name, key, value in table}
        self.rows.kept = {
            (owner, slot): PayloadRow(
                owner, slot, None if inline is None else bytes.fromhex(inline), digest, size
            )
            for owner, slot, inline, digest, size in kept
        }
        self._take(
            StateMachine.restore(
                ((name, key, bytes.fromhex(value)) for name, key, value in table),
                index=index,
                term=term,
                rolling_hash=bytes.fromhex(chain),
            )
        )
