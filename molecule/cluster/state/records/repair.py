"""The record of what has been done about a finished execution; see `repairs.py`."""

from typing import NamedTuple


class RepairRecord(NamedTuple):
    """The repairs of one execution. Only the record of an origin uses the last four fields."""

    environment: str
    process: str
    at_ms: int = 0
    serial: int = 0
    is_closed: bool = False
    """Whether the execution owes nothing more, apart from its open dead letters."""
    successor: str = ""
    """The execution that took over what it owed, if any."""
    resolved_letters: int = 0
    attempts: int = 0
    """The number of later executions with this origin, which shows whether any was purged."""
    attempt_index: int = 0
    """The log index at which the latest of them was accepted."""
    rerun_index: int = 0
    """The same for the latest that ran the whole input again."""
    may_have_duplicate: bool = False
    """Whether the execution was imported, and an unrelated one may have had the same input."""
