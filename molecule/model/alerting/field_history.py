"""Decide from consecutive executions of a process whether a field has stopped arriving."""

from dataclasses import dataclass
from typing import Final

from molecule.model.records import balance_sheets, field_counts
from molecule.model.records.field_counts import Evidence, MissingField
from molecule.model.runtime.execution_states import ExecutionState

_STREAK: Final = 20
"""A field is lost if this many executions in a row had it, and then as many lack it."""
_RENAMED_STREAK: Final = 3
_LOST_MAX: Final = 5


@dataclass(slots=True)
class _Gap:
    """The numbers of the first and the latest execution in a row that lacked a field."""

    first: int
    last: int
    was_regular: bool


class FieldHistory:
    """The fields that the executions of one process have lacked."""

    def __init__(self) -> None:
        self.lost: dict[str, MissingField] = {}
        self._gaps: dict[str, _Gap] = {}
        self._count, self._version = 0, ""

    def add(self, packed_tally: bytes, state: str, version: str) -> None:
        """Add a finished execution. An empty pull or an unrelated failure proves nothing."""
        missing = field_counts.missing_fields(packed_tally)
        if not missing and not _has_read(packed_tally, state):
            return
        if version != self._version:  # Another version may read other fields.
            self._gaps, self._count, self._version = {}, 0, version
        self._count += 1
        if self.lost:
            self.lost = {
                one.field: self.lost[one.field] for one in missing if one.field in self.lost
            }
        for one in missing:
            if self._extend_gap(one) and len(self.lost) < _LOST_MAX:
                self.lost.setdefault(one.field, one)

    def _extend_gap(self, missing: MissingField) -> bool:
        """Record the absence of a field, and return whether it now counts as lost."""
        gap, number = self._gaps.get(missing.field), self._count
        if gap is None or gap.last < number - 1:
            was_regular = number - (gap.last if gap else 0) > _STREAK
            gap = self._gaps[missing.field] = _Gap(number, number, was_regular)
        gap.last, length = number, number - gap.first + 1
        if missing.evidence is Evidence.RENAMED:
            return length >= _RENAMED_STREAK
        has_stopped = bool(missing.step) and gap.was_regular and length >= _STREAK
        return has_stopped or missing.evidence is Evidence.CERTAIN


def _has_read(packed_tally: bytes, state: str) -> bool:
    if state != ExecutionState.COMPLETED:
        return False
    lines = balance_sheets.lines_of(packed_tally, state, is_repeat=False)
    total = lines[balance_sheets.TOTAL]
    # The event that started an empty pull counts as one filtered record.
    return total.get("read", 0) > min(total.get("filtered", 0), 1)
