"""Decide whether maintenance mode rejects new submissions."""

from typing import Final

from molecule.cluster.outcome import Rejected
from molecule.cluster.state import ClusterState

ACCEPT: Final = "accept"
REFUSE: Final = "refuse"
MODES: Final = (ACCEPT, REFUSE)
_AGAIN_MS: Final = 60_000
"""The retry delay suggested to callers when maintenance has no end time."""


def refusal(state: ClusterState) -> Rejected | None:
    """Return a rejection with a retry delay if maintenance mode blocks new submissions."""
    known = state.steering.maintenance
    if known is None or known.mode != REFUSE:
        return None
    left_ms = known.until_ms - state.time_ms if known.until_ms else _AGAIN_MS
    because = f": {known.lever.reason}" if known.lever.reason else ""
    return Rejected("maintenance", {"because": because, "retry_after_ms": max(left_ms, 1_000)})


def told(state: ClusterState) -> str:
    """Return a message explaining why submissions are rejected; empty if they are accepted."""
    closed = refusal(state)
    if closed is None:
        return ""
    return (
        f"the cluster is in maintenance mode and rejects new submissions{closed.facts['because']}"
    )
