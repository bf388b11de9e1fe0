"""Define the base class of history records, with timestamps and a line number.

The record types are in `header.py`, `records.py` and `external_records.py`.

Invariant: records are immutable, and unknown fields are rejected.
"""

from typing import Self

from pydantic import BaseModel, ConfigDict, Field, PrivateAttr


class Value(BaseModel):
    """An immutable, strictly validated part of a record."""

    model_config = ConfigDict(frozen=True, extra="forbid", strict=True, allow_inf_nan=False)


class Record(Value):
    """One line of a history, timestamped by the run's monotonic clock and the wall clock."""

    at_us: int = Field(ge=0)
    wall_ms: int = Field(ge=0)
    _line: int = PrivateAttr(default=0)

    @property
    def line(self) -> int:
        """The line number in the history, starting at 1; 0 if not assigned yet."""
        return self._line

    def numbered(self, line: int) -> Self:
        """Return a copy of the record with the given line number."""
        copy = self.model_copy()
        copy._line = line  # noqa: SLF001
        return copy
