"""Choose the voter that should lead next in a cluster that has witnesses.

A witness votes and stores everything, but runs no work and leads only while no full voter can. The
module is pure.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import NodeId

_LAG_ENTRIES_MAX: Final = 64
"""The lag up to which a voter counts as caught up. A leader accepts nothing during a transfer, so
the successor must be able to fetch the remaining entries at once.
"""


def is_witness(state: ClusterState, name: str) -> bool:
    """Return whether the node has registered as a witness."""
    node = state.nodes.get(NodeId(name))
    return node is not None and node.witness


def full_voters(state: ClusterState, voters: Iterable[str]) -> list[str]:
    """Return the voters that are not witnesses, including those that have not registered yet."""
    return [name for name in voters if not is_witness(state, name)]


def choose_successor(state: ClusterState, lags: Mapping[str, int]) -> str | None:
    """Return the full voter that can best take over now, or None.

    `lags` has the number of log entries that each responsive follower lacks. A voter that is
    shutting down is never chosen, and one that is unhealthy or drained is chosen last.
    """
    candidates = [
        (bool(node.health_cause), node.is_draining, lag, name)
        for name, lag in lags.items()
        if (node := state.nodes.get(NodeId(name))) is not None
        and node.is_up
        and not node.witness
        and not node.drain_life
        and lag <= _LAG_ENTRIES_MAX
    ]
    return min(candidates)[-1] if candidates else None
