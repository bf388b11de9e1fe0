"""Choose lost short-lived nodes to remove from the cluster automatically.

A pod that was scaled down never returns under the same name, and declares this with a label. Every
other node is expected to return, however long it is away.
"""

from collections.abc import Iterator

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.settings.node_software import SHORT_LIVED_LABEL
from molecule.wire.v1 import commands_pb2 as wire


def plan_removals(state: ClusterState, *, time_ms: int, kept_ms: int) -> Iterator[wire.ForgetNode]:
    """Yield a removal for each short-lived worker node lost at least `kept_ms` ago.

    Nodes that still have executions, stragglers or triggers are skipped.
    """
    for node in state.nodes.values():
        if node.is_up or node.voter or not node.labels.get(SHORT_LIVED_LABEL):
            continue
        if time_ms - node.lost_at_ms < kept_ms or node.held:
            continue
        # A finished execution may still be running there. The state machine would reject the
        # command in every pass.
        straggler_nodes = (straggler.node for straggler in state.stragglers.values())
        if node.id in {*straggler_nodes, *state.trigger_index.by_node}:
            continue
        yield wire.ForgetNode(node=node.id, actor=wire.Actor(kind="node", name=state.leader))
