"""Check that every accepted execution is accounted for, by comparing totals with a recount.

Each voter checks its own replica.

Invariant: a discrepancy raises an alarm each time its size changes, and is never silently
corrected.
"""

from typing import Final

import structlog

from molecule.cluster.views import core_views
from molecule.node.clocks import aligned_timers
from molecule.node.replication.replica import Replica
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

    async def run(self) -> None:
        """Check periodically, until cancelled."""
        while True:
            self.check()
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
