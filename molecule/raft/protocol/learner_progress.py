"""Track whether each learner keeps up with the leader's log.

The leader repeatedly sets its commit index as a goal for each learner. A learner that reached its
last goal within an election timeout would not delay commits as a voter.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class LearnerProgress:
    """The replication progress of one learner, as seen by the leader."""

    node: str
    match_index: int
    last_index: int
    """The last index of the leader's log."""
    answers_in_time: bool
    """Whether the learner has caught up and keeps pace, so that it may be promoted."""
    needs_snapshot: bool


@dataclass(frozen=True, slots=True)
class _Goal:
    index: int
    since: float


@dataclass(slots=True)
class LearnerTracker:
    """Tracks the log index that each learner must reach next, during one term of leadership."""

    timeout_seconds: float
    """The time in which a learner must reach its target log index, in seconds."""
    _goals: dict[str, _Goal] = field(default_factory=dict)
    _durations: dict[str, float] = field(default_factory=dict)

    def reset(self) -> None:
        """Forget all progress after winning an election."""
        self._goals.clear()
        self._durations.clear()

    def update(
        self, now: float, learners: Iterable[str], match: Callable[[str], int], last_index: int
    ) -> None:
        """Record which learners reached their target log index, and give them `last_index` next."""
        present = set(learners)
        for gone in self._goals.keys() - present:
            del self._goals[gone]
            self._durations.pop(gone, None)
        for learner in sorted(present):
            goal = self._goals.get(learner)
            if goal is None:
                self._goals[learner] = _Goal(last_index, now)
            elif match(learner) >= goal.index:
                self._durations[learner] = now - goal.since
                self._goals[learner] = _Goal(last_index, now)

    def keeps_pace(self, now: float, learner: str) -> bool:
        """Return whether `learner` reached its last target index in time and is not late now."""
        goal, duration = self._goals.get(learner), self._durations.get(learner)
        if goal is None or duration is None:
            return False
        return duration <= self.timeout_seconds and now - goal.since <= self.timeout_seconds
