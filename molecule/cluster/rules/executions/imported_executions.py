"""Decide how the promoted cluster accepts an execution that only the replaced primary had.

Invariant: the `once` effects of an imported execution are verified first, unless neither location
can have run its input.
"""

from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.hashing import fingerprint
from molecule.wire.v1 import commands_pb2 as wire

RULES: Final = 10


def body_fingerprint(command: wire.SubmitExecution) -> bytes:
    """Return the value by which a submission is compared with another that has the same key."""
    if command.body_digest:
        return fingerprint(command.body_digest)
    return command.imported.body_fingerprint or fingerprint("")


def flag(
    state: ClusterState, execution: Execution, command: wire.SubmitExecution, window_ms: int
) -> bool:
    """Require verification of an import that may have run, and return whether it was flagged."""
    if not command.HasField("imported") or not _may_have_run(state, command.imported, window_ms):
        return False
    ensure_progress(execution).assume = "verify"
    return True


def _may_have_run(state: ClusterState, imported: wire.ImportedExecution, window_ms: int) -> bool:
    """Return whether the old primary, or a retry whose key is forgotten, may have run the input."""
    promotion, promoted_ms = state.generation.promotion, state.generation.from_ms
    if imported.may_have_run or promotion is None or not promotion.is_protected:
        return True
    if state.time_ms >= promoted_ms + window_ms:
        return True
    # The limit on keys evicts the oldest first.
    oldest = next(iter(state.ended.values()), None)
    has_earlier_key = oldest is not None and oldest.ended_at_ms <= promoted_ms
    return state.serial_last > state.bounds.dedup_keys_max and not has_earlier_key
