"""Simulated time: one queue of future events, and a drifting clock for each member.

Invariant: events at the same instant run in insertion order, so a seed replays exactly.
"""

from collections.abc import Callable
from dataclasses import dataclass
from heapq import heappop as _pop
from heapq import heappush as _push
from typing import Protocol


class Watcher(Protocol):
    """An observer that can stop the run after any event."""

    now_s: float
    """The time of the last completed event."""

    @property
    def violation(self) -> object | None:
        """The violation that was found, if any."""


class EventQueue:
    """Future events ordered by time. `now_s` is the true time of the simulation."""

    __slots__ = ("_heap", "_sequence", "now_s")

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Callable[..., None], tuple[object, ...]]] = []
        self._sequence = 0
        self.now_s = 0.0

    def at(self, when_s: float, action: Callable[..., None], *args: object) -> None:
        """Schedule `action(*args)` at a time. A time in the past means now."""
        self._sequence = number = self._sequence + 1
        if when_s < self.now_s:  # noqa: PLR1730 - for each event, and `max` is a call
            when_s = self.now_s
        _push(self._heap, (when_s, number, action, args))

    def after(self, delay_s: float, action: Callable[..., None], *args: object) -> None:
        """Schedule `action(*args)` after a delay."""
        self._sequence = number = self._sequence + 1
        when_s = self.now_s + delay_s if delay_s > 0 else self.now_s
        _push(self._heap, (when_s, number, action, args))

    def run_next(self, until_s: float) -> bool:
        """Run the next event up to `until_s`. If there is none, advance time and return False."""
        heap = self._heap
        if not heap or heap[0][0] > until_s:
            self.now_s = max(self.now_s, until_s)
            return False
        self.now_s, _, action, args = _pop(heap)
        action(*args)
        return True

    def run(self, until_s: float, watcher: Watcher) -> bool:
        """Run all events up to `until_s`. Return False as soon as there is a violation."""
        heap = self._heap
        while watcher.violation is None:
            if not heap or heap[0][0] > until_s:
                self.now_s = max(self.now_s, until_s)
                return True
            now_s, _, action, args = _pop(heap)
            self.now_s = now_s
            action(*args)
            watcher.now_s = now_s
        return False


@dataclass(slots=True)
class MemberClock:
    """The monotonic clock of one machine, with an arbitrary offset and rate."""

    queue: EventQueue
    offset_s: float
    rate: float = 1.0
    _since_s: float = 0.0

    def now_s(self) -> float:
        """Return the local time of this machine."""
        return self.offset_s + (self.queue.now_s - self._since_s) * self.rate

    def true_s(self, local_s: float) -> float:
        """Return the true time at which this clock will show `local_s` at its current rate."""
        return self._since_s + (local_s - self.offset_s) / self.rate

    def drift_to(self, rate: float) -> None:
        """Change the rate from now on, without making the clock jump."""
        self.offset_s = self.now_s()
        self._since_s = self.queue.now_s
        self.rate = rate
