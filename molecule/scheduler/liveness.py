"""Track node heartbeats on the leader, and decide which nodes are lost.

The leader's shell answers heartbeats, and the `ExpireNode` command ends a lost node's assignments.

Invariant: a node is declared lost only after this leader has waited a full lease plus margin.
"""

from dataclasses import dataclass

from molecule.cluster.state import ClusterState
from molecule.config import Timing
from molecule.model.ids import Incarnation, NodeId


@dataclass(slots=True)
class Heard:
    """The last heartbeat of a node's incarnation, timed on the leader's monotonic clock."""

    incarnation: Incarnation
    at_ms: int


class Liveness:
    """The last heartbeat of each node. The leader's shell creates one for each leadership.

    A new leader has received no heartbeats, and judging by older ones would move every execution at
    once. `track_nodes` therefore gives each node a full lease from the first planning pass.
    """

    __slots__ = ("heard",)

    def __init__(self) -> None:
        self.heard: dict[NodeId, Heard] = {}

    def notice(self, state: ClusterState, *, now_ms: int) -> None:
        """Start tracking new incarnations as of now, and forget nodes that are not up."""
        for node in state.nodes.values():
            known = self.heard.get(node.id)
            if not node.is_up:
                self.heard.pop(node.id, None)
            elif known is None or known.incarnation != node.incarnation:
                self.heard[node.id] = Heard(node.incarnation, now_ms)

    def hear(self, node: NodeId, incarnation: Incarnation, *, now_ms: int) -> None:
        """Record a heartbeat, unless it comes from an earlier incarnation."""
        known = self.heard.get(node)
        if known is None:
            self.heard[node] = Heard(incarnation, now_ms)
        elif incarnation >= known.incarnation:
            known.incarnation = incarnation
            known.at_ms = max(known.at_ms, now_ms)

    def silent_ms(self, node: NodeId, *, now_ms: int) -> int:
        """Return the time since the last heartbeat of `node`, or 0 if it is not tracked."""
        known = self.heard.get(node)
        return max(now_ms - known.at_ms, 0) if known is not None else 0


@dataclass(frozen=True, slots=True)
class Lost:
    """A node incarnation that sent no heartbeat for a full lease plus margin."""

    node: NodeId
    incarnation: Incarnation
    silent_for_ms: int


def lost(state: ClusterState, liveness: Liveness, *, now_ms: int, timing: Timing) -> list[Lost]:
    """Return the nodes that are marked up but whose lease and margin expired, by name."""
    verdicts = []
    for name in sorted(state.nodes):
        node = state.nodes[name]
        known = liveness.heard.get(name)
        if not node.is_up or known is None or known.incarnation != node.incarnation:
            continue
        silent_ms = now_ms - known.at_ms
        # The previous leader may have granted longer leases than this one does.
        if silent_ms >= max(timing.lease_ms + timing.lease_margin_ms, state.lease_hold_ms):
            verdicts.append(Lost(name, node.incarnation, silent_ms))
    return verdicts


def is_quiet(liveness: Liveness, node: NodeId, *, now_ms: int, timing: Timing) -> bool:
    """Return whether `node` has been silent for half a lease.

    Such a node receives no new work, but keeps its current work.
    """
    return liveness.silent_ms(node, now_ms=now_ms) * 2 > timing.lease_ms
