"""Build and parse the ids and signal names of approvals.

An approval is one document waiting at one step for a user's decision. An execution waits for
decisions the same way it waits for signals.

Invariant: callers cannot send a signal with an approval's name, so only a decision ends an
approval.
"""

from typing import Final

_MARK: Final = "approval:"


def signal_of(step: str) -> str:
    """Return the signal name that documents wait for at an approval step.

    The name contains a colon, which is not allowed in signals sent by callers.
    """
    return f"{_MARK}{step}"


def step_of(signal: str) -> str:
    """Return the path of the approval step for `signal`, or "" for any other signal."""
    return signal.removeprefix(_MARK) if signal.startswith(_MARK) else ""


def name_of(execution: str, correlation: str) -> str:
    """Return the cluster-wide unique id of an approval."""
    return f"{execution}.{correlation}"


def parts_of(name: str) -> tuple[str, str]:
    """Split an approval id into execution id and correlation.

    The correlation is empty if `name` is not an approval id.
    """
    execution, _, correlation = name.partition(".")
    return execution, correlation
