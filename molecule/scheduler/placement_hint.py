"""Choose a node at submission time, so that an idle cluster needs no planning pass.

The state machine checks the hint against the committed state, and falls back to PENDING if it is
not valid.

Invariant: a wrong hint costs one planning pass, and never affects order or fairness.
"""

from collections import Counter
from collections.abc import Collection, Mapping

from molecule.cluster.rules.scheduling import placement
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.execution import NO_NODE
from molecule.model.naming.ids import NodeId, ProcessName, VersionId
from molecule.scheduler import node_selection
from molecule.wire.v1 import commands_pb2 as wire


def choose(
    state: ClusterState,
    command: wire.SubmitExecution,
    *,
    reserved: Mapping[NodeId, int],
    avoid: Collection[NodeId] = (),
    near: NodeId = NO_NODE,
) -> wire.PlacementHint | None:
    """Return the best node on which a submission can start now, or None if it must queue.

    Nodes are ranked as in the planner: by preferred labels, then spread, then load. `reserved`
    counts the hints given since the state was read, and `avoid` lists unresponsive nodes. Ties go
    to `near`, the node that has the input and the waiting caller.
    """
    process = ProcessName(command.process)
    version_id = VersionId(command.version)
    if not version_id:
        deployment = state.deployments.get((command.environment, process))
        if deployment is None:
            return None
        version_id = deployment.version
    version = state.versions.get((process, version_id))
    if version is None:
        return None
    candidates: list[tuple[int, int, float, bool, NodeId, Node]] = []
    colocated = _colocated(state, process, version.spread) if version.spread else {}
    for node in state.nodes.values():
        held = len(node.held) + reserved.get(node.id, 0)
        if node.id in avoid or not node.is_schedulable or held >= node.slots:
            continue
        if placement.avoided_connection(state, command.environment, version, node):
            continue
        if placement.fits(state, command.environment, version, node):
            load = held / node.slots
            candidates.append(
                (
                    -node_selection.preferred_label_count(version, node),
                    colocated.get(node.id, 0),
                    load,
                    node.id != near,
                    node.id,
                    node,
                )
            )
    if not candidates:
        return None
    *_, best = min(candidates)
    if placement.immediate_start_blocker(state, version, command, best):
        return None
    return wire.PlacementHint(node=best.id, incarnation=best.incarnation)


def _colocated(state: ClusterState, process: ProcessName, spread: str) -> Mapping[NodeId, int]:
    """Return how many executions of the process each node, or its zone, already has."""
    held = node_selection.executions_per_node(state, process)
    if spread != "zone":
        return held
    in_zone = Counter[str]()
    for node_id, count in held.items():
        in_zone[state.nodes[node_id].zone] += count
    return {node.id: in_zone[node.zone] for node in state.nodes.values()}
