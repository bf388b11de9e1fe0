"""Preview what draining a node would do, without doing it.

The module is pure, and the preview is not a guarantee. It does not cover documents, because only
the voters know where their replicas are.

Invariant: the preview counts slots, labels and keys in the same way as the planner.
"""

from collections import Counter
from dataclasses import dataclass, field

from molecule.cluster.rules.scheduling import placement, run_queues
from molecule.cluster.state.cluster_state import ClusterState, Node, Version
from molecule.config import Timing
from molecule.model.naming.ids import ExecutionId, NodeId, ProcessName
from molecule.model.settings import node_software
from molecule.scheduler import trigger_placement
from molecule.scheduler.liveness import Liveness
from molecule.scheduler.node_selection import NodeSelector


@dataclass(frozen=True, slots=True)
class Move:
    """Where an execution or a trigger would move to.

    If `node` is None it would wait, and `why` names what it would wait for. `execution` is empty
    for a trigger.
    """

    execution: ExecutionId
    environment: str
    process: ProcessName
    node: NodeId | None
    why: str


@dataclass(frozen=True, slots=True)
class DrainPlan:
    """The expected result of draining `node`."""

    node: NodeId
    refusal: str
    """The reason code with which the state machine would reject the drain, or an empty string."""
    executions: list[Move] = field(default_factory=list)
    triggers: list[Move] = field(default_factory=list)

    @property
    def moves(self) -> dict[NodeId, int]:
        """How many executions each other node would receive immediately."""
        return dict(Counter(move.node for move in self.executions if move.node is not None))

    @property
    def waits(self) -> dict[str, int]:
        """How many executions would have to wait, grouped by what they would wait for."""
        return dict(Counter(move.why for move in self.executions if move.node is None))


def plan_drain(state: ClusterState, node: Node) -> DrainPlan:
    """Return the expected result of draining `node`."""
    others = [other for other in state.nodes.values() if other.id != node.id]
    refusal = ""
    if not node.is_up:
        refusal = "node_lost"
    elif not any(other.is_schedulable for other in others):
        refusal = "no_other_node"
    plan = DrainPlan(node.id, refusal)
    # Only the leader tracks heartbeats, so a preview assumes that every node is responsive.
    selector = NodeSelector(state, Liveness(), now_ms=0, timing=Timing(), leaving=node.id)
    for execution_id in node.held:
        execution = state.executions[execution_id]
        version = run_queues.version_of(state, execution)
        choice = selector.choose(execution.environment, version)
        if choice.node is not None:
            selector.reserve_slot(choice.node, execution.process, execution.environment)
        plan.executions.append(
            Move(
                execution.id,
                execution.environment,
                execution.process,
                choice.node.id if choice.node is not None else None,
                "least loaded"
                if choice.node is not None
                else _wait_reason(state, execution.environment, version, others),
            )
        )
    running = trigger_placement.count_by_node(state)
    usable = [other for other in others if other.is_schedulable]
    for name in sorted(state.triggers):
        trigger = state.triggers[name]
        if trigger.node != node.id:
            continue
        version = state.versions[trigger.process, trigger.version]
        chosen = trigger_placement.choose(state, trigger.environment, version, usable, running)
        if chosen is not None:
            running[chosen.id] += 1
        plan.triggers.append(
            Move(
                ExecutionId(""),
                trigger.environment,
                trigger.process,
                chosen.id if chosen is not None else None,
                "fewest triggers"
                if chosen is not None
                else _wait_reason(state, trigger.environment, version, others),
            )
        )
    return plan


def _wait_reason(
    state: ClusterState, environment: str, version: Version, others: list[Node]
) -> str:
    usable = [other for other in others if other.is_schedulable]
    if not usable:
        return "a node that takes work"
    inside = [other for other in usable if not placement.is_outside_zone(version, other)]
    if not inside:
        return f"a node in the zone {version.zone}"
    required = placement.requirements(state, environment, version)
    capable = [other for other in inside if not placement.missing_software(required, other)]
    if not capable:
        lacking = placement.missing_software(required, inside[0])
        return f"a node with {node_software.describe(lacking)}"
    missing = {placement.missing_label(version, other) for other in capable}
    return "a free slot" if "" in missing else f"a node with the label {min(missing)}"
