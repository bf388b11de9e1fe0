"""Name the signal that is sent when a dispatched execution finishes.

The execution that dispatched it waits for this signal.

Invariant: callers cannot send a signal with such a name.
"""

from typing import Final

from molecule.model.naming.ids import ExecutionId

_PREFIX: Final = "ended:"


def completion_signal(execution: str) -> str:
    """Return the name, which is also the id, of the signal sent when `execution` finishes."""
    return f"{_PREFIX}{execution}"


def completed_execution(signal: str) -> ExecutionId | None:
    """Return the execution whose completion `signal` reports, or None for any other signal."""
    return ExecutionId(signal.removeprefix(_PREFIX)) if signal.startswith(_PREFIX) else None
