"""Reserve some of each node's slots for executions whose caller waits.

A node with at least 32 slots adds a seventh as the reserve, of which one process can use half.

Invariant: no process can fill the reserve alone, even if all its callers wait.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Node

_SLOTS_MIN: Final = 32
_RESERVED_PART: Final = 8


def with_reserve(slots: int) -> int:
    """Return the slots that a node registers, so that the configured `slots` stay unreserved."""
    return slots + slots // (_RESERVED_PART - 1) if slots >= _SLOTS_MIN else slots


def count(state: ClusterState, node: Node) -> int:
    """Return the number of a node's slots that are reserved."""
    has_reserve = state.rules_version >= replay_table.RESERVED_SLOTS and node.slots >= _SLOTS_MIN
    return node.slots // _RESERVED_PART if has_reserve else 0


def remaining_for(state: ClusterState, node: Node, name: DeploymentName) -> int:
    """Return how many more reserved slots the callers of a process may take."""
    held = map(state.executions.__getitem__, node.held)
    return count(state, node) // 2 - sum((one.environment, one.process) == name for one in held)


def may_overtake(state: ClusterState, node: Node, name: DeploymentName) -> bool:
    """Return whether a caller's execution may start before other processes' queued ones."""
    callers = sum(state.executions[id_].has_waiting_caller for id_ in node.held)
    return (
        callers < count(state, node)
        and remaining_for(state, node, name) > 0
        and not any((lane.environment, lane.process) == name for lane in state.lanes)
    )
