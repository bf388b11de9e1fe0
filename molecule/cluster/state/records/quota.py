"""The quota of an environment, and the counters of what the environment uses."""

from dataclasses import dataclass
from typing import Final

QUOTA_KIND: Final = "quota"
"""The kind of the access records that hold each environment's `Quota` as JSON."""
RATE_KIND: Final = "quota_rate"
"""The kind of the access records in which the state machine tracks submission rates."""


@dataclass(frozen=True, slots=True)
class Quota:
    """The limits of one environment. A limit of 0 is not enforced."""

    running: int = 0
    """Executions that are assigned to a node at the same time."""
    backlog: int = 0
    """Unfinished executions."""
    rate: int = 0
    """Submissions in `rate_per_ms`."""
    rate_per_ms: int = 1_000
    storage_bytes: int = 0


@dataclass(slots=True)
class Usage:
    """An environment's counters, which are rebuilt when a snapshot is loaded."""

    running: int = 0
    backlog: int = 0
    documents_bytes: int = 0
    """The inputs of unfinished executions, and the stored documents of finished ones."""
    token_last: int = 0
    """The fencing token of the last assignment. Only the scheduler may depend on it."""
