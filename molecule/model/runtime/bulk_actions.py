"""Define the bulk actions and the execution states that each applies to."""

from enum import StrEnum
from typing import Final

from molecule.model.runtime.execution_states import ACTIVE, PARKED, ExecutionState

_S: Final = ExecutionState

REPAIR: Final = "repair"
"""The action whose items are both executions and dead letters."""

EXECUTION_ACTIONS: Final[dict[str, frozenset[ExecutionState]]] = {
    "cancel": frozenset(ACTIVE) | frozenset(PARKED),
    "retry": frozenset({_S.FAILED, _S.CANCELLED, _S.COMPLETED}),
    REPAIR: frozenset({_S.FAILED, _S.CANCELLED}),
    "resolve": frozenset({_S.IN_DOUBT}),
    "release": frozenset(PARKED) - {_S.IN_DOUBT},
    "fail": frozenset(PARKED),
}
"""The execution states that each action applies to."""
DEFAULT_STATES: Final[dict[str, frozenset[ExecutionState]]] = dict.fromkeys(
    ("retry", REPAIR), frozenset({_S.FAILED})
)
"""The execution states that an action selects if the filter names no state. An action that is not
listed selects all its states in `EXECUTION_ACTIONS`.
"""

DEAD_LETTER_ACTIONS: Final = ("redrive", "discard")
REPAIRING_ACTIONS: Final = ("retry", "redrive", REPAIR)
"""The actions that start executions."""

ACTIONS: Final = (*EXECUTION_ACTIONS, *DEAD_LETTER_ACTIONS)
NONE: Final = "-"
"""The value of a `step` or `error_code` filter that matches only items without one."""

DONE: Final = "done"
"""The prefix of a successful item's outcome. Any other outcome is a rejection."""
RESENDING: Final = (
    "to send completed work again after correcting the process, use `molecule execution retry` "
    "with its ID, or with --process NAME --state COMPLETED"
)
ITEMS_MAX: Final = 10_000
"""The maximum number of items in one bulk action. Further items need a follow-up action."""
PURGED: Final = "purged"
"""Counts the started items whose result is no longer in the history."""
UNCHECKED: Final = "unchecked"
"""Counts the started items whose result a later request will report."""


class RepairResult(StrEnum):
    """What has become of an item that one of the `REPAIRING_ACTIONS` has accepted."""

    ARRIVED = "arrived"
    FAILED_AGAIN = "failed_again"
    ERROR_CAUGHT = "error_caught"
    """Its execution has completed, but a `catch` or an `on_error` has handled an error."""
    CLOSED = "closed"
    """It owes nothing, another execution has its records, or its own has left them all out."""
    RUNNING = "running"
    WAITING = "waiting"
