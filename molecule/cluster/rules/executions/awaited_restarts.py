"""Decide how a caller may start again an execution that it has waited for, and that has failed.

Invariant: a restart never repeats a `once` effect that was not compensated. With the same input
and version, it has the effect keys of the first execution, as a retry of that execution would.
"""

import hashlib
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.model.records.record_keys import DEFAULT_KEEP_MS
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_SPACE: Final = "awaited-restarts"
"""The digest and the origin of each awaited execution that has not completed, or `_BLOCKED`."""
_BLOCKED: Final = b"blocked"
_DIGEST_BYTES: Final = 16


def is_blocked(state: ClusterState, failed: str) -> bool:
    """Return whether only its own repair may continue a failed execution."""
    return state.keyed.get(_SPACE, failed.encode()) == _BLOCKED


def origin_for(state: ClusterState, failed: str, restart: wire.SubmitExecution) -> str:
    """Return the execution whose effect keys a restart uses, or an empty string for new keys."""
    known = state.keyed.get(_SPACE, failed.encode()) or b""
    return known[_DIGEST_BYTES:].decode() if known.startswith(_digest(restart)) else ""


def on_started(state: ClusterState, child: Execution, submission: wire.SubmitExecution) -> None:
    """Start counting the lasting effects of an awaited execution."""
    child.is_rerunnable = True
    _put(state, child, _digest(submission) + (child.origin or child.id).encode())


def on_repaired(state: ClusterState, failed: str, repair: Execution) -> None:
    """Let a repair inherit what is known about the failed execution."""
    repair.is_rerunnable = True
    _put(state, repair, state.keyed.get(_SPACE, failed.encode()) or b"")


def on_compensated(state: ClusterState, execution: Execution) -> None:
    """Let a restart do everything again, with new effect keys."""
    if _is_tracked(state, execution):
        state.keyed.delete(_SPACE, execution.id.encode())


def on_finished(state: ClusterState, execution: Execution) -> None:
    """Forget a completed execution, and block the restart of one that has left an effect."""
    if not _is_tracked(state, execution):
        return
    if execution.state is ExecutionState.COMPLETED:
        state.keyed.delete(_SPACE, execution.id.encode())
    elif execution.lasting_effects:
        _put(state, execution, _BLOCKED)


def _is_tracked(state: ClusterState, execution: Execution) -> bool:
    may_be = execution.is_rerunnable and bool(execution.depth or execution.origin)
    return may_be and state.keyed.get(_SPACE, execution.id.encode()) is not None


def _digest(submission: wire.SubmitExecution) -> bytes:
    content = submission.input.inline or submission.input.stored.digest.encode()
    return hashlib.sha256(submission.version.encode() + content).digest()[:_DIGEST_BYTES]


def _put(state: ClusterState, execution: Execution, value: bytes) -> None:
    until_ms = state.time_ms + DEFAULT_KEEP_MS
    state.keyed.put(_SPACE, execution.id.encode(), value, expires_at_ms=until_ms)
