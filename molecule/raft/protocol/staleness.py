"""Estimate how stale the local state is, for reads that do not go through the leader.

Each keep-alive carries the leader's commit index and the time since a majority last confirmed its
leadership.

Invariant: staleness is never underestimated by more than the keep-alive's transit time.
"""

from collections import deque
from dataclasses import dataclass, field

_KEPT_MAX = 128
_EXACT_MAX = 8
_SAMPLE_INTERVAL_S = 0.05
"""The spacing of commit index samples once more than `_EXACT_MAX` are buffered. At this spacing,
half of the buffer covers 3 s.
"""


@dataclass(slots=True)
class StalenessTracker:
    """Tracks the staleness of one replica. Only the replica and its dispatcher call it."""

    _samples: deque[tuple[int, float]] = field(default_factory=deque)
    """Commit indexes not yet known to be applied locally, each with a time at which no later entry
    was committed anywhere.
    """
    _as_of: float | None = None
    """Everything that was committed by this time is applied locally."""

    def record_commit(self, commit_index: int, *, as_of: float) -> None:
        """Record that no entry after `commit_index` was committed anywhere by the time `as_of`."""
        if self._samples and self._samples[-1][0] == commit_index:
            as_of = max(as_of, self._samples.pop()[1])
        elif (
            len(self._samples) > _EXACT_MAX
            and self._samples[-1][1] - self._samples[-2][1] < _SAMPLE_INTERVAL_S
        ):
            # Under load the buffer would otherwise cover only a moment, and a replica that stays
            # `_KEPT_MAX` samples behind would never reach a sample.
            self._samples.pop()
        elif len(self._samples) >= _KEPT_MAX:
            # Thin out the older half instead of dropping it, so that a replica that is far behind
            # still reaches a sample.
            older = [self._samples.popleft() for _ in range(_KEPT_MAX // 2)]
            self._samples.extendleft(reversed(older[::2]))
        self._samples.append((commit_index, as_of))

    def age(self, now: float, applied_index: int) -> float | None:
        """Return the staleness in seconds, or None if no leader has been heard from yet."""
        while self._samples and self._samples[0][0] <= applied_index:
            _, as_of = self._samples.popleft()
            self._as_of = as_of if self._as_of is None else max(as_of, self._as_of)
        return None if self._as_of is None else max(0.0, now - self._as_of)
