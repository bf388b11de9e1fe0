"""Compute the recent average latency of journal syncs from periodic samples of the totals."""

from collections import deque
from typing import Final

_WINDOW_SAMPLES: Final = 10
_SYNCS_MIN: Final = 5
"""The fewest syncs that give a meaningful average. One slow sync says little about a disk."""


class SyncLatency:
    """A moving average of the journal's sync latency over the last few samples."""

    def __init__(self) -> None:
        self._totals: deque[tuple[int, float]] = deque(maxlen=_WINDOW_SAMPLES + 1)

    def add_sample(self, count: int, seconds: float) -> None:
        """Add a sample of the sync count and duration since the process started."""
        self._totals.append((count, seconds))

    @property
    def average_us(self) -> int:
        """The average sync latency in microseconds, or 0 if there were too few syncs."""
        if not self._totals:
            return 0
        (first, before_s), (last, after_s) = self._totals[0], self._totals[-1]
        syncs = last - first
        return round((after_s - before_s) / syncs * 1_000_000) if syncs >= _SYNCS_MIN else 0
