"""Implement failover `hold`: an execution waits a limited time for the node it ran on.

`failover.fail_over` decides when a hold starts.

Invariant: an execution that waits for a specific node is in `state.holds`, whatever its state,
until it is assigned, released or finished.
"""

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import NO_NODE, Execution, Progress
from molecule.cluster.state.replicated_limits import clamp_instant


def pin(state: ClusterState, progress: Progress, execution: Execution, *, for_ms: int) -> None:
    """Pin the execution to its last node for `for_ms`."""
    unpin(state, execution)
    progress.held_for = execution.node
    progress.held_until_ms = clamp_instant(state.time_ms + for_ms)
    state.holds.add(progress.held_until_ms, execution.id)


def unpin(state: ClusterState, execution: Execution) -> None:
    """Allow the execution to run on any node; do nothing if it is not pinned."""
    progress = execution.progress
    if progress is None or not progress.held_for:
        return
    state.holds.remove(progress.held_until_ms, execution.id)
    progress.held_for = NO_NODE
    progress.held_until_ms = 0
