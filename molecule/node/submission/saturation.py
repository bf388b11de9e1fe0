"""Decide whether a gateway's many unanswered submissions are queueing, or just run for long."""

from typing import Final

from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState

_UNCOMMITTED_PART: Final = 4


def is_saturated(state: ClusterState, *, uncommitted: int, in_flight_max: int) -> bool:
    """Return whether a quarter of the limit waits for its commit, or executions wait for a slot."""
    return uncommitted * _UNCOMMITTED_PART >= in_flight_max or any(
        not run_queues.is_paused(state, lane.environment, lane.process) for lane in state.lanes
    )
