"""Track whether a previous attempt may have sent requests after its last checkpoint.

`Execution.reason` cannot be used for this, because every wait overwrites it.

Invariant: all requests of an attempt are known to be checkpointed only if the attempt ended by
entering WAITING.
"""

from typing import Final

from molecule.cluster import parts
from molecule.cluster.execution import Execution, progress_of
from molecule.cluster.state import ClusterState
from molecule.model import reasons

_RULES: Final = 6
"""First rules version that stores this flag. Older versions infer it."""

_MOVES: Final = reasons.OWNER_LOST | {
    *("node_returned", "hold_over", "released"),
    *("drained", "handed_back"),  # possibly in the middle of a request
}
"""Reasons that imply the flag, which also covers moves before an upgrade was finalized."""


def note(state: ClusterState, execution: Execution) -> None:
    """Record that the current attempt may have sent requests after its last checkpoint."""
    if state.rules_version >= _RULES:
        progress_of(execution).is_unheard = True


def may_repeat(state: ClusterState, execution: Execution) -> bool:
    """Return whether the current owner may resend requests that an earlier owner sent."""
    if execution.reason in _MOVES:
        return True
    if state.generation.number and _is_restored(state, execution):
        return True
    if state.rules_version < _RULES:
        # Waiting for an in-doubt effect overwrites the reason, but the intent remains.
        return execution.reason == "cancelled" or bool(execution.intents)
    return execution.progress is not None and execution.progress.is_unheard


def _is_restored(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution or its parent may have run in the data-loss window."""
    return parts.whole(state, execution).accepted_at_ms <= state.generation.from_ms
