"""Check that every accepted execution, and every record in it, is accounted for.

Each voter checks its own replica.

Invariant: a discrepancy raises an alarm each time its size changes, and is never silently
corrected.
"""

from collections.abc import Callable
from typing import Final

import structlog

from molecule.cluster.views import core_views
from molecule.model.errors import MoleculeError
from molecule.model.records.balance_sheets import DAY_MS
from molecule.node.clocks import aligned_timers
from molecule.node.replication.replica import Replica
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics

_log = structlog.get_logger()
_EVERY_S: Final = 5.0
_RECOUNTED_PER_S: Final = 10_000
"""A larger backlog is recounted less often, so that the recount's share of the CPU stays small."""


class ConservationCheck:
    """Compares the running totals with a recount of the execution table."""

    def __init__(self, *, replica: Replica, metrics: NodeMetrics) -> None:
        self._replica = replica
        self._metrics = metrics
        self._gap = 0
        self._records_checked_at = (0, 0)

    async def run(self, store: StateStore, now_ms: Callable[[], int]) -> None:
        """Check periodically, until cancelled."""
        while True:
            self.check()
            await self.check_records(store, now_ms())
            backlog = len(self._replica.state.executions)
            await aligned_timers.sleep(max(_EVERY_S, backlog // _RECOUNTED_PER_S))

    def check(self) -> None:
        """Recount once. No log entry can be applied during the recount."""
        # The recount runs without yielding to the event loop and takes about 9 ms per 100,000
        # executions.
        sides = core_views.conservation(self._replica.state)
        gap = core_views.conservation_gap(sides)
        self._metrics.conservation_gap.set(gap)
        if gap and gap != self._gap:
            _log.error("conservation_gap", gap=gap, index=self._replica.state.index, **sides)
            self._metrics.alarms.labels("conservation_gap").inc()
        self._gap = gap

    async def check_records(self, store: StateStore, now_ms: int) -> None:
        """Publish the unexplained differences in the balances of today and yesterday."""
        today, index = now_ms // DAY_MS, store.mark.index
        if (today, index) == self._records_checked_at:
            return
        try:
            unexplained = await store.balances.unexplained(since_day=today - 1)
        except MoleculeError as error:
            _log.warning("balances_unreadable", error=error.message)
            return
        self._metrics.records_unexplained.replace(unexplained)
        self._records_checked_at = (today, index)
