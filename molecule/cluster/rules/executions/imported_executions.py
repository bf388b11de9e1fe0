"""Decide whether the repairs of an execution from a replaced primary verify their effects.

The repair planner knows the effects that the imported replica had recorded. It cannot know of an
execution that got the same input under another idempotency key.

Invariant: the `once` effects of such a repair are verified first, unless no other execution can
have had its input.
"""

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution, ensure_progress


def substitute_key(execution: str) -> str:
    """Return the idempotency key of an imported execution that cannot keep its own."""
    return f"imported/{execution}"


def may_have_duplicate(state: ClusterState, origin: str) -> bool:
    """Return whether an unrelated execution may have had the input of this imported one."""
    record = state.repairs.get(origin)
    return record is not None and record.may_have_duplicate


def flag_repair(state: ClusterState, execution: Execution) -> bool:
    """Require verification if an input may have run, and return whether it was flagged."""
    if not (execution.origin and may_have_duplicate(state, execution.origin)):
        return False
    ensure_progress(execution).assume = "verify"
    return True


def may_have_forgotten_keys(state: ClusterState, window_ms: int) -> bool:
    """Return whether the key of a caller's retry since the promotion may have been forgotten."""
    promoted_ms = state.generation.from_ms
    if state.generation.promotion is None or state.time_ms >= promoted_ms + window_ms:
        return True
    # The limit on keys evicts the oldest first.
    oldest = next(iter(state.ended.values()), None)
    has_earlier_key = oldest is not None and oldest.ended_at_ms <= promoted_ms
    return state.serial_last > state.bounds.dedup_keys_max and not has_earlier_key
