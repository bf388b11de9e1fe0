"""Pytest plugin that runs async tests on an event loop whose clock ignores CPU stalls.

Timeout tests use timers of a few tenths of a second, and in-process Raft voters need their leader
to stay elected. A busy machine can withhold the CPU for longer than that. This loop counts the time
it spends waiting for timers and I/O, but not the time in which the process could not run.
"""

import asyncio
import selectors
import time
from collections.abc import Callable, Mapping
from typing import Any, Final

import pytest

_MAX_WORK_S: Final = 0.01
"""The most that the work between two clock readings can advance the clock."""


class _TimeoutRecordingSelector(selectors.DefaultSelector):
    requested_wait_s = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self.requested_wait_s = float("inf") if timeout is None else max(0.0, timeout)
        return super().select(timeout)


class StallTolerantLoop(asyncio.SelectorEventLoop):
    """The standard event loop with a clock that excludes stalls."""

    def __init__(self) -> None:
        self._recorder = _TimeoutRecordingSelector()
        self._last_reading_s = time.monotonic()
        self._stalled_s = 0.0
        super().__init__(self._recorder)

    def time(self) -> float:
        """Return the monotonic time minus all stalls so far."""
        now_s = time.monotonic()
        expected_s = self._recorder.requested_wait_s + _MAX_WORK_S
        self._stalled_s += max(0.0, now_s - self._last_reading_s - expected_s)
        self._last_reading_s, self._recorder.requested_wait_s = now_s, 0.0
        return now_s - self._stalled_s


@pytest.hookimpl(optionalhook=True)
def pytest_asyncio_loop_factories(
    config: pytest.Config, item: pytest.Item
) -> Mapping[str, Callable[[], Any]]:
    """Use this loop for every async test and fixture."""
    return {"stall_tolerant": StallTolerantLoop}
