"""Track node heartbeats on the leader, and decide which nodes are lost.

The leader's shell answers heartbeats, and the `ExpireNode` command ends a lost node's assignments.

Invariant: a node is declared lost only after this leader has waited a full lease plus margin.
"""

from dataclasses import dataclass

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Timing
from molecule.model.naming.ids import Incarnation, NodeId


@dataclass(slots=True)
class LastHeartbeat:
    """The last heartbeat of a node's incarnation, timed on the leader's monotonic clock."""

    incarnation: Incarnation
    at_ms: int


class Liveness:
    """The last heartbeat of each node. The leader's shell creates one for each leadership.

    A new leader has received no heartbeats, and judging by older ones would move every execution at
    once. `track_nodes` therefore gives each node a full lease from the first planning pass.
    """

    __slots__ = ("heartbeats",)

    def __init__(self) -> None:
        self.heartbeats: dict[NodeId, LastHeartbeat] = {}

    def track_nodes(self, state: ClusterState, *, now_ms: int) -> None:
        """Start tracking new incarnations as of now, and forget nodes that are not up."""
        for node in state.nodes.values():
            last = self.heartbeats.get(node.id)
            if not node.is_up:
                self.heartbeats.pop(node.id, None)
            elif last is None or last.incarnation != node.incarnation:
                self.heartbeats[node.id] = LastHeartbeat(node.incarnation, now_ms)

    def record_heartbeat(self, node: NodeId, incarnation: Incarnation, *, now_ms: int) -> None:
        """Record a heartbeat, unless it comes from an earlier incarnation."""
        last = self.heartbeats.get(node)
        if last is None:
            self.heartbeats[node] = LastHeartbeat(incarnation, now_ms)
        elif incarnation >= last.incarnation:
            last.incarnation = incarnation
            last.at_ms = max(last.at_ms, now_ms)

    def silent_ms(self, node: NodeId, *, now_ms: int) -> int:
        """Return the time since the last heartbeat of `node`, or 0 if it is not tracked."""
        last = self.heartbeats.get(node)
        return max(now_ms - last.at_ms, 0) if last is not None else 0


@dataclass(frozen=True, slots=True)
class LostNode:
    """A node incarnation that sent no heartbeat for a full lease plus margin."""

    node: NodeId
    incarnation: Incarnation
    silent_for_ms: int


def find_lost_nodes(
    state: ClusterState, liveness: Liveness, *, now_ms: int, timing: Timing
) -> list[LostNode]:
    """Return the nodes that are marked up but whose lease and margin expired, by name."""
    lost_nodes = []
    for name in sorted(state.nodes):
        node = state.nodes[name]
        last = liveness.heartbeats.get(name)
        if not node.is_up or last is None or last.incarnation != node.incarnation:
            continue
        silent_ms = now_ms - last.at_ms
        # The previous leader may have granted longer leases than this one does.
        if silent_ms >= max(timing.lease_ms + timing.lease_margin_ms, state.lease_hold_ms):
            lost_nodes.append(LostNode(name, node.incarnation, silent_ms))
    return lost_nodes


def is_suspect(liveness: Liveness, node: NodeId, *, now_ms: int, timing: Timing) -> bool:
    """Return whether `node` has been silent for half a lease.

    Such a node receives no new work, but keeps its current work.
    """
    return liveness.silent_ms(node, now_ms=now_ms) * 2 > timing.lease_ms
