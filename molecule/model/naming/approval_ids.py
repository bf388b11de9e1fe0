"""Build and parse the ids and signal names of approvals.

An approval is one document waiting at one step for a user's decision. An execution waits for
decisions the same way it waits for signals.

Invariant: callers cannot send a signal with an approval's name, so only a decision ends an
approval.
"""

from typing import Final

_PREFIX: Final = "approval:"


def signal_for_step(step: str) -> str:
    """Return the signal name that documents wait for at an approval step.

    The name contains a colon, which is not allowed in signals sent by callers.
    """
    return f"{_PREFIX}{step}"


def step_for_signal(signal: str) -> str:
    """Return the path of the approval step for `signal`, or "" for any other signal."""
    return signal.removeprefix(_PREFIX) if signal.startswith(_PREFIX) else ""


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
