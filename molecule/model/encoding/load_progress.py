"""Describe how far an execution has got with a long list.

The engine writes this into each checkpoint. The node reads it from there, because it cannot
interpret the rest of a checkpoint without the process definition.
"""

from dataclasses import dataclass
from typing import Final

import orjson

FIELD: Final = "progress"
"""The top-level field of a checkpoint that holds the progress."""
EVENT: Final = "load"
"""The kind of the timeline event that holds the final counts."""


@dataclass(slots=True)
class LoadProgress:
    """The documents that an execution has read and written, and the state of its latest step.

    `done` and `total` count that step's documents. While a step reads, `total` is an estimate, or 0
    if there is none. The times are cluster time.
    """

    read: int = 0
    written: int = 0
    step: str = ""
    done: int = 0
    total: int = 0
    started_at_ms: int = 0
    at_ms: int = 0
    combined: int = 0
    """The documents that `combine` has put into files which are not written yet."""
    is_reading: bool = False
    """Whether the step is still reading, so that `read` does not include `done` yet."""

    @property
    def totals(self) -> tuple[int, int]:
        """The documents read, including those of an unfinished read, and the documents written."""
        return self.read + (self.done if self.is_reading else 0), self.written


def from_checkpoint(position: bytes) -> LoadProgress | None:
    """Return the progress in a checkpoint, or None if the execution has had no long list."""
    if FIELD.encode() not in position:
        return None  # Parsing a large checkpoint would take much longer than this search.
    fields = orjson.loads(position).get(FIELD)
    return LoadProgress(**fields) if fields else None
