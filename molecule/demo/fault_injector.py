"""Inject one fault into the demo cluster and measure its impact.

`fault_plan.py` chooses the time and the victim. This module kills or freezes all processes of that
node, tracks the failover of its executions through the other nodes, and then restores or replaces
the node.
"""

import asyncio
import shutil
import signal
from collections.abc import Mapping
from typing import Final

from molecule.cli.local import node_processes
from molecule.cli.local.local_cluster import LocalCluster, LocalClusterError
from molecule.cli.local.node_processes import ProcessIdentity
from molecule.demo import fault_plan
from molecule.demo.cluster_observer import Observer
from molecule.demo.fault_plan import (
    CATCH_UP_WITHIN_S,
    FREEZE_S,
    DueFault,
    Failover,
    FaultKind,
    FaultRecord,
    Placement,
)
from molecule.demo.node_replacement import NodeReplacement

_EXITED_WITHIN_S: Final = 60.0
PROBE: Final = "probe"


class FaultInjector:
    """Injects faults into one node at a time.

    After each fault it submits a probe execution to measure how soon the cluster accepts work
    again. `probes` counts these executions.
    """

    def __init__(self, cluster: LocalCluster, observer: Observer) -> None:
        self._cluster = cluster
        self._observer = observer
        self.probes = 0

    async def inject(self, due: DueFault) -> FaultRecord:
        """Inject a fault, measure the failover, then restore or replace the node."""
        node = self._cluster.node(due.victim.id)
        supervisor = self._cluster.running_supervisor(node)
        if supervisor is None:
            message = f"cannot inject a fault into {node.id}, because it is not running"
            raise LocalClusterError(message)
        loop = asyncio.get_running_loop()
        self._observer.avoid(node.id)
        started_at = loop.time()
        if due.kind is not FaultKind.FREEZE:
            node_processes.signal_all(supervisor, signal.SIGKILL)
        if due.kind is FaultKind.DISK_LOSS:
            await node_processes.wait_until_exited(supervisor, within_s=_EXITED_WITHIN_S)
            shutil.rmtree(node.data)
        async with asyncio.TaskGroup() as group:
            accepting = group.create_task(self._ms_to_accept(started_at))
            moving = group.create_task(self._track_failover(node.id, started_at))
            if due.kind is FaultKind.FREEZE:
                await self._freeze(node.id, supervisor)
        replaced_by = ""
        if due.kind is FaultKind.DISK_LOSS:
            replaced_by = await NodeReplacement(self._cluster, self._observer, node.id).run()
        else:
            if due.kind is not FaultKind.FREEZE:
                await node_processes.wait_until_exited(supervisor, within_s=_EXITED_WITHIN_S)
                self._cluster.start(node)
            await self._cluster.wait_until_ready(node, within_s=CATCH_UP_WITHIN_S)
        self._observer.avoid("")
        moved = moving.result()
        return FaultRecord(
            kind=due.kind,
            node=node.id,
            in_flight=due.victim.in_flight,
            moved=moved.count,
            ms_to_next_accept=accepting.result(),
            ms_to_running=moved.ms_to_running,
            replaced_by=replaced_by,
            ms_to_replaced=_ms_since(started_at) if replaced_by else 0,
        )

    async def _freeze(self, victim: str, supervisor: ProcessIdentity) -> None:
        """Freeze a node for `FREEZE_S`, and further until the cluster has declared it lost."""

        async def is_lost() -> bool | None:
            view = await self._observer.get(f"/api/v1/nodes/{victim}")
            return True if view is not None and not view["up"] else None

        node_processes.signal_all(supervisor, signal.SIGSTOP)
        try:
            await asyncio.sleep(FREEZE_S)
            await self._observer.wait_until(is_lost, what=f"{victim} to be declared lost")
        finally:
            node_processes.signal_all(supervisor, signal.SIGCONT)

    async def _ms_to_accept(self, started_at: float) -> int:
        self.probes += 1
        await self._observer.submit_until_accepted(PROBE, f"probe-{self.probes}")
        return _ms_since(started_at)

    async def _track_failover(self, victim: str, started_at: float) -> Failover:
        """Track each execution assigned to the victim until it continues elsewhere or finishes."""
        assigned = await self._observer.wait_until(
            self._observer.assigned, what="any node to respond"
        )
        before = {
            each: placement for each, placement in assigned.items() if placement.node == victim
        }
        waiting = dict(before)
        ended_in_time: set[str] = set()

        async def check() -> bool | None:
            now = await self._current_placements(waiting)
            for execution, placement in now.items():
                if fault_plan.runs_again(before[execution], placement):
                    del waiting[execution]
                    if not fault_plan.was_moved(before[execution], placement):
                        ended_in_time.add(execution)
            return None if waiting else True

        await self._observer.wait_until(check, what=f"the executions of {victim} to fail over")
        return Failover(len(before) - len(ended_in_time), _ms_since(started_at))

    async def _current_placements(self, waiting: Mapping[str, Placement]) -> dict[str, Placement]:
        assigned = await self._observer.assigned()
        if assigned is None:
            return {}
        now = {each: placement for each, placement in assigned.items() if each in waiting}
        gone = [each for each in waiting if each not in assigned]
        return now | await self._observer.placements(gone)


def _ms_since(started_at: float) -> int:
    return round((asyncio.get_running_loop().time() - started_at) * 1000)
