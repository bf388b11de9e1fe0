"""Track whether a previous attempt may have sent requests after its last checkpoint.

`Execution.reason` cannot be used for this, because every wait overwrites it.

Invariant: all requests of an attempt are known to be checkpointed only if the attempt ended by
entering WAITING.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import child_executions
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.model.runtime import scheduling_reasons

_MOVE_REASONS: Final = scheduling_reasons.OWNER_LOST | {
    *("node_returned", "hold_over", "released"),
    *("drained", "handed_back"),  # possibly in the middle of a request
}
"""Values of `Execution.reason` which imply that the previous attempt may have sent requests after
its last checkpoint. They also cover executions that were stored without `is_unheard`.
"""


def mark_possibly_unrecorded(state: ClusterState, execution: Execution) -> None:
    """Record that the current attempt may have sent requests after its last checkpoint."""
    if state.rules_version >= replay_table.UNRECORDED_REQUESTS:
        ensure_progress(execution).is_unheard = True


def may_resend_requests(state: ClusterState, execution: Execution) -> bool:
    """Return whether the current owner may resend requests that an earlier owner sent."""
    # Known limit: once set, this stays true for the rest of the execution, so a later HTTP DELETE
    # that finds nothing counts as done. A checkpoint could clear it.
    if execution.reason in _MOVE_REASONS:
        return True
    if state.generation.number and _predates_restore(state, execution):
        return True
    if state.rules_version < replay_table.UNRECORDED_REQUESTS:
        # Waiting for an in-doubt effect overwrites the reason, but the intent remains.
        return execution.reason == "cancelled" or bool(execution.intents)
    return execution.progress is not None and execution.progress.is_unheard


def _predates_restore(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution or its parent may have run in the data-loss window."""
    return (
        child_executions.parent_or_self(state, execution).accepted_at_ms <= state.generation.from_ms
    )
