"""Build and parse the ids and signal names of approvals.

An approval is one document waiting at one step for a user's decision. An execution waits for
decisions the same way it waits for signals.

Invariant: callers cannot send a signal with an approval's name, so only a decision ends an
approval.
"""

from typing import Final

ASKED_BY: Final = "asked_by"
"""The only field of the signal that leaves out a record, because another run has asked about it."""
_PREFIX: Final = "approval:"
_RECORD_PREFIX: Final = "r"


def signal_for_step(step: str) -> str:
    """Return the signal name that documents wait for at an approval step.

    The name contains a colon, which is not allowed in signals sent by callers.
    """
    return f"{_PREFIX}{step}"


def step_for_signal(signal: str) -> str:
    """Return the path of the approval step for `signal`, or "" for any other signal."""
    return signal.removeprefix(_PREFIX) if signal.startswith(_PREFIX) else ""


def record_correlation(digest: bytes) -> str:
    """Return the correlation id of a question that all executions of a process share."""
    return _RECORD_PREFIX + digest.hex()


def sent_digest(fields: bytes, values: bytes) -> str:
    """Join the digests of the names and of the values of the fields that a decision covers."""
    return f"{fields[:4].hex()}:{values[:8].hex()}"


def sends_other_values(decided: str, asked: str) -> bool:
    """Compare two results of `sent_digest`. Those of different fields show no change."""
    return decided != asked and decided.partition(":")[0] == asked.partition(":")[0]


def is_about_record(signal: str, correlation: str) -> bool:
    """Return whether a wait is for an approval with `ask_once_per`."""
    return signal.startswith(_PREFIX) and correlation.startswith(_RECORD_PREFIX)


def question_scope(process: str) -> str:
    """Return the scope of a process's questions. Another process may have other approvers."""
    return _PREFIX + process


def make_approval_id(execution: str, correlation: str) -> str:
    """Return the cluster-wide unique id of an approval."""
    return f"{execution}.{correlation}"


def split_approval_id(name: str) -> tuple[str, str]:
    """Split an approval id into the execution id and the correlation id.

    The correlation id tells the approvals of one execution apart. It is empty if `name` is not an
    approval id.
    """
    execution, _, correlation = name.partition(".")
    return execution, correlation
