"""Check for missed deadlines every few seconds on the leader, and record the breaches.

The scheduler decides what counts as a breach.

Invariant: if a check fails, the next one catches up, on this leader or on its successor.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

import structlog

from molecule.cluster.commands import VERSION
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.errors import MoleculeError
from molecule.scheduler import deadline_checks
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_CHECK_INTERVAL_S: Final = 10.0
"""The interval between checks. If any process has a deadline, each check scans all executions."""
_SLICE: Final = 2_000


class DeadlineChecker:
    """Proposes deadline breaches while this node is the leader."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        propose: Callable[[Sequence[c.Command]], Awaitable[Any]],
        now_ms: Callable[[], int],
        limits: Limits,
    ) -> None:
        self._state = state
        self._propose = propose
        self._now_ms = now_ms
        self._limits = limits

    async def run_as_leader(self) -> None:
        """Check the deadlines periodically until cancelled."""
        while True:
            try:
                await self.check()
            except MoleculeError as error:
                _log.info("deadlines_put_off", reason=error.message)
            await asyncio.sleep(_CHECK_INTERVAL_S)

    async def check(self) -> None:
        """Propose a command for each deadline breach that has to be recorded now."""
        count_max = self._limits.plan_commands_per_round_max
        time_ms = self._now_ms()
        bounds = deadline_checks.cutoffs_at(self._state(), time_ms=time_ms)
        late = await self._find_late(bounds) if bounds else {}
        commands = deadline_checks.plan_deadline_commands(
            self._state(), bounds, late, time_ms=time_ms, count_max=count_max
        )
        # Collect all commands first, because the state may change while the first one commits.
        for command in list(commands):
            await self._propose([c.Command(version=VERSION, judge_deadline=command)])

    async def _find_late(self, bounds: deadline_checks.Cutoffs) -> deadline_checks.LateExecutions:
        """Find the late executions in slices, so that a large backlog does not delay heartbeats."""
        late: deadline_checks.LateExecutions = {}
        executions = list(self._state().executions.values())
        for start in range(0, len(executions), _SLICE):
            deadline_checks.collect_late(executions[start : start + _SLICE], bounds, late)
            await asyncio.sleep(0)
        return late
