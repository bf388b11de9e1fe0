"""Break down the elapsed time of an execution by phase, using its timeline.

Invariant: the phases add up to the time from acceptance to completion or, for an unfinished
execution, to the requested time.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

TimelineEvent = Mapping[str, Any]
"""A timeline event as the API returns it: its log position, kind, owner and facts."""

QUEUED: Final = "queued"
RUNNING: Final = "running"
WAITING: Final = "waiting"
PARKED: Final = "parked"

_PHASE_BY_EVENT: Final[Mapping[str, str]] = {
    "accepted": QUEUED,
    "pending": QUEUED,
    "assigned": RUNNING,
    "waiting": WAITING,
    "in_doubt": PARKED,
    "quarantined": PARKED,
    "held": PARKED,
    "compensation_failed": PARKED,
    "ended": "",
}
"""The phase that each kind of event starts. Other kinds do not change the phase."""


@dataclass(slots=True)
class TimeBreakdown:
    """Total milliseconds and the longest interval of each phase. Built by `compute_breakdown`."""

    phases: dict[str, int] = field(default_factory=dict)
    longest: dict[str, tuple[int, TimelineEvent]] = field(default_factory=dict)
    steps_ms: int = 0
    """The part of the running time spent in finished steps, as reported by workers."""
    slowest: TimelineEvent | None = None
    retries: int = 0

    @property
    def total_ms(self) -> int:
        """The total time of all phases."""
        return sum(self.phases.values())

    def largest_phase(self) -> str:
        """Return the phase that took the most time, or an empty string if no time passed."""
        spent = {phase: ms for phase, ms in self.phases.items() if ms > 0}
        return max(spent, key=lambda phase: (spent[phase], phase)) if spent else ""


def compute_breakdown(events: Iterable[TimelineEvent], *, until_ms: int) -> TimeBreakdown:
    """Compute the breakdown of a timeline. An unfinished phase lasts until `until_ms`."""
    breakdown = TimeBreakdown()
    phase, since = "", None
    for event in events:
        if event["kind"] == "step":
            _add_step(breakdown, event)
        following = _PHASE_BY_EVENT.get(event["kind"])
        if following is None:
            continue
        _end_phase(breakdown, phase, since, at_ms=event["at_ms"])
        phase, since = following, event
    _end_phase(breakdown, phase, since, at_ms=until_ms)
    return breakdown


def _end_phase(
    breakdown: TimeBreakdown, phase: str, since: TimelineEvent | None, *, at_ms: int
) -> None:
    if not phase or since is None:
        return
    spent = max(0, at_ms - since["at_ms"])
    breakdown.phases[phase] = breakdown.phases.get(phase, 0) + spent
    if phase not in breakdown.longest or spent > breakdown.longest[phase][0]:
        breakdown.longest[phase] = (spent, since)


def _add_step(breakdown: TimeBreakdown, event: TimelineEvent) -> None:
    facts = event["facts"]
    breakdown.steps_ms += facts.get("duration_us", 0) // 1000
    breakdown.retries += facts.get("retries", 0)
    slowest = breakdown.slowest
    if slowest is None or facts.get("duration_us", 0) > slowest["facts"].get("duration_us", 0):
        breakdown.slowest = event


def last_event(events: Sequence[TimelineEvent], *kinds: str) -> TimelineEvent | None:
    """Return the latest timeline event whose kind is in `kinds`, or None."""
    return next((event for event in reversed(events) if event["kind"] in kinds), None)
