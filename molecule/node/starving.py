"""Distinguish a worker starved of CPU from a stuck one, since both miss lease renewals.

`read_cpu_times` reads the kernel's scheduler statistics, and `StarvationDetector` is pure.

Invariant: a worker that used the CPU heavily, or was blocked on anything else, never counts as
starved.
"""

import os
from collections import deque
from dataclasses import dataclass
from typing import Final

_WAITED_PART: Final = 2
"""A starved worker waited for a CPU for at least half of the sampled period."""
_RAN_PART: Final = 5
"""A starved worker ran for at most a fifth of the sampled period."""
_LOOKS: Final = 20
"""The number of samples per lease period."""
_LOOKS_IDLE: Final = 5
"""The number of samples per lease period on an idle node: the fewest that still cover any half of
it.
"""
_SEEN_PART: Final = 4
"""A worker that was sampled for less than a quarter of a lease period is not considered starved."""


@dataclass(frozen=True, slots=True)
class Times:
    """The total time that a process's threads spent running, and waiting for a CPU."""

    ran_us: int
    waited_us: int


def read(pid: int) -> Times | None:
    """Return a process's CPU times, or None if it has exited or the kernel lacks them."""
    ran = waited = 0
    try:
        for thread in os.listdir(f"/proc/{pid}/task"):  # noqa: PTH208 - names, many times a second
            with open(f"/proc/{pid}/task/{thread}/schedstat", encoding="ascii") as file:  # noqa: PTH123
                its_ran, its_waited, _ = file.read().split()
            ran += int(its_ran)
            waited += int(its_waited)
    except (OSError, ValueError):
        return None
    return Times(ran // 1_000, waited // 1_000)


class Starving:
    """Keeps each worker's CPU time samples from the last lease period."""

    def __init__(self, *, lease_us: int) -> None:
        self._lease_us = lease_us
        self._looked: dict[str, deque[tuple[int, Times]]] = {}

    def is_due(self, worker: str, *, is_idle: bool, now_us: int) -> bool:
        """Return whether to sample the worker again. Sampling reads a file for every thread."""
        looked, looks = self._looked.get(worker), _LOOKS_IDLE if is_idle else _LOOKS
        return not looked or now_us - looked[-1][0] >= self._lease_us // looks

    def note(self, worker: str, times: Times, *, now_us: int) -> None:
        """Add a sample and drop those older than one lease period."""
        looked = self._looked.setdefault(worker, deque())
        looked.append((now_us, times))
        while now_us - looked[0][0] > self._lease_us:
            looked.popleft()

    def take_out(self, worker: str, *, now_us: int) -> bool:
        """Forget a dead worker and return whether it was starved.

        It also counts as starved if the node process itself was too starved to take samples.
        """
        looked = self._looked.pop(worker, None)
        if looked is None:
            return False
        (began_us, first), (ended_us, last) = looked[0], looked[-1]
        if now_us - ended_us >= self._lease_us // _WAITED_PART:
            return True
        span_us = ended_us - began_us
        if span_us < self._lease_us // _SEEN_PART:
            return False
        waited_us, ran_us = last.waited_us - first.waited_us, last.ran_us - first.ran_us
        return waited_us * _WAITED_PART >= span_us and ran_us * _RAN_PART <= span_us
