"""Virtual time: one queue of future events, and the crooked clock that each member reads.

Who does what at which instant is left to the world, the network and the faults. What must stay
true: events at the same instant run in the order in which they were put in, so that a seed replays
event for event.
"""

from collections.abc import Callable
from dataclasses import dataclass
from heapq import heappop as _pop
from heapq import heappush as _push
from typing import Protocol


class Watcher(Protocol):
    """Who looks at each event."""

    now_s: float
    """The instant of the last event that is over."""

    @property
    def violation(self) -> object | None:
        """What is wrong, if anything."""


class EventQueue:
    """Future events by instant; `now_s` is the only true time in a simulation."""

    __slots__ = ("_heap", "_sequence", "now_s")

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Callable[..., None], tuple[object, ...]]] = []
        self._sequence = 0
        self.now_s = 0.0

    def at(self, when_s: float, action: Callable[..., None], *args: object) -> None:
        """Run `action(*args)` at an instant; an instant in the past means now."""
        self._sequence = number = self._sequence + 1
        if when_s < self.now_s:  # noqa: PLR1730 - for each event, and `max` is a call
            when_s = self.now_s
        _push(self._heap, (when_s, number, action, args))

    def after(self, delay_s: float, action: Callable[..., None], *args: object) -> None:
        """Run `action(*args)` after a delay."""
        self._sequence = number = self._sequence + 1
        when_s = self.now_s + delay_s if delay_s > 0 else self.now_s
        _push(self._heap, (when_s, number, action, args))

    def run_next(self, until_s: float) -> bool:
        """Run the next event if it lies before `until_s`; otherwise move time there and say no."""
        heap = self._heap
        if not heap or heap[0][0] > until_s:
            self.now_s = max(self.now_s, until_s)
            return False
        self.now_s, _, action, args = _pop(heap)
        action(*args)
        return True

    def run(self, until_s: float, watcher: Watcher) -> bool:
        """Run all events up to an instant and move time there; no once the watcher saw enough."""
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
    """The monotonic clock of one machine: it starts anywhere and runs too fast or too slow.

    Changed only by `drift_to`; it never goes back, as a monotonic clock does not.
    """

    queue: EventQueue
    offset_s: float
    rate: float = 1.0
    _since_s: float = 0.0

    def now_s(self) -> float:
        """What this machine believes the time is."""
        return self.offset_s + (self.queue.now_s - self._since_s) * self.rate

    def true_s(self, local_s: float) -> float:
        """The true instant at which this clock will show `local_s`, at its present rate."""
        return self._since_s + (local_s - self.offset_s) / self.rate

    def drift_to(self, rate: float) -> None:
        """Run at another rate from now on."""
        self.offset_s = self.now_s()
        self._since_s = self.queue.now_s
        self.rate = rate
