"""Fail executions that expire before they start or exceed their timeout, in cluster time.

The timeout is suspended while an execution is parked.

Invariant: no execution ends as FAILED while a `once` effect is in doubt or compensation is
outstanding. In that case the timeout only wakes the execution so that an owner can deal with them.
"""

from molecule.cluster import parts, transitions, undoing
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Execution
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model.execution import PARKED, ExecutionState
from molecule.model.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

EXPIRED = "expired"
TIMEOUT = "timeout"

_S = ExecutionState


def fail_execution(state: ClusterState, command: wire.FailExecution, changes: Changes) -> Outcome:
    """Apply a timeout or expiry at the leader's request, after checking that it is due."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None:
        return Rejected("unknown_execution")
    is_expiry = command.error_code == EXPIRED
    refusal = expiry_refusal(state, execution) if is_expiry else refusal_of(state, execution)
    if refusal is not None:
        return refusal
    if not is_expiry and _needs_holder(execution):
        _hurry(state, execution, changes)
        return Applied(0, {"doubts": _doubts(execution)})

    code = EXPIRED if is_expiry else TIMEOUT
    error = (
        "it had not begun by the time after which it must not (expires)"
        if is_expiry
        else "the execution took longer than its time-out"
    )
    changes.touch(execution)
    transitions.end(state, execution, _S.FAILED, changes, reason=code, error_code=code, error=error)
    return Applied()


def refusal_of(state: ClusterState, execution: Execution) -> Rejected | None:
    """Return a rejection if the timeout has no effect now; None if the leader should apply it."""
    if not execution.deadline_at_ms or execution.state in PARKED:
        return Rejected("wrong_state", {"state": execution.state.value})
    if state.time_ms < execution.deadline_at_ms:
        return Rejected("too_early", {"not_before_ms": execution.deadline_at_ms})
    if is_held_up(state, execution, now_ms=state.time_ms):
        if parts.are_open(execution):
            return Rejected("parts_open")
        count = _doubts(execution)
        return Rejected("in_doubt", {"count": count}) if count else Rejected("to_undo")
    return None


def is_held_up(state: ClusterState, execution: Execution, *, now_ms: int) -> bool:
    """Return whether the timeout must wait for children, in-doubt effects or compensation."""
    if parts.are_open(execution):
        return True  # the children share the deadline, and the parent ends after them
    if not _needs_holder(execution):
        return False
    if execution.undo == undoing.RUNNING:
        return True
    # The owner tracks the same deadline, starts nothing new and calls `verify`. An execution
    # without an owner will get one. Only a wait for something else is cut short.
    settled_ms = transitions.doubt_ends_ms(state, execution)
    hurried_ms = max(settled_ms, execution.deadline_at_ms, now_ms)
    waits_longer = execution.wait_until_ms == 0 or execution.wait_until_ms > hurried_ms
    return execution.state is not _S.WAITING or not waits_longer


def expiry_refusal(state: ClusterState, execution: Execution) -> Rejected | None:
    """Return a rejection unless the execution has expired without starting."""
    if execution.state is not _S.PENDING or execution.started_at_ms or not execution.expires_at_ms:
        return Rejected("wrong_state", {"state": execution.state.value})
    if state.time_ms < execution.expires_at_ms:
        return Rejected("too_early", {"not_before_ms": execution.expires_at_ms})
    return None


def _needs_holder(execution: Execution) -> bool:
    return bool(_doubts(execution) or execution.undo)


def _doubts(execution: Execution) -> int:
    return sum(intent.is_in_doubt for intent in execution.intents.values())


def _hurry(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Wake the execution once no request can be in flight, so that its effects are verified."""
    settled_ms = transitions.doubt_ends_ms(state, execution)
    until_ms = max(settled_ms, execution.deadline_at_ms)
    transitions.wait_no_longer_than(state, execution, changes, until_ms=until_ms)
    changes.tell(state, execution, "deadline", {"reason": TIMEOUT, "until_ms": until_ms})
