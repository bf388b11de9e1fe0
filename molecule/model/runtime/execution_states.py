"""Define the execution states and their transition table.

The replicated state machine, the tests and the diagram in the docs all read the same table. Only a
committed command (see `molecule/cluster`) changes an execution's state.
"""

from enum import StrEnum
from typing import Final


class ExecutionState(StrEnum):
    """The state of an execution. COMPLETED, FAILED and CANCELLED are final."""

    PENDING = "PENDING"
    ASSIGNED = "ASSIGNED"
    WAITING = "WAITING"
    IN_DOUBT = "IN_DOUBT"
    QUARANTINED = "QUARANTINED"
    HELD = "HELD"
    COMPENSATION_FAILED = "COMPENSATION_FAILED"
    COMPLETED = "COMPLETED"
    FAILED = "FAILED"
    CANCELLED = "CANCELLED"


class WaitReason(StrEnum):
    """The reason why an execution is WAITING.

    A wait for in-doubt effects to settle reports a separate reason that is not listed here.
    """

    TIMER = "timer"
    SIGNAL = "signal"
    APPROVAL = "approval"
    DISPATCHED = "dispatched"
    RETRY = "retry"
    BREAKER = "breaker"
    RATE = "rate"
    AT_ONCE = "at_once"
    CONNECTION_PAUSED = "connection_paused"
    STANDBY = "standby"
    RECORD = "record"


_S = ExecutionState

TRANSITIONS: Final[dict[ExecutionState, frozenset[ExecutionState]]] = {
    _S.PENDING: frozenset({_S.ASSIGNED, _S.CANCELLED, _S.FAILED, _S.QUARANTINED, _S.HELD}),
    _S.ASSIGNED: frozenset(
        {
            _S.COMPLETED,
            _S.FAILED,
            _S.CANCELLED,
            _S.WAITING,
            _S.IN_DOUBT,
            _S.COMPENSATION_FAILED,
            _S.PENDING,
        }
    ),
    _S.WAITING: frozenset({_S.PENDING, _S.CANCELLED, _S.FAILED}),
    _S.IN_DOUBT: frozenset({_S.PENDING, _S.FAILED, _S.CANCELLED}),
    _S.QUARANTINED: frozenset({_S.PENDING, _S.FAILED, _S.CANCELLED}),
    _S.HELD: frozenset({_S.PENDING, _S.FAILED, _S.CANCELLED}),
    _S.COMPENSATION_FAILED: frozenset({_S.PENDING, _S.FAILED, _S.CANCELLED}),
    _S.COMPLETED: frozenset(),
    _S.FAILED: frozenset(),
    _S.CANCELLED: frozenset(),
}

TERMINAL: Final = frozenset({_S.COMPLETED, _S.FAILED, _S.CANCELLED})
ACTIVE: Final = frozenset({_S.PENDING, _S.ASSIGNED, _S.WAITING})
PARKED: Final = frozenset({_S.IN_DOUBT, _S.QUARANTINED, _S.HELD, _S.COMPENSATION_FAILED})
BETWEEN_STEPS: Final = "between steps"
"""Reported as the step name when an isolated worker dies without having reported a step."""


def can_transition(state: ExecutionState, target: ExecutionState) -> bool:
    """Return True if the transition from `state` to `target` is allowed."""
    return target in TRANSITIONS[state]
