"""Name the signal that notifies a waiting execution that one it dispatched has finished.

Invariant: callers cannot send a signal with such a name.
"""

from typing import Final

from molecule.model.ids import ExecutionId

_MARK: Final = "ended:"


def signal_of(execution: str) -> str:
    """Return the name, which is also the id, of the signal sent when `execution` finishes."""
    return f"{_MARK}{execution}"


def execution_of(signal: str) -> ExecutionId | None:
    """Return the execution whose completion `signal` reports, or None for any other signal."""
    return ExecutionId(signal.removeprefix(_MARK)) if signal.startswith(_MARK) else None
