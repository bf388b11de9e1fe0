"""Find out what has become of the records that a bulk retry, redrive or repair has started."""

from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.operator_controls import BulkAction
from molecule.model.errors import NotFound
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.bulk_actions import DONE, PURGED, UNCHECKED, RepairResult
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.operation_handlers import View

_LOOKUPS_MAX: Final = 2_000
"""The number of finished executions that one request reads. The next request continues."""


@dataclass(slots=True)
class Budget:
    """The lookups that a request has left."""

    left: int = _LOOKUPS_MAX


class RepairResults:
    """Reads the results of repairs, and remembers those of finished executions."""

    def __init__(
        self,
        state: Callable[[], ClusterState],
        execution: Callable[[str, Mapping[str, str]], Awaitable[View]],
        has_left_out_all: Callable[[str], Awaitable[bool]],
    ) -> None:
        self._state, self._execution, self._has_left_out_all = state, execution, has_left_out_all
        self._finished: dict[str, dict[int, str]] = {}
        """The results by bulk action and by the position of the item."""

    async def count(self, bulk: BulkAction, budget: Budget) -> dict[str, int]:
        """Return the number of started items with each result."""
        state, counts = self._state(), Counter[str]()
        for name in self._finished.keys() - state.controls.bulks.keys():
            del self._finished[name]
        finished = self._finished.setdefault(bulk.id, {})
        for position, outcome in enumerate(list(bulk.outcomes)):
            kind, _, name = outcome.partition(": ")
            if kind != DONE:
                continue
            if result := finished.get(position) or self._unfinished(name):
                counts[str(result)] += 1
            elif budget.left > 0:
                budget.left -= 1
                finished[position] = str(await self.of_execution(name) or PURGED)
                counts[finished[position]] += 1
            else:
                counts[UNCHECKED] += 1
        return dict(counts)

    def _unfinished(self, name: str) -> RepairResult | None:
        state = self._state()
        if (live := state.executions.get(ExecutionId(name))) is None:
            return None
        is_paused = run_queues.is_paused(state, live.environment, live.process)
        is_ready = live.state is ExecutionState.PENDING and live.ready_serial and not is_paused
        is_running = is_ready or live.state is ExecutionState.ASSIGNED
        return RepairResult.RUNNING if is_running else RepairResult.WAITING

    async def of_execution(self, name: str) -> RepairResult | None:
        """Return what an item's execution has achieved, or None if it was purged."""
        if not name:
            return RepairResult.CLOSED
        if result := self._unfinished(name):
            return result
        try:
            view = await self._execution(name, {})
        except NotFound:
            return None
        if view["state"] != ExecutionState.COMPLETED or view["dead_letters"]:
            return RepairResult.FAILED_AGAIN
        if view.get("caught_errors"):
            return RepairResult.ERROR_CAUGHT
        return RepairResult.CLOSED if await self._has_left_out_all(name) else RepairResult.ARRIVED
