"""Choose a node for an execution: by preferred labels, then spread, then lowest load.

Only nodes that meet the execution's requirements are considered. `planner.py` decides the order of
executions.

Invariant: every node that is not chosen has a reason, and one planning pass never assigns a node
more executions than it has free slots.
"""

from collections import Counter
from dataclasses import dataclass

from molecule.cluster.rules.scheduling import placement, reserved_slots, run_queues
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Node, Version
from molecule.cluster.state.execution import NO_NODE, Execution
from molecule.config import Timing
from molecule.model.naming.ids import NodeId, ProcessName
from molecule.model.runtime.scheduling_reasons import POOL_BUSY
from molecule.scheduler import pool_pressure
from molecule.scheduler.liveness import Liveness, is_suspect
from molecule.scheduler.slow_start import SlowStart


@dataclass(frozen=True, slots=True)
class NotChosen:
    """A node that was not chosen for an execution, with the reason code."""

    node: NodeId
    reason: str


@dataclass(frozen=True, slots=True)
class Choice:
    """The node chosen for an execution. `node` is None if no node can take it now."""

    node: Node | None
    not_chosen: tuple[NotChosen, ...]


class NodeSelector:
    """Chooses nodes during one planning pass, counting its own assignments as used slots."""

    __slots__ = (
        "_assigned",
        "_leaving",
        "_nodes",
        "_of_process",
        "_pool_room",
        "_quiet",
        "_room",
        "_state",
        "_taken",
    )

    def __init__(
        self,
        state: ClusterState,
        liveness: Liveness,
        *,
        now_ms: int,
        timing: Timing,
        leaving: NodeId = NO_NODE,
        slow_start: SlowStart | None = None,
        time_ms: int = 0,
    ) -> None:
        """Capture the current node capacity. `time_ms` is the cluster time, for `slow_start`."""
        self._leaving = leaving
        """A node to treat as if it were draining, so that it is never chosen."""
        self._nodes = [state.nodes[name] for name in sorted(state.nodes)]
        self._quiet = {
            node.id: is_suspect(liveness, node.id, now_ms=now_ms, timing=timing)
            for node in self._nodes
        }
        slow = slow_start or SlowStart()
        self._room = {node.id: slow.limit(node, time_ms=time_ms) for node in self._nodes}
        self._taken = {node.id: len(node.held) for node in self._nodes}
        self._of_process: dict[ProcessName, Counter[NodeId]] = {}
        self._state = state
        self._assigned = Counter[tuple[NodeId, DeploymentName]]()
        self._pool_room: dict[tuple[NodeId, DeploymentName], int] | None = None

    def choose(
        self,
        environment: str,
        version: Version,
        *,
        only: NodeId = NO_NODE,
        is_awaited: bool = False,
    ) -> Choice:
        """Choose a node for one execution of `version`. If `only` is set, consider no other."""
        required = placement.requirements(self._state, environment, version)
        reasons = {
            node.id: self._ineligible_reason(environment, version, required, node, only)
            or self._reserve_reason(node, (environment, version.process), is_awaited=is_awaited)
            for node in self._nodes
        }
        eligible = [node for node in self._nodes if not reasons[node.id]]
        if not eligible:
            return Choice(None, _to_not_chosen(reasons))
        spread_counts = self._spread_counts(version)
        best = min(eligible, key=lambda node: self._rank(version, node, spread_counts))
        for node in eligible:
            reasons[node.id] = _outranked_reason(version, node, best, spread_counts)
        del reasons[best.id]
        return Choice(best, _to_not_chosen(reasons))

    def reserve_slot(self, node: Node, process: ProcessName, environment: str) -> None:
        """Count one slot of `node` as used for the rest of this pass."""
        self._taken[node.id] += 1
        self._assigned[node.id, (environment, process)] += 1
        if self._pool_room and (key := (node.id, (environment, process))) in self._pool_room:
            self._pool_room[key] -= 1
        if process in self._of_process:
            self._of_process[process][node.id] += 1

    def release_slot(self, execution: Execution) -> None:
        """Count the slot of an assigned execution as free for the rest of this pass."""
        self._taken[execution.node] -= 1

    def total_slots(self) -> int:
        """Return the total slots, free or used, of all schedulable and responsive nodes."""
        return sum(
            node.slots for node in self._nodes if node.is_schedulable and not self._quiet[node.id]
        )

    def has_free_slot(self) -> bool:
        """Return whether any node has a free slot."""
        return any(self._free_slots(node) > 0 for node in self._nodes)

    def has_unreserved_slot(self) -> bool:
        """Return whether any node has a free slot for an execution without a waiting caller."""
        return any(self._free_slots(one) > 0 and self._is_below_reserve(one) for one in self._nodes)

    def _is_below_reserve(self, node: Node) -> bool:
        return self._taken[node.id] < node.slots - reserved_slots.count(self._state, node)

    def _reserve_reason(self, node: Node, name: DeploymentName, *, is_awaited: bool) -> str:
        if self._is_below_reserve(node):
            return ""
        remaining = reserved_slots.remaining_for(self._state, node, name) if is_awaited else 0
        return "" if remaining > self._assigned[node.id, name] else "full"

    def _free_slots(self, node: Node) -> int:
        if not node.is_schedulable or self._quiet[node.id] or node.id == self._leaving:
            return 0
        return self._room[node.id] - self._taken[node.id]

    def _ineligible_reason(
        self,
        environment: str,
        version: Version,
        required: tuple[str, ...],
        node: Node,
        only: NodeId,
    ) -> str:
        if node.witness:
            return "witness"
        if node.standby:
            return "standby_node"
        if not node.is_up:
            return "lost"
        if node.is_unreachable:
            return "unreachable"
        if node.is_draining or node.id == self._leaving:
            return "draining"
        if node.health_cause:
            return "unhealthy"
        if self._quiet[node.id]:
            return "silent"
        if only and node.id != only:
            return f"held_for {only}"
        if placement.is_outside_zone(version, node):
            return f"zone {version.zone}"
        label = placement.missing_label(version, node)
        if label:
            return f"label {label}"
        if missing := placement.missing_software(required, node):
            return f"software {missing}"
        connection = placement.avoided_connection(self._state, environment, version, node)
        if connection and not only:
            return f"cannot_reach {connection}"
        if self._free_slots(node) > 0:
            return "" if self._has_pool_room(node, (environment, version.process)) else POOL_BUSY
        return "full" if self._taken[node.id] >= node.slots else "slow_start"

    def _has_pool_room(self, node: Node, name: DeploymentName) -> bool:
        if self._pool_room is None:
            self._pool_room = pool_pressure.remaining_slots(self._state)
        return self._pool_room.get((node.id, name), 1) > 0

    def _rank(
        self, version: Version, node: Node, spread_counts: Counter[NodeId]
    ) -> tuple[int, int, float, NodeId]:
        load = self._taken[node.id] / max(node.slots, 1)
        return -preferred_label_count(version, node), spread_counts[node.id], load, node.id

    def _spread_counts(self, version: Version) -> Counter[NodeId]:
        """Count the process's executions on each node, or in its zone, if it must be spread."""
        if not version.spread:
            return Counter()
        counts = self._of_process.get(version.process)
        if counts is None:
            counts = self._of_process[version.process] = executions_per_node(
                self._state, version.process
            )
        if version.spread == "node":
            return counts
        in_zone = Counter[str]()
        for node in self._nodes:
            in_zone[node.zone] += counts[node.id]
        return Counter({node.id: in_zone[node.zone] for node in self._nodes})


def _outranked_reason(
    version: Version, node: Node, best: Node, spread_counts: Counter[NodeId]
) -> str:
    if preferred_label_count(version, node) != preferred_label_count(version, best):
        return "less_preferred"
    return (
        "more_of_the_process" if spread_counts[node.id] != spread_counts[best.id] else "more_loaded"
    )


def explain(
    state: ClusterState,
    execution: Execution,
    liveness: Liveness,
    *,
    now_ms: int,
    timing: Timing,
    slow_start: SlowStart | None = None,
) -> tuple[NotChosen, ...]:
    """Return the reasons why a pending execution is not running.

    Either its concurrency key is held, its process is paused, or each node that was not chosen has
    its own reason.
    """
    if not execution.ready_serial:
        return (NotChosen(NO_NODE, _key_held_reason(state, execution)),)
    if run_queues.is_paused(state, execution.environment, execution.process):
        return (NotChosen(NO_NODE, "paused"),)
    selector = NodeSelector(
        state,
        liveness,
        now_ms=now_ms,
        timing=timing,
        slow_start=slow_start,
        time_ms=state.time_ms,
    )
    held_for = execution.progress.held_for if execution.progress is not None else NO_NODE
    choice = selector.choose(
        execution.environment,
        run_queues.version_of(state, execution),
        only=held_for,
        is_awaited=execution.has_waiting_caller,
    )
    return choice.not_chosen


def _key_held_reason(state: ClusterState, execution: Execution) -> str:
    key = run_queues.key_of(execution)
    if key in state.key_holds:
        return "key_held_for_dead_letters"
    return "key_held_by_straggler" if key in state.key_stragglers else "key_held"


def executions_per_node(state: ClusterState, process: ProcessName) -> Counter[NodeId]:
    """Return how many executions of `process` each node owns."""
    return Counter(
        node.id
        for node in state.nodes.values()
        for execution_id in node.held
        if state.executions[execution_id].process == process
    )


def preferred_label_count(version: Version, node: Node) -> int:
    """Return how many of the version's preferred labels `node` has."""
    return sum(node.labels.get(name) == value for name, value in version.prefer.items())


def _to_not_chosen(reasons: dict[NodeId, str]) -> tuple[NotChosen, ...]:
    return tuple(NotChosen(node, reason) for node, reason in reasons.items())
