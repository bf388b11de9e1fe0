"""Read the rows again that a foreign key may have changed without an entry in the log.

The whole table is read, unless the foreign key is one unchanged integer column at the cascade's
first level. Up to 250,000 rows are compared with the target, and more are written without that.

Invariant: such a read is submitted after all earlier changes of its table, once the cascade is
visible. Until then, the stored position of the log precedes the cascade.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from molecule.connectors.sql.cdc.source_protocol import CascadedRows
from molecule.connectors.sql.replication.hashing import Hasher
from molecule.connectors.sql.replication.trigger.change_log import ChangeLog, Checkpoint
from molecule.connectors.sql.replication.trigger.table import Table

_VALUES_PER_READ: Final = 1_000
_VALUES_MAX: Final = 10_000
"""With more values, all rows are read."""


@dataclass(slots=True)
class _Pending:
    checkpoint: Checkpoint
    values: dict[str, set[int | None]] = field(default_factory=dict)
    """The values of each column that the affected rows had or have. "" stands for all rows."""
    log_end: list[int] = field(default_factory=list)
    writers: set[str] | None = None
    """The transactions to wait for, or None while further cascades may join."""


class Cascades:
    """The cascades that no execution has yet."""

    def __init__(self) -> None:
        self._pending: dict[Table, list[_Pending]] = {}

    def __contains__(self, table: Table) -> bool:
        return table in self._pending

    def checkpoints(self) -> Iterator[Checkpoint]:
        """Yield the position before the oldest cascade of each table that is still followed."""
        return (each[0].checkpoint for table, each in self._pending.items() if table.is_captured)

    def add(self, table: Table, rows: CascadedRows, before: Checkpoint) -> bool:
        """Note a cascade, or return False if the table must be loaded again instead."""
        destination = table.plan.destination if table.plan else None
        if destination is None or not destination.place:
            return False
        if table.state.is_load_due and table.writers is None:
            return True
        queue = self._pending.setdefault(table, [])
        if not queue or queue[-1].writers is not None:
            queue.append(_Pending(before))
        usable = destination.copies.keys() - set(table.state.hashed)
        column = next((name for name in usable if name.lower() == rows.column), "")
        values = queue[-1].values
        values.setdefault(column, set()).update(rows.values)
        if "" in values or len(values[column]) > _VALUES_MAX:
            queue[-1].values = {"": set()}
        return True

    async def submit(self, table: Table, log: ChangeLog, hasher: Hasher | None) -> None:
        """Submit the table's oldest cascades if they are visible. No change may be buffered."""
        queue, plan = self._pending[table], table.plan
        if plan is None or not log.is_caught_up:
            return
        if table.state.is_load_due:
            if table.writers is None:  # The load has not chosen its position yet.
                del self._pending[table]
            return
        oldest = queue[0]
        oldest.log_end = oldest.log_end or await log.end()
        writers = await log.writers(plan.source, oldest.log_end)
        oldest.writers = writers if oldest.writers is None else oldest.writers & writers
        if oldest.writers:
            return
        for column, values in oldest.values.items():
            listed = sorted(values, key=str)
            for start in range(0, len(listed) or 1, _VALUES_PER_READ):
                await table.submit_scope(column, listed[start : start + _VALUES_PER_READ], hasher)
        del queue[0]
        if not queue:
            del self._pending[table]
