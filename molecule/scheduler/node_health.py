"""Decide which live nodes are unhealthy, and which of them to take out of service.

A node is unhealthy while it cannot start workers, its disk is full or its clock is wrong. The
module is pure, and all times are on the leader's monotonic clock.

Invariant: a node is only taken out of service while a healthy node can take its work. The disk of
an unhealthy voter is only disregarded while the healthy voters are a majority.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, NamedTuple

from molecule.cluster.commands import VERSION
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.model.naming.ids import NodeId
from molecule.model.runtime.disk_usage import DiskPressure, DiskReport
from molecule.model.settings.storage_settings import Headroom
from molecule.scheduler import disk_pressure
from molecule.scheduler.planner import PlannedCommand
from molecule.scheduler.stalled_voters import StallTracker
from molecule.wire.v1 import commands_pb2 as wire


class Cause(StrEnum):
    """The reason why a node is unhealthy. Of several, the first one here is reported."""

    WORKERS = "workers"
    DISK = "disk"
    CLOCK = "clock"


_ONSET_MS: Final = {Cause.CLOCK: 3_000}
"""How long a symptom must last. A delayed heartbeat briefly looks like a slow clock."""
_RECOVERY_MS: Final = 5_000
"""How long a symptom must be absent, so that a node at a threshold does not flap."""


class Report(NamedTuple):
    """The evidence about a node's health in one heartbeat."""

    worker_start_error: str
    disk: DiskReport | None
    """None for a worker node, which stores no replica."""
    clock_offset_ms: int | None
    """None until a majority of the voters has reported its clocks."""
    slow_sync_ms: int = 0


@dataclass(slots=True)
class _Symptom:
    detail: str
    first_ms: int
    last_ms: int
    is_confirmed: bool = False


class NodeHealth:
    """The health of all nodes, as observed during one leadership."""

    def __init__(self, headroom: Headroom, *, clock_offset_ms_max: int) -> None:
        self._headroom = headroom
        self._offset_ms_max = clock_offset_ms_max
        self._symptoms: dict[NodeId, dict[Cause, _Symptom]] = {}
        self.stalls = StallTracker()
        self.slow_sync_ms: dict[NodeId, int] = {}
        """The duration of a sync on each node that reports a slow disk, and otherwise 0."""

    def record(self, node: Node, report: Report, *, now_ms: int) -> None:
        """Record the evidence in a heartbeat of `node`."""
        self.slow_sync_ms[node.id] = report.slow_sync_ms
        if node.id not in self._symptoms:
            # The previous leader's verdict holds until the node has recovered under this leader.
            self._symptoms[node.id] = {
                cause: _Symptom(node.health_detail, now_ms, now_ms, is_confirmed=True)
                for cause in Cause
                if cause == node.health_cause
            }
        symptoms, details = self._symptoms[node.id], self._describe(report)
        for cause, detail in details.items():
            symptom = symptoms.setdefault(cause, _Symptom(detail, now_ms, now_ms))
            symptom.detail, symptom.last_ms = detail, now_ms
            symptom.is_confirmed |= now_ms - symptom.first_ms >= _ONSET_MS.get(cause, 0)
        for cause in symptoms.keys() - details.keys():
            symptom = symptoms[cause]
            if not symptom.is_confirmed or now_ms - symptom.last_ms >= _RECOVERY_MS:
                del symptoms[cause]

    def _describe(self, report: Report) -> dict[Cause, str]:
        details = {}
        if report.worker_start_error:
            details[Cause.WORKERS] = f"it cannot start workers ({report.worker_start_error})"
        disk = report.disk
        if disk and disk_pressure.pressure_level(disk, self._headroom) >= DiskPressure.NO_DOCUMENTS:
            details[Cause.DISK] = (
                f"its disk is full ({disk.available_bytes // 2**20:,} MiB free)"
                if disk.is_valid
                else "its disk cannot be measured"
            )
        offset_ms = report.clock_offset_ms or 0
        if abs(offset_ms) > self._offset_ms_max:
            direction = "ahead" if offset_ms > 0 else "behind"
            details[Cause.CLOCK] = f"its clock is {abs(offset_ms) / 1000:,.0f} s {direction}"
        return details

    def forget(self, node: NodeId) -> None:
        """Forget a node that was removed from the cluster."""
        self._symptoms.pop(node, None)
        self.slow_sync_ms.pop(node, None)

    def problems(self, node: Node) -> Mapping[Cause, str]:
        """Return the description of each cause that makes a live node unhealthy."""
        symptoms = self._symptoms.get(node.id)
        if not node.is_up:
            return {}
        if symptoms is None:
            return {cause: node.health_detail for cause in Cause if cause == node.health_cause}
        return {
            cause: symptoms[cause].detail
            for cause in Cause
            if cause in symptoms and symptoms[cause].is_confirmed
        }

    def is_healthy(self, node: Node) -> bool:
        """Return whether the node is up, has reported to this leader, and has no problem."""
        return node.is_up and node.id in self._symptoms and not self.problems(node)

    def disregarded_disks(self, state: ClusterState, voters: Collection[str]) -> set[NodeId]:
        """Return the voters whose disks do not limit the cluster, which can do without them."""
        full = {node.id for node in state.nodes.values() if Cause.DISK in self.problems(node)}
        if not full or self._can_do_without_unhealthy(state, voters):
            return full
        if self._is_waiting_for_reports(state):
            return {name for name in full if state.nodes[name].health_cause == Cause.DISK}
        return set()

    def plan(self, state: ClusterState, voters: Collection[str]) -> list[PlannedCommand]:
        """Return the commands that take nodes out of service or return them to it."""
        nodes = [
            node
            for _, node in sorted(state.nodes.items())
            if node.is_up and (node.health_cause or self._symptoms.get(node.id))
        ]
        if not nodes or self._is_waiting_for_reports(state):
            return []
        removable: Collection[Cause] = ()
        if self._can_do_without_unhealthy(state, voters):
            removable = tuple(Cause)
        elif self._has_healthy_worker(state):
            removable = (Cause.WORKERS,)  # Such a node would only keep work from running.
        planned = []
        for node in nodes:
            problems = self.problems(node)
            cause = next((cause for cause in problems if cause in removable), None)
            verdict = wire.SetNodeHealth(
                epoch=state.epoch, node=node.id, incarnation=node.incarnation
            )
            if cause is not None:
                verdict.cause, verdict.detail = cause.value, problems[cause]
            elif problems:
                verdict.detail = "too few other nodes are healthy"
            command = wire.Command(version=VERSION, set_node_health=verdict)
            if verdict.cause != node.health_cause:
                planned.append(PlannedCommand(command, "node_health"))
        return planned

    def _is_waiting_for_reports(self, state: ClusterState) -> bool:
        """Return whether a live voter has yet to report. If it stays silent, its lease expires."""
        return any(
            node.is_up and node.voter and not node.standby and node.id not in self._symptoms
            for node in state.nodes.values()
        )

    def _can_do_without_unhealthy(self, state: ClusterState, voters: Collection[str]) -> bool:
        healthy = [node for node in state.nodes.values() if self.is_healthy(node)]
        has_majority = 2 * sum(node.id in voters for node in healthy) > len(voters)
        return has_majority and self._has_healthy_worker(state)

    def _has_healthy_worker(self, state: ClusterState) -> bool:
        return any(
            self.is_healthy(node)
            and node.runs_work
            and not (node.is_draining or node.is_unreachable)
            for node in state.nodes.values()
        )
