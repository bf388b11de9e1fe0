"""The reasons why a replay could not compare an execution."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Final


class Skip(StrEnum):
    """The `reason` of a replay's `skipped` entry."""

    ERASED = "erased"
    EXPIRED = "expired"
    VOLATILE = "volatile"
    TOO_LARGE = "too_large"
    NEEDS_READ = "needs_read"
    CHANGED_READ = "changed_read"
    READ_FAILED = "read_failed"
    ALREADY_READ = "already_read"
    NEEDS_RESPONSE = "needs_response"
    NEEDS_EVENT = "needs_event"
    TRIGGER_CHANGED = "trigger_changed"
    NOT_REPRODUCED = "not_reproduced"
    UNKNOWN_STATE = "unknown_state"


EXPLANATIONS: Final[Mapping[Skip, str]] = {
    Skip.ERASED: "A person's records were erased from the input.",
    Skip.EXPIRED: "The input is no longer stored.",
    Skip.VOLATILE: "Volatile executions do not store their input.",
    Skip.TOO_LARGE: "The execution needs more time or memory than a replay allows.",
    Skip.NEEDS_READ: "A step reads from a system, and its answer was not recorded. Allow reads.",
    Skip.CHANGED_READ: (
        "The new version sends a read that the active one does not. This needs the right to "
        "deploy it here without approval or checks."
    ),
    Skip.READ_FAILED: "A system that a step reads from is unavailable or paused.",
    Skip.ALREADY_READ: "A newer scheduled run was replayed on the same source.",
    Skip.NEEDS_RESPONSE: "The process uses the response to a write, which a replay does not send.",
    Skip.NEEDS_EVENT: "The process needs a signal, an approval or the items of a queue.",
    Skip.TRIGGER_CHANGED: "The trigger has changed, and only what the old one read is stored.",
    Skip.NOT_REPRODUCED: "Neither version gets as far with today's data as the execution did.",
    Skip.UNKNOWN_STATE: (
        "The effect of the change may depend on stored state that is no longer known. Cover it "
        "with a test case."
    ),
}


class NotReplayable(BaseException):
    """Ends the replay of one execution. No step's error handling may catch this."""

    def __init__(self, reason: Skip) -> None:
        super().__init__(reason)
        self.reason = reason
