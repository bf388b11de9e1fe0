"""Describe the requests that an execution is waiting to send, for `molecule why`.

The engine writes them into each checkpoint. The node reads them from there, because it cannot
interpret the rest of a checkpoint without the process definition.
"""

from dataclasses import dataclass
from typing import Final

import orjson

FIELD: Final = "delayed"
"""The top-level field of a checkpoint that lists the delayed requests."""
LISTED_MAX: Final = 10


@dataclass(frozen=True, slots=True)
class DelayedRequest:
    """A request that waits for a retry delay, or for its connection's breaker or limits."""

    step: str
    connection: str
    failures: int
    error_code: str
    error: str
    retry_at_ms: int
    """The cluster time of the next try; 0 if the connection decides when the request is sent."""


def from_checkpoint(position: bytes) -> list[DelayedRequest]:
    """Return the delayed requests that a checkpoint lists."""
    return [DelayedRequest(**fields) for fields in orjson.loads(position).get(FIELD, ())]
