"""Track whether an execution has effects that must be compensated if it fails.

The checkpoint says which effects and how; the state only records that some exist.

Invariant: while compensation is outstanding, only an operator or an owner that has run the
compensation can end the execution as FAILED.
"""

from typing import Final

from molecule.cluster.lifecycle import failover_hold, transitions
from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import NO_TOKEN, Execution, ensure_progress
from molecule.model.runtime.execution_states import ExecutionState

_S: Final = ExecutionState
REGISTERED: Final = "registered"
RUNNING: Final = "running"


def record_status(execution: Execution, status: str) -> None:
    """Store the compensation status reported by the latest checkpoint."""
    if execution.progress is not None:
        execution.progress.undo = status if status in (REGISTERED, RUNNING) else ""


def cancel(state: ClusterState, execution: Execution, changes: Changes, *, reason: str) -> None:
    """Mark the execution as cancelled and schedule its compensation as early as possible.

    If the execution is running, its owner first gives it back to be assigned again. An IN_DOUBT
    execution first waits for its effects to be resolved. A WAITING execution waits as long as a
    request of its last owner may be in flight.
    """
    progress = ensure_progress(execution)
    is_already_cancelling = execution.is_cancelled and execution.state is _S.ASSIGNED
    if is_already_cancelling and state.rules_version >= replay_table.CANCEL_ONCE:
        return  # the owner is already returning the execution or compensating
    changes.touch(execution)
    progress.cancelled = reason
    progress.cancelled_token = execution.token if execution.state is _S.ASSIGNED else NO_TOKEN
    if execution.state in (_S.ASSIGNED, _S.PENDING, _S.IN_DOUBT):
        return
    not_before_ms = transitions.in_flight_until_ms(state, execution)
    if not_before_ms <= state.time_ms:
        failover_hold.unpin(state, execution)
        progress.crashes = 0
        transitions.requeue(state, execution, changes, reason="cancelled")
    elif execution.state is _S.WAITING:
        transitions.reschedule_wait(state, execution, changes, until_ms=not_before_ms)


def may_park(execution: Execution) -> bool:
    """Return whether the owner may park the execution because compensation failed."""
    return bool(execution.undo)
