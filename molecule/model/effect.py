"""Classify the external effects of steps and the errors that steps raise.

Together, these decide what may be repeated after a crash or an error. See
`docs/internals/execution-contract.md`.
"""

from enum import StrEnum
from typing import Final


class Effect(StrEnum):
    """The consequence of repeating a step."""

    PURE = "pure"
    """The step has no external effect and can be repeated freely."""

    IDEMPOTENT = "idempotent"
    """Repeating the step is harmless. It is repeated with the same effect key and the same
    bytes.
    """

    ONCE = "once"
    """Repeating the step is harmful. After a crash, `verify` or an operator decides."""


class ErrorClass(StrEnum):
    """The class of a step's error, as used in `retry.errors` and `catch.errors`."""

    TRANSIENT_DEFINITE = "transient.definite"
    """The request had no effect and may succeed later: refused connection, 429, 503, deadlock."""

    TRANSIENT_UNKNOWN = "transient.unknown"
    """The request may have taken effect: timeout or reset after sending, 500, 502, 504."""

    PERMANENT = "permanent"
    DATA = "data"
    LIMIT = "limit"
    CRASH = "crash"
    RAISED = "raised"
    """Raised by a `raise` step. The error's `code` is matched instead of the class."""


class Blame(StrEnum):
    """Whether the target or the record caused an error, as given in `StepError(blame=...)`.

    This decides whether work waits (`options.outage_wait`). Only the error class decides whether a
    `once` request may be sent again.
    """

    TARGET = "target"
    """Any record would fail now: the target is read-only, failing over or suspended."""
    CREDENTIAL = "credential"
    """The target refuses the connection's credential. Work waits if a login has worked before."""
    CONNECTION = "connection"
    """The connection's settings are wrong. The step fails at once, and sets no record aside."""
    OVERLOAD = "overload"
    """The target, or a part such as one queue, is throttling or full. Other records may pass."""
    EITHER = "either"
    """The target is probably down, but a single record can cause the same error, such as a 502."""
    RECORD = "record"
    """The target works, and has refused only this request."""


RENEWAL_PROPERTY: Final = "$key_renewal"
"""The property in which an input document carries the suffix of its renewed effect keys."""
REWRITE_MARK: Final = "~0~"
"""Starts a suffix that renews the keys of all overwrites, and not only of those after a read."""
SAVE_VARIABLES_STEP: Final = "save-variables"
VARIABLES_SAVED: Final = "variables_saved"
"""The timeline event that is committed together with the persistent variables."""
PROGRESS_SAVED: Final = "progress_saved"
"""The timeline event of a failed execution whose cursors have moved past its dead letters."""
KEYS_RESERVED: Final = "rows may be partly delivered, so their keys stay reserved for a repair"
CHANGES_RECORDED: Final = "later executions leave out the changes that this step has sent"
"""The timeline entries of a failed execution that the repair planner reads. Do not change them."""

COMPENSATION_PREFIX: Final = "takes back "
"""The text that precedes the compensated step's path in the timeline entry of a compensation.

This string is stored and parsed, so it must not change.
"""


class WriteKind(StrEnum):
    """What an operation does to the data that its target already has."""

    APPEND = "append"
    """It adds a record, so the order of its requests does not matter."""
    SEND = "send"
    """It passes a message on. The order matters if the process has a concurrency key."""
    OVERWRITE = "overwrite"
    """It sets the values of the records that its document names."""
    DELETE = "delete"
    """It removes the records that its document names."""
    CLEAR = "clear"
    """It removes everything that the later steps on its connection then add."""
    REPLACE = "replace"
    """It makes its target equal to its whole list."""
    UNKNOWN = "unknown"
    """It may do any of these."""


PARTLY_REFUSED: Final = "partly_refused"
PARTLY_CREATED: Final = "partly_created"
"""An idempotent step has created a record with other values, and a new key would double it."""
PARTIAL_CODES: Final = frozenset({"partly_applied", PARTLY_REFUSED, PARTLY_CREATED})
"""The error codes of requests that the target may have carried out in part."""


def names_of_error(error_class: ErrorClass, code: str) -> set[str]:
    """Return the names by which a `catch` or a `retry` can select an error."""
    broader = ["error_in_body"] if code == PARTLY_REFUSED else []
    return {error_class.value, code, *broader}
